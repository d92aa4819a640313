import { bytesText, printable, printableJson } from '../../base/printable-text.ts';
import { TOO_DEEP } from '../../undo/kubernetes/decode.ts';
import { type Json, jsonText, keepDigits } from '../../undo/kubernetes/exact-json.ts';
import type { FieldChange, ObjectChanges, PathStep } from '../../undo/kubernetes/field-changes.ts';

/* The fields in which two values of an object differ. Values are shown only on request, because they may be secrets. */

/** Says what was not compared. */
function doubtsOf({ isPartial, isTooDeep }: ObjectChanges): string[] {
  if (isTooDeep === true) return [`unknown fields, because a value ${TOO_DEEP}`];
  return isPartial ? ['perhaps fields that this release does not know'] : [];
}

/** Such as `spec.containers[0].image` or `metadata.labels["example.com/team"]`. */
function pathText(path: readonly PathStep[]): string {
  const steps = path.map((step) => {
    if (typeof step !== 'string') return `[${step.index}]`;
    return /^[\w-]+$/.test(step) ? `.${step}` : `[${printableJson(JSON.stringify(step))}]`;
  });
  return steps.join('').replace(/^\./, '');
}

function nameText({ path, before, after }: FieldChange): string {
  if (before === undefined) return `${pathText(path)} (added)`;
  return after === undefined ? `${pathText(path)} (removed)` : pathText(path);
}

/** Text is in quotes unless it is a word that could be nothing else. */
function valueText(value: Json | undefined): string {
  if (value === undefined) return '(none)';
  const isWord = typeof value === 'string' && /^(?!(true|false|null)$)[a-zA-Z/][\w./:@=+-]*$/.test(value);
  return isWord ? value : printableJson(jsonText(value));
}

function changeText({ path, before, after }: FieldChange): string {
  return `${pathText(path)}: ${valueText(before)} -> ${valueText(after)}`;
}

/** One line for each field, and with values further ones for a text of several lines. */
export function fieldLines(changes: ObjectChanges, showsValues: boolean): string[] {
  const lines = changes.fields.flatMap((field) => {
    const { path, before, after } = field;
    if (!showsValues) return nameText(field);

    const isFile = typeof before === 'string' && typeof after === 'string' && (before + after).includes('\n');
    return isFile ? [`${pathText(path)}:`, ...changedLines(before, after)] : changeText(field);
  });
  return [...lines, ...doubtsOf(changes)];
}

/** The lines from the first that differs to the last. */
function changedLines(before: string, after: string): string[] {
  const one = before.split('\n');
  const other = after.split('\n');
  const shortest = Math.min(one.length, other.length);

  let head = 0;
  while (head < shortest && one[head] === other[head]) head += 1;
  let tail = 0;
  while (head + tail < shortest && one.at(-1 - tail) === other.at(-1 - tail)) tail += 1;

  const shown = (sign: string, lines: readonly string[]): string[] =>
    lines
      .slice(head, lines.length - tail)
      .map((line) => `  ${sign} ${printable(line) === line ? line : bytesText(Buffer.from(line))}`);
  return [...shown('-', one), ...shown('+', other)];
}

/** The fields on one line. */
export function fieldsText(changes: ObjectChanges, showsValues: boolean, namesMax: number): string {
  const { fields } = changes;
  const parts = fields.slice(0, namesMax).map(showsValues ? changeText : nameText);
  if (fields.length > namesMax) parts.push(`and ${fields.length - namesMax} more`);
  return [...parts, ...doubtsOf(changes)].join(', ');
}

/** The members of a row in `--json`. */
export function fieldsJson(changes: ObjectChanges | null, showsValues: boolean): object {
  if (changes === null) return {};

  const exact = (value: Json | undefined): unknown =>
    value === undefined ? undefined : JSON.parse(jsonText(value), keepDigits);
  const fields = changes.fields.map(({ path, before, after }) => ({
    path: pathText(path),
    ...(showsValues && { before: exact(before), after: exact(after) }),
  }));
  return { fields, ...(changes.isPartial && { fieldsArePartial: true }) };
}
