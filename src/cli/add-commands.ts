import type { Command } from 'commander';
import { type CommandEntry, type CommandModule, findEntry, groupOf } from './commands.ts';
import { acceptDirectory } from './common/directory-defaults.ts';
import { acceptOutputFormat } from './switches.ts';

/** Adds all commands by their names, but loads only the typed one. Resolves with its module. */
export async function addCommands(
  program: Command,
  entries: readonly CommandEntry[],
  typed: string | undefined,
): Promise<CommandModule | undefined> {
  const typedEntry = findEntry(entries, typed);
  const loaded = await typedEntry?.load();

  for (const entry of entries) addCommand(program, entry, entry === typedEntry ? loaded : undefined);
  return loaded;
}

export function addCommand(
  program: Command,
  entry: CommandEntry,
  loaded: CommandModule | undefined,
): Command {
  const { name, alias, summary, isInternal = false } = entry;
  const command = program.command(name, { hidden: isInternal }).description(summary).helpGroup(groupOf(name));
  if (alias !== undefined) command.alias(alias);

  loaded?.register(command);
  acceptDirectory(command);
  acceptOutputFormat(command);
  return command;
}
