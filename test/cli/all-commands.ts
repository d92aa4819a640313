import { Command } from 'commander';
import { COMMANDS } from '../../src/cli/commands.ts';

/** Every command that can be run, by its words, such as `pod restart`. */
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
