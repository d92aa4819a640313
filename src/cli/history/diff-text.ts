import { bytesText } from '../../base/printable-text.ts';
import { countOf } from '../../base/quantities.ts';
import type { Change, Entry, Pair } from '../../undo/history/entry.ts';
import type { Decryption } from '../../undo/kubernetes/decryption.ts';
import { compareObjects, type ObjectChanges } from '../../undo/kubernetes/field-changes.ts';
import { encryptionKeyOf } from '../../undo/kubernetes/key-names.ts';
import { objectKeyOf } from '../../undo/kubernetes/keys.ts';
import { fieldLines, fieldsJson } from './field-text.ts';
import { bytesField } from './stream-output.ts';

/* The output of `backup diff`. */

export interface Difference extends Pair {
  readonly change: Change;
}

export interface DiffView {
  readonly showsValues: boolean;
  /** Whether it lists what Kubernetes writes all day. */
  readonly showsRoutine: boolean;
  readonly etcdPrefixes: readonly string[];
  readonly decryption: Decryption | null;
}

const INDENT = ' '.repeat('changed  '.length);

/** Most of a busy cluster's differences are these, so they are not even decoded. */
function isRecord({ key }: Difference, { etcdPrefixes }: DiffView): boolean {
  return ['events', 'leases', 'masterleases'].includes(objectKeyOf(key, etcdPrefixes)?.resource ?? '');
}

/** Has every key, because a program does its own selecting. */
export async function* diffJson(found: AsyncIterable<Difference>, view: DiffView): AsyncGenerator<object> {
  const { showsValues, showsRoutine, decryption } = view;
  const shownValue = (name: string, entry: Entry | null): object =>
    showsValues && entry !== null ? bytesField(name, entry.value) : {};

  for await (const difference of found) {
    const { change, key, before, after } = difference;
    const isCompared = change === 'changed' && (showsRoutine || !isRecord(difference, view));
    yield {
      kind: change,
      ...bytesField('key', key),
      ...shownValue('before', before),
      ...shownValue('after', after),
      ...fieldsJson(isCompared ? compareObjects(before, after, decryption) : null, showsValues),
    };
  }
}

export async function* diffLines(
  heading: string,
  found: AsyncIterable<Difference>,
  view: DiffView,
): AsyncGenerator<string> {
  const counts = { created: 0, changed: 0, deleted: 0 };
  let hidden = 0;
  yield heading;

  for await (const difference of found) {
    counts[difference.change] += 1;
    const details = detailsOf(difference, view);
    if (details === null) hidden += 1;
    else yield `${difference.change}  ${bytesText(difference.key)}\n${details}`;
  }

  if (hidden > 0)
    yield `Not listed: ${countOf(hidden, 'key')} of Events, of Leases, or with only a new status. See --all.\n`;
  yield `${counts.created} created, ${counts.changed} changed, ${counts.deleted} deleted\n`;
}

/** Returns the lines below a key, or `null` if the key is not listed. */
function detailsOf(difference: Difference, view: DiffView): string | null {
  const { change, before, after } = difference;
  const { showsValues, showsRoutine, decryption } = view;
  if (!showsRoutine && isRecord(difference, view)) return null;

  const changes = change === 'changed' || showsValues ? compareObjects(before, after, decryption) : null;
  if (changes === null && showsValues)
    return valueLine('-', before) + valueLine('+', after) + keyLine(difference);
  if (changes === null) return change === 'changed' ? keyLine(difference) : '';
  if (isSame(changes)) return showsRoutine ? `${INDENT}only the status, or Kubernetes’ bookkeeping\n` : null;

  return fieldLines(changes, showsValues)
    .map((line) => `${INDENT}${line}\n`)
    .join('');
}

function isSame({ fields, isPartial }: ObjectChanges): boolean {
  return fields.length === 0 && !isPartial;
}

function keyLine({ before, after }: Difference): string {
  const isEncrypted = [before, after].some(
    (entry) => entry !== null && encryptionKeyOf(entry.value) !== null,
  );
  return isEncrypted ? `${INDENT}encrypted; its fields need the key in --encryption-provider-config\n` : '';
}

function valueLine(sign: string, entry: Entry | null): string {
  return entry === null ? '' : `       ${sign} ${bytesText(entry.value)}\n`;
}
