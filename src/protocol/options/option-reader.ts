import path from 'node:path';
import { hideCredentials } from '../../base/hide-credentials.ts';
import { type Message, messageFields, optionName, sentences } from '../../base/message.ts';
import { excerpt } from '../../base/printable-text.ts';
import { isPath } from '../stores/store-kinds.ts';
import { doubtIgnoredKeys } from './ignored-keys.ts';
import { isPathKind, objectToPath } from './mistaken-paths.ts';
import { type OptionFile, readOptionFile } from './option-file.ts';
import { readFlags } from './option-flags.ts';
import { joinLists } from './option-kinds.ts';
import { findInTable, findRetired } from './option-names.ts';
import { createFindings, type Entry, type Findings, parseRawOption, type Reading } from './option-reading.ts';
import type { OptionSpec } from './option-spec.ts';
import { listRows, type OptionTable } from './option-table.ts';
import { ENVIRONMENT_PREFIX } from './options.ts';
import { isServiceLink } from './service-links.ts';

/* Reads a command's options from its flags, its environment and its file, in that order of precedence. */

export interface OptionInputs {
  /** The arguments after the name of the command. */
  readonly argv: readonly string[];
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** `null` if no options file was specified. */
  readonly file: OptionFile | null;
  readonly wording?: Wording;
}

/** For a reader who knows the options neither as flags nor as variables. */
export interface Wording {
  /** Returns what the reader has written to set this variable. */
  readonly nameVariable: (variable: string) => string;
  readonly render: (message: Message) => string;
}

export interface ReadOptions<Key extends string> {
  /** The setting that counts, for each option that has one. */
  readonly entries: ReadonlyMap<Key, Entry<Key>>;
  /** Also those that are overridden. */
  readonly allEntries: readonly Entry<Key>[];
  readonly findings: Findings;
}

/** Environment variables that start with `ETCD_MESOS_`, and that a service need not know. */
const OTHER_VARIABLES = [
  'ETCD_MESOS_CONFIG',
  'ETCD_MESOS_LAUNCH',
  'ETCD_MESOS_TASK',
  'ETCD_MESOS_SCHEDULER',
  'ETCD_MESOS_TOKEN_FILE',
];

/** Throws nothing. The caller decides what the findings mean for its command. */
export function readOptionTable<Key extends string>(
  table: OptionTable<Key>,
  { argv, environment, file, wording }: OptionInputs,
): ReadOptions<Key> {
  const findings = createFindings();
  const reading = { table, environment, findings };
  const flags = readFlags(argv, reading);
  const variables = readEnvironment(reading, wording);
  const layers = [
    flags,
    variables.filter(({ isLastResort }) => !isLastResort),
    file === null ? [] : readOptionFile(file, reading),
    variables.filter(({ isLastResort }) => isLastResort),
  ];

  const entries = new Map<Key, Entry<Key>>();
  for (const [key, spec] of listRows(table)) {
    const settings = layers.map((layer) => layer.filter(({ option }) => option === key));
    const entry = pick(spec, settings.find(({ length }) => length > 0) ?? [], reading);
    if (entry === null) continue;

    entries.set(key, entry);
    notePathDoubt(spec, entry, file, findings);
  }

  findings.doubts.push(...doubtIgnoredKeys(findings.ignored, (option) => entries.has(option as Key)));
  return { entries, allEntries: layers.flat(), findings };
}

/** Returns each option's value, or else its fixed default. */
export function collectValues<Key extends string>(
  table: OptionTable<Key>,
  entries: ReadOptions<Key>['entries'],
): Record<string, unknown> {
  const values: Record<string, unknown> = {};
  for (const [key, { initial }] of listRows(table)) {
    const entry = entries.get(key);
    values[key] = entry === undefined ? initial : entry.value;
  }
  return values;
}

/** Decides between the settings that one source has for an option. Returns `null` if there is no valid one. */
function pick<Key extends string>(
  spec: OptionSpec<unknown>,
  settings: readonly Entry<Key>[],
  { findings }: Reading<Key>,
): Entry<Key> | null {
  const strong = settings.filter((entry) => !entry.weak);
  const rivals = strong.length > 0 ? strong : settings.slice(0, 1);
  const chosen = rivals[0];
  if (chosen === undefined) return null;

  const problem = rivals.find((entry) => entry.problem !== null)?.problem;
  if (problem != null) {
    findings.problems.push(problem);
    return null;
  }

  const { name, kind } = spec;
  const other = rivals.find((entry) => kind.format(entry.value) !== kind.format(chosen.value));
  if (other === undefined) return chosen;

  const texts = rivals.map(({ text }) => text);
  const list = chosen.source === 'flag' ? joinLists(kind, texts) : null;
  if (list !== null) return { ...chosen, value: list.value };

  const flag = optionName(`--${name}`);
  findings.problems.push({
    code: 'conflict',
    where: chosen.where,
    ...messageFields(
      sentences`${flag} is set twice: ${describeEntry(spec, chosen)} but ${describeEntry(spec, other)}`,
    ),
    hint: sentences`Set ${flag} only once.`,
  });
  return chosen;
}

/** Describes an option's source and value for an error message, without revealing secrets. */
function describeEntry({ kind }: OptionSpec<unknown>, { where, text }: Entry): string {
  const isSecret = kind.isSecret?.(text) === true;
  return isSecret ? `${where} is a secret` : `${where} is "${excerpt(hideCredentials(text))}"`;
}

function notePathDoubt(
  spec: OptionSpec<unknown>,
  entry: Entry,
  file: OptionFile | null,
  { doubts }: Findings,
): void {
  const { option, source, where, value } = entry;
  if (!isPathKind(spec.kind) || typeof value !== 'string' || !isPath(value)) return;

  // The paths of a configuration directory have been made absolute by now.
  const isAnchored = source === 'file' && file !== null && path.isAbsolute(value);
  const text = isAnchored ? path.relative(path.dirname(file.name), value) : value;
  const objection = objectToPath(text);
  if (objection === null) return;

  const message = `${describeEntry(spec, { ...entry, text })}: ${objection.problem}`;
  doubts.push({ code: 'bad-value', where, message, hint: objection.hint, path: { option, value } });
}

function readEnvironment<Key extends string>(
  reading: Reading<Key>,
  wording?: Wording,
): readonly Entry<Key>[] {
  const { table, environment } = reading;
  const entries: Entry<Key>[] = [];
  for (const name of Object.keys(environment).sort()) {
    const text = environment[name];
    // Treat an empty variable as unset, because deployment templates render missing values as empty strings.
    if (text === undefined || text === '') continue;
    if (OTHER_VARIABLES.includes(name) && findInTable(table, 'environment', name) === null) continue;
    if (isServiceLink(name, text)) continue;
    if (!name.startsWith(ENVIRONMENT_PREFIX)) {
      const known = findForeignVariable(table, name);
      if (known === null || (known.beside !== undefined && (environment[known.beside] ?? '') === ''))
        continue;
    }
    const where = wording?.nameVariable(name) ?? name;
    const entry = parseRawOption({ source: 'environment', name, where, text }, reading);
    if (entry !== null) entries.push(entry);
  }
  return entries;
}

/** Looks up a variable without our prefix, which is either an alias or a retired option. */
export function findForeignVariable(table: OptionTable, name: string): { readonly beside?: string } | null {
  return findInTable(table, 'environment', name)?.alias ?? findRetired('environment', name, table);
}
