import type { Command } from 'commander';
import { findConfiguration } from '../assessment/advice.ts';
import { optionHelp } from '../protocol/options/option-help.ts';
import { readInstallation } from '../protocol/options/package-app.ts';
import { endDespiteHungFiles } from '../runtime/machine/hung-files.ts';
import { keepNewSpaceSmall } from '../runtime/machine/new-space.ts';
import { noteCircumstances } from './common/advised-options.ts';

/** The scheduler command parses its own options, because they can also come from the environment or a file. */
export function register(command: Command): void {
  command
    .usage('--master <url> [options]')
    .allowUnknownOption()
    .allowExcessArguments()
    .argument('[options...]')
    .addHelpText(
      'after',
      () => `\nScheduler options (details: docs/reference/options.md):\n${optionHelp()}\n`,
    )
    .action(async () => {
      const { runScheduler } = await import('../runtime/scheduler/scheduler-role.ts');
      keepNewSpaceSmall();
      noteInstallation();
      await runScheduler({ argv: command.args, environment: process.env }).finally(endDespiteHungFiles);
    });
}

/** A fatal error is read in a log, by somebody who has not typed the scheduler's flags. */
function noteInstallation(): void {
  const service = process.env['ETCD_MESOS_FRAMEWORK_NAME'] ?? 'etcd';
  const configuration = findConfiguration(readInstallation(process.env), service);
  if (configuration.kind !== 'scheduler-flags') noteCircumstances({ configuration });
}
