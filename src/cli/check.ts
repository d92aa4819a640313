import { existsSync } from 'node:fs';
import path from 'node:path';
import type { Command } from 'commander';
import type { Configuration } from '../assessment/advice.ts';
import { ADMIN_TOKEN_FILE } from '../protocol/options/directory-options.ts';
import { configFileOf } from '../protocol/options/option-sources.ts';
import { isFollowerDirectory } from '../runtime/follower/follower-config.ts';
import { followerError } from '../runtime/http/scheduler-client.ts';
import { createSystemClock } from '../runtime/machine/clock.ts';
import { endDespiteHungFiles } from '../runtime/machine/hung-files.ts';
import { admitDoubts } from '../runtime/option-doubts.ts';
import { isDirectory } from '../runtime/scheduler/config-file.ts';
import { noteCircumstances } from './common/advised-options.ts';
import { renderSetupCheck } from './common/check-text.ts';
import { printNote, printResult } from './common/output.ts';
import { readConfiguration } from './common/reader.ts';

export function register(command: Command): void {
  command
    .usage('[--json] [scheduler options]')
    .option('--json', 'Print the results as JSON')
    .allowUnknownOption()
    .allowExcessArguments()
    .addHelpText('after', '\nIt changes nothing on Mesos, and exits with 1 if a check has failed.')
    .action(async ({ json }: { readonly json?: true }) => {
      const { checkSetup } = await import('../install/check/check-setup.ts');
      const { readOptions } = await import('../runtime/scheduler/scheduler-role.ts');
      const { signal } = new AbortController();
      const inputs = { argv: command.args, environment: process.env };
      const directory = configFileOf(inputs);
      if (directory !== null && isFollowerDirectory(directory)) throw followerError(directory);

      const { options, doubts } = await readOptions(inputs, signal);
      for (const warning of admitDoubts(doubts)) printNote(warning);
      if (directory !== null && (await isDirectory(directory)))
        noteCircumstances({ configuration: findDirectoryToEdit(directory) });

      const check = await checkSetup(options, createSystemClock(), signal).finally(endDespiteHungFiles);
      printResult({ json }, check, (paint) => renderSetupCheck(check, paint));
      if (!check.ok) process.exitCode = 1;
    });
}

/** `check` also takes a service's copy of the directory, which `start` overwrites. That copy lacks the operator's token. */
function findDirectoryToEdit(directory: string): Configuration {
  if (existsSync(path.join(directory, ADMIN_TOKEN_FILE))) return readConfiguration(directory);
  return { kind: 'directory', directory: 'DIRECTORY' };
}
