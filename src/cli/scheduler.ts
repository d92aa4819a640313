import { type Command, Option } from 'commander';
import { findConfiguration } from '../assessment/advice.ts';
import { OPTION_KEYS, optionSpec } from '../protocol/options/options.ts';
import { readInstallation } from '../protocol/options/package-app.ts';
import { endDespiteHungFiles } from '../runtime/machine/hung-files.ts';
import { keepNewSpaceSmall } from '../runtime/machine/new-space.ts';
import { noteCircumstances } from './common/advised-options.ts';
import { createOptions, describeVariables, showOptions } from './help/table-options.ts';

/** The scheduler command parses its own options, because they can also come from the environment or a file. */
export function register(command: Command): void {
  const config = new Option('--config <path>', 'A JSON file with options, or the directory that init wrote');
  showOptions(command, [config, ...createOptions(OPTION_KEYS.map(optionSpec))]);

  command
    .usage('--master <url> [options]')
    .allowUnknownOption()
    .allowExcessArguments()
    .argument('[options...]')
    .addHelpText('after', `\n${describeVariables('the file')}`)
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
