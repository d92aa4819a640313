import path from 'node:path';
import { command, sentences } from '../../base/message.ts';
import { excerpt } from '../../base/printable-text.ts';
import { isPath } from '../stores/store-kinds.ts';
import { isDeclined } from './declined.ts';
import { isPathKind } from './mistaken-paths.ts';
import { findInTable } from './option-names.ts';
import { type Entry, parseRawOption, type Reading } from './option-reading.ts';
import { listRows, type OptionTable } from './option-table.ts';

/** A parsed options file. The file name is used in error messages. */
export interface OptionFile {
  readonly name: string;
  readonly content: unknown;
}

/** The maximum nesting depth that is flattened into dotted option names. */
const DEPTH_MAX = 5;
/** The maximum number of keys in an options file, which is well above the number of known options. */
const KEYS_MAX = 1000;

/** Reads options from a parsed file. Nested keys are joined with dots, as in the DC/OS option `node.count`. */
export function readOptionFile<Key extends string>(
  { name: fileName, content }: OptionFile,
  reading: Reading<Key>,
): readonly Entry<Key>[] {
  const { table, findings } = reading;
  const leaves = listLeaves(table, content, '', 0);
  if (leaves.length > KEYS_MAX) {
    findings.problems.push({
      code: 'unknown',
      where: fileName,
      message: `${fileName} has ${leaves.length} keys; the maximum is ${KEYS_MAX}`,
      hint: sentences`Check that this is the file with the options. See ${command(`${table.command} --help`)}.`,
    });
    return [];
  }
  const entries: Entry<Key>[] = [];
  for (const [name, value] of leaves) {
    // Treat an empty string as unset, because deployment templates render missing values as empty strings.
    if (value === '') continue;
    const where = name === '' ? fileName : `${excerpt(name)} in ${fileName}`;
    const found = findInTable(table, 'file', name);
    const fromJson = found === null ? undefined : table.specs[found.option].kind.fromJson;
    const text = fromJson?.(value) ?? valueText(value);
    if (name === '' || text === null) {
      findings.problems.push({
        code: 'bad-value',
        where,
        message: `${where} must be ${name === '' ? 'a JSON object' : 'a string, a number, true or false'}, not ${excerpt(JSON.stringify(value))}`,
        hint:
          name !== '' && value === null
            ? 'Remove the key, or give it a value.'
            : 'The file must contain a JSON object with option names as keys, such as {"archive": "/srv/backups"}.',
      });
      continue;
    }
    const entry = parseRawOption({ source: 'file', name, where, text }, reading);
    if (entry !== null) entries.push(entry);
  }
  return entries;
}

/** A relative path counts from the file's directory. That also holds for one that JSON writes as `false` or a number. */
export function anchorPaths(table: OptionTable, file: OptionFile): OptionFile {
  if (!isValues(file.content)) return file;

  const content = { ...file.content };
  for (const [key, { name, kind }] of listRows(table)) {
    const written = valueText(content[name]);
    if (written === null || !isPathKind(kind) || isDeclined(key, written) || kind.isSecret?.(written))
      continue;

    const parsed = kind.parse(written);
    const value = parsed !== null && 'value' in parsed ? String(parsed.value) : null;
    if (value !== null && isPath(value)) content[name] = path.resolve(path.dirname(file.name), value);
  }
  return { ...file, content };
}

export function withoutNulls(file: OptionFile): OptionFile {
  if (!isValues(file.content)) return file;

  const entries = Object.entries(file.content).filter(([, value]) => value !== null);
  return { ...file, content: Object.fromEntries(entries) };
}

const isValues = (content: unknown): content is Readonly<Record<string, unknown>> =>
  typeof content === 'object' && content !== null && !Array.isArray(content);

type Leaf = readonly [name: string, value: unknown];

function listLeaves(table: OptionTable, value: unknown, key: string, depth: number): readonly Leaf[] {
  if (!isValues(value) || depth >= DEPTH_MAX) return [[key, value]];

  const entries = Object.entries(value);
  // If an option is set to `{}`, keep that value so that validation rejects it.
  if (entries.length === 0 && findInTable(table, 'file', key) !== null) return [[key, value]];
  return entries.flatMap(([name, inner]) =>
    listLeaves(table, inner, key === '' ? name : `${key}.${name}`, depth + 1),
  );
}

function valueText(value: unknown): string | null {
  if (typeof value === 'string') return value;
  if (typeof value === 'boolean' || (typeof value === 'number' && Number.isFinite(value)))
    return String(value);
  if (Array.isArray(value) && value.length > 0 && value.every((item) => typeof item === 'string')) {
    return value.join(',');
  }
  return null;
}
