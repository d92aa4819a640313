import type { Command } from 'commander';
import { optionHelp } from '../protocol/options/option-help.ts';
import { endDespiteHungFiles } from '../runtime/machine/hung-files.ts';
import { keepNewSpaceSmall } from '../runtime/machine/new-space.ts';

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
      await runScheduler({ argv: command.args, environment: process.env }).finally(endDespiteHungFiles);
    });
}
