import { bytesText, printable } from '../../base/printable-text.ts';
import { countOf } from '../../base/quantities.ts';
import type { Entry } from '../../undo/history/entry.ts';
import type { GivenScope } from '../../undo/history/history.ts';
import { decodeObject } from '../../undo/kubernetes/decode.ts';
import type { Decryption } from '../../undo/kubernetes/decryption.ts';
import { type JsonObject, objectsAt } from '../../undo/kubernetes/exact-json.ts';
import { comesFirst } from '../../undo/kubernetes/export.ts';
import { objectKeyOf } from '../../undo/kubernetes/keys.ts';
import { keyText } from '../../undo/kubernetes/names.ts';
import { DECRYPTION_ADVICE, readDecryption } from './decryption-flag.ts';
import { exported, type FoundObject } from './exported-objects.ts';
import type { GetFlags, ObjectFlags, ObjectFormatName } from './history-flags.ts';
import { OBJECT_FORMAT, type ObjectFormat } from './object-formats.ts';
import { remarkOnAbsent, type SelectedKeys, withSelectedKeys } from './selected-keys.ts';
import { printAll, remark } from './stream-output.ts';

/* `backup get -o`. Whatever is missing from the output is named on stderr. */

/** More than this many objects with a problem are only counted. */
const NAMED_MAX = 20;

export async function printObjects(
  given: GivenScope,
  name: ObjectFormatName,
  flags: GetFlags,
): Promise<void> {
  // A mistake in this file should not show only after a long read.
  const decryption = await readDecryption(flags);

  await withSelectedKeys(given, flags, async (selected) => {
    const { keys, scope, point } = selected;
    const namesOne = scope.kind === 'key' || (scope.kind === 'object' && scope.names.length === 1);
    const print = namesOne && keys.count <= 1 ? singleIn : listIn;

    const entries = flags.export === true ? inOrderOfApplying(selected) : keys;
    const found = decoded(entries, selected, decryption);
    const objects = flags.export === true ? exported(found, selected) : shown(found, flags);
    await printAll(print(OBJECT_FORMAT[name], objects));

    if (scope.kind !== 'object' && keys.count === 0) remark(`Nothing matches at ${point}.`);
    if ((await remarkOnAbsent(selected)) || (namesOne && keys.count === 0)) process.exitCode = 1;
  });
}

async function* inOrderOfApplying({ keys, etcdPrefixes }: SelectedKeys): AsyncGenerator<Entry> {
  const isFirst = ({ key }: Entry): boolean => {
    const object = objectKeyOf(key, etcdPrefixes);
    return object !== null && comesFirst(object);
  };

  for await (const entry of keys) if (isFirst(entry)) yield entry;
  for await (const entry of keys) if (!isFirst(entry)) yield entry;
}

async function* decoded(
  entries: AsyncIterable<Entry>,
  { scope, etcdPrefixes }: SelectedKeys,
  decryption: Decryption | null,
): AsyncGenerator<FoundObject> {
  let problems = 0;
  let needsKeys = false;
  const report = (key: Buffer, problem: string): void => {
    problems += 1;
    const isObject = objectKeyOf(key, etcdPrefixes) !== null;
    // Below a prefix lie other keys too, such as the claim of our own control plane.
    if (isObject || scope.kind === 'key') process.exitCode = 1;

    const name = isObject ? printable(keyText(key.toString(), etcdPrefixes)) : bytesText(key);
    if (problems <= NAMED_MAX) remark(`${name} ${printable(problem)}.`);
  };

  for await (const entry of entries) {
    const result = decodeObject(entry, decryption);
    if ('problem' in result) {
      report(entry.key, `is left out, because it ${result.problem}`);
      needsKeys ||= result.isEncrypted && decryption === null;
      continue;
    }

    if (result.unknownFields.length > 0)
      report(entry.key, `lacks fields that this release does not know: ${result.unknownFields.join(', ')}`);
    for (const metadata of objectsAt(result.object, 'metadata'))
      metadata['resourceVersion'] = String(entry.modRevision);
    yield { key: objectKeyOf(entry.key, etcdPrefixes), object: result.object };
  }

  if (problems > NAMED_MAX)
    remark(`Also left out or incomplete: ${countOf(problems - NAMED_MAX, 'further key')}.`);
  if (needsKeys) remark(DECRYPTION_ADVICE);
}

async function* shown(objects: AsyncIterable<FoundObject>, flags: ObjectFlags): AsyncGenerator<JsonObject> {
  for await (const { object } of objects) {
    if (flags.showManagedFields !== true)
      for (const metadata of objectsAt(object, 'metadata')) delete metadata['managedFields'];
    yield object;
  }
}

async function* singleIn(format: ObjectFormat, objects: AsyncIterable<JsonObject>): AsyncGenerator<string> {
  for await (const object of objects) yield format.single(object);
}

async function* listIn(format: ObjectFormat, objects: AsyncIterable<JsonObject>): AsyncGenerator<string> {
  let isFirst = true;
  yield format.head;
  for await (const object of objects) {
    yield format.item(object, isFirst);
    isFirst = false;
  }
  yield format.tail(isFirst);
}
