import { type Complete, type Command as Completed, RootCommand, ShellCompDirective } from '@bomb.sh/tab';
import type { Command } from 'commander';
import { addCommands } from '../add-commands.ts';
import { COMMANDS } from '../commands.ts';
import { pathOf } from '../common/directory-uses.ts';
import { WrappedCommand } from './wrapped-help.ts';

/* The library's own adapter for Commander offers no files, and most of our values are paths. */

/** Prints what may come next. The last word is the one being typed. */
export async function printCompletions(words: readonly string[]): Promise<void> {
  const program = new WrappedCommand();
  await addCommands(program, COMMANDS, words[0]);

  const root = new RootCommand();
  root.optionLookupMode = 'parent-first';
  describe(program, root, root);
  root.parse([...words]);
}

function describe(command: Command, completed: Completed, root: RootCommand): void {
  const help = command.createHelp();
  const valuesOf = (choices: readonly string[] | undefined) => (complete: Complete) => {
    if (choices === undefined) root.directive = ShellCompDirective.ShellCompDirectiveDefault;
    for (const choice of choices ?? []) complete(choice, '');
  };

  for (const option of help.visibleOptions(command)) {
    const letter = option.short?.slice(1);
    if (option.required)
      completed.option(option.name(), option.description, valuesOf(option.argChoices), letter);
    else completed.option(option.name(), option.description, letter);
  }
  for (const argument of command.registeredArguments)
    completed.argument(argument.name(), valuesOf(argument.argChoices), argument.variadic);

  for (const inner of help.visibleCommands(command))
    describe(inner, root.command(pathOf(inner), inner.description()), root);
}
