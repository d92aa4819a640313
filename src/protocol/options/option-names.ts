import type { OptionAlias } from './option-spec.ts';
import { OPTION_KEYS, type OptionKey, optionSpec, variableOf } from './options.ts';
import { RETIRED, type RetiredName } from './retired-options.ts';

export type Source = OptionAlias['in'];

/** Looks up an option by its name or an alias. Returns `null` if the name is unknown. */
export function findOption(
  source: Source,
  name: string,
): { readonly option: OptionKey; readonly alias: OptionAlias | null } | null {
  const isOldStyle = name.startsWith('-');
  const plain = isOldStyle ? name.slice(1) : name;
  for (const option of OPTION_KEYS) {
    const spec = optionSpec(option);
    const alias =
      spec.aliases.find((candidate) => candidate.in === source && candidate.name === plain) ?? null;
    const own = source === 'environment' ? variableOf(spec.name) : spec.name;
    if (plain === own) return { option, alias: isOldStyle ? alias : null };
    if (alias !== null) return { option, alias };
  }
  return null;
}

/** Looks up an obsolete option that only older etcd-mesos packages supported. */
export function findRetired(source: Source, name: string): RetiredName | null {
  return RETIRED.find((entry) => entry.in === source && entry.name === name) ?? null;
}

/** Returns all option names and aliases for one source: flags, environment variables or the options file. */
export function namesOf(source: Source): readonly string[] {
  return OPTION_KEYS.map(optionSpec).flatMap((spec) => [
    source === 'environment' ? variableOf(spec.name) : spec.name,
    ...spec.aliases.filter((alias) => alias.in === source).map((alias) => alias.name),
  ]);
}
