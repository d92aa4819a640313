import type { OptionAlias } from './option-spec.ts';
import { listRows, type OptionTable, SCHEDULER_TABLE } from './option-table.ts';
import { type OptionKey, variableOf } from './options.ts';
import type { RetiredName } from './retired-options.ts';

export type Source = OptionAlias['in'];

interface FoundOption<Key> {
  readonly option: Key;
  readonly alias: OptionAlias | null;
}

/** Looks up an option by its name or an alias. Returns `null` if the name is unknown. */
export function findInTable<Key extends string>(
  table: OptionTable<Key>,
  source: Source,
  name: string,
): FoundOption<Key> | null {
  const isOldStyle = name.startsWith('-');
  const plain = isOldStyle ? name.slice(1) : name;
  for (const [option, spec] of listRows(table)) {
    const alias =
      spec.aliases.find((candidate) => candidate.in === source && candidate.name === plain) ?? null;
    const own = source === 'environment' ? variableOf(spec.name) : spec.name;
    if (plain === own) return { option, alias: isOldStyle ? alias : null };
    if (alias !== null) return { option, alias };
  }
  return null;
}

/** Looks up an option of the scheduler. */
export function findOption(source: Source, name: string): FoundOption<OptionKey> | null {
  return findInTable(SCHEDULER_TABLE, source, name);
}

/** Looks up a name that is accepted, and has no effect. */
export function findRetired(
  source: Source,
  name: string,
  { retired }: OptionTable = SCHEDULER_TABLE,
): RetiredName | null {
  return retired.find((entry) => entry.in === source && entry.name === name) ?? null;
}

/** Returns all option names and aliases for one source: flags, environment variables or the options file. */
export function namesOf(table: OptionTable, source: Source): readonly string[] {
  return Object.values(table.specs).flatMap((spec) => [
    source === 'environment' ? variableOf(spec.name) : spec.name,
    ...spec.aliases.filter((alias) => alias.in === source).map((alias) => alias.name),
  ]);
}
