import { Command } from 'commander';
import { addCommand } from '../../src/cli/add-commands.ts';
import { COMMANDS } from '../../src/cli/commands.ts';
import { WrappedCommand } from '../../src/cli/help/wrapped-help.ts';

/** Every command that can be run, by its words, such as `member restart`. */
export async function allCommands(): Promise<ReadonlyMap<string, Command>> {
  const found = new Map<string, Command>();
  const add = (words: string, command: Command): void => {
    if (command.commands.length === 0) found.set(words, command);
    for (const inner of command.commands) add(`${words} ${inner.name()}`, inner);
  };
  const program = new Command('etcd-mesos');
  for (const { name, load } of COMMANDS) {
    const command = program.command(name);
    (await load()).register(command);
    add(name, command);
  }
  return found;
}

/** The program with all its commands loaded, and with their `--config`. It throws where it would exit. */
export async function loadProgram(): Promise<Command> {
  const program = new WrappedCommand('etcd-mesos').exitOverride();
  for (const entry of COMMANDS) addCommand(program, entry, await entry.load());
  return program;
}

export function descendantsOf(command: Command): readonly Command[] {
  return command.commands.flatMap((inner) => [inner, ...descendantsOf(inner)]);
}

/** Returns what `--help` prints in a terminal of this width. */
export function helpOf(command: Command, columns = 80): string {
  let text = '';
  command.configureOutput({
    getOutHelpWidth: () => columns,
    writeOut: (part) => {
      text += part;
    },
  });
  command.outputHelp();
  return text;
}
