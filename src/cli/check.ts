import { existsSync } from 'node:fs';
import path from 'node:path';
import type { Command } from 'commander';
import type { Configuration } from '../assessment/advice.ts';
import { ADMIN_TOKEN_FILE } from '../protocol/options/directory-options.ts';
import { readOptionTable } from '../protocol/options/option-reader.ts';
import { configFileOf, resolveOptions } from '../protocol/options/option-sources.ts';
import { SCHEDULER_TABLE } from '../protocol/options/option-table.ts';
import { isFollowerDirectory } from '../runtime/follower/follower-config.ts';
import { followerError } from '../runtime/http/scheduler-client.ts';
import { createSystemClock } from '../runtime/machine/clock.ts';
import { endDespiteHungFiles } from '../runtime/machine/hung-files.ts';
import { admitDoubts } from '../runtime/option-doubts.ts';
import { isDirectory, readConfigFile } from '../runtime/scheduler/config-file.ts';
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
      const { signal } = new AbortController();
      const inputs = { argv: command.args, environment: process.env };
      const config = configFileOf(inputs);
      if (config !== null && isFollowerDirectory(config)) throw followerError(config);

      const sources = { ...inputs, file: await readConfigFile(inputs, signal) };
      const { options, doubts } = resolveOptions(sources);
      // The other warnings are about values, and have their lines.
      const { warnings } = readOptionTable(SCHEDULER_TABLE, sources).findings;
      for (const warning of [...warnings, ...admitDoubts(doubts)]) printNote(String(warning));

      const directory = config !== null && (await isDirectory(config)) ? config : undefined;
      if (directory !== undefined) noteCircumstances({ configuration: findDirectoryToEdit(directory) });

      const checking = checkSetup(options, createSystemClock(), signal, { directory });
      const check = await checking.finally(endDespiteHungFiles);
      printResult({ json }, check, (paint) => renderSetupCheck(check, paint));
      if (!check.ok) process.exitCode = 1;
    });
}

/** `check` also takes a service's copy of the directory, which `start` overwrites. That copy lacks the operator's token. */
function findDirectoryToEdit(directory: string): Configuration {
  if (existsSync(path.join(directory, ADMIN_TOKEN_FILE))) return readConfiguration(directory);
  return { kind: 'directory', directory: 'DIRECTORY' };
}
