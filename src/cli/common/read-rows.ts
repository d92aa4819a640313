import type { Command } from 'commander';
import { isDeclined } from '../../protocol/options/declined.ts';
import { anchorPaths, type OptionFile } from '../../protocol/options/option-file.ts';
import { switchKind } from '../../protocol/options/option-kinds.ts';
import { type OptionInputs, readOptionTable } from '../../protocol/options/option-reader.ts';
import { throwIfAny } from '../../protocol/options/option-sources.ts';
import type { OptionTable } from '../../protocol/options/option-table.ts';
import { admitDoubts } from '../../runtime/option-doubts.ts';
import { pathOf } from './directory-uses.ts';
import { type RowOption, rowsOf } from './option-rows.ts';

/** Commander's names for the sources. */
const SOURCES = { flag: 'cli', environment: 'env', file: 'config' } as const;

export interface ReadRows {
  readonly warnings: readonly string[];
  /** What the file says, also where a flag or a variable overrides it. */
  readonly stored: Readonly<Record<string, unknown>>;
}

/** Gives each of the command's rows its value from the flags, the environment or the file. Throws an `OptionsError`. */
export function readRows(
  command: Command,
  environment: OptionInputs['environment'],
  file: OptionFile | null = null,
): ReadRows {
  const rows = rowsOf(command).filter((row) => command.getOptionValue(row.attributeName()) !== false);
  const table: OptionTable = {
    command: pathOf(command),
    specs: Object.fromEntries(rows.map((row) => [row.key, { ...row.spec, aliases: [] }])),
    retired: [],
  };

  const { entries, allEntries, findings } = readOptionTable(table, {
    argv: rows.flatMap((row) => listTypedFlags(command, row)),
    environment,
    file: file && anchorPaths(table, file),
  });
  throwIfAny(findings.problems);

  for (const row of rows) {
    const entry = entries.get(row.key);
    if (entry === undefined) continue;

    // A typed archive is opened whatever its name, and no other one in its place.
    const isTyped = entry.source === 'flag';
    const isSwitch = row.spec.kind === switchKind;
    const isOff = isSwitch
      ? entry.value === 'false'
      : isDeclined(row.key, entry.value) && !(isTyped && row.key === 'archive');
    if (isOff && !isTyped) continue;

    command.setOptionValueWithSource(
      row.attributeName(),
      isOff ? undefined : isSwitch || entry.value,
      SOURCES[entry.source],
    );
  }

  // A shell has variables for other commands too, and a proxy's clients depend on it. So a name stops neither.
  const misspelt = findings.misspelt.map(({ message, hint }) => `${message}. ${hint}`);
  const ofPaths = admitDoubts(findings.doubts.filter(({ path }) => path !== undefined));
  const stored = allEntries.filter(({ source }) => source === 'file');
  return {
    warnings: [...misspelt, ...ofPaths],
    stored: Object.fromEntries(stored.map(({ option, value }) => [option, value])),
  };
}

function listTypedFlags(command: Command, row: RowOption): readonly string[] {
  if (command.getOptionValueSource(row.attributeName()) !== 'cli') return [];

  const texts: unknown[] = [command.getOptionValue(row.attributeName())].flat();
  return texts.map((text) => `--${row.spec.name}=${text}`);
}
