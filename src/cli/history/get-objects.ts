import { bytesText, printable } from '../../base/printable-text.ts';
import { countOf } from '../../base/quantities.ts';
import type { Entry } from '../../undo/history/entry.ts';
import type { GivenScope } from '../../undo/history/history.ts';
import { decodeObject } from '../../undo/kubernetes/decode.ts';
import type { Decryption } from '../../undo/kubernetes/decryption.ts';
import { type JsonObject, objectsAt } from '../../undo/kubernetes/exact-json.ts';
import { comesFirst, isHelmRecord, isMadeByCluster, removeAssigned } from '../../undo/kubernetes/export.ts';
import { objectKeyOf } from '../../undo/kubernetes/keys.ts';
import { keyText } from '../../undo/kubernetes/names.ts';
import { DECRYPTION_ADVICE, readDecryption } from './decryption-flag.ts';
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
    const objects = shown(decoded(entries, selected, decryption), flags);
    await printAll(print(OBJECT_FORMAT[name], flags.export === true ? exported(objects, selected) : objects));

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
): AsyncGenerator<JsonObject> {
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
    yield result.object;
  }

  if (problems > NAMED_MAX)
    remark(`Also left out or incomplete: ${countOf(problems - NAMED_MAX, 'further key')}.`);
  if (needsKeys) remark(DECRYPTION_ADVICE);
}

async function* shown(objects: AsyncIterable<JsonObject>, flags: ObjectFlags): AsyncGenerator<JsonObject> {
  // An export needs them to tell what the cluster has assigned, and then removes them.
  const keepsManagers = flags.showManagedFields === true || flags.export === true;

  for await (const object of objects) {
    if (!keepsManagers)
      for (const metadata of objectsAt(object, 'metadata')) delete metadata['managedFields'];
    yield object;
  }
}

async function* exported(
  objects: AsyncIterable<JsonObject>,
  { keys, scope, etcdPrefixes }: SelectedKeys,
): AsyncGenerator<JsonObject> {
  // Objects of several namespaces would replace each other in one.
  const namespaces = new Set<string | null | undefined>();
  for await (const { key } of keys) namespaces.add(objectKeyOf(key, etcdPrefixes)?.namespace);
  const keepsNamespaces = [...namespaces].filter((name) => typeof name === 'string').length > 1;

  const isNamed = scope.kind === 'object' || scope.kind === 'key';

  let leftOut = 0;
  let helmRecords = 0;
  for await (const object of objects) {
    if (scope.kind === 'namespace' && object['kind'] === 'Namespace' && object['apiVersion'] === 'v1')
      continue;

    if (!isNamed && isMadeByCluster(object)) leftOut += 1;
    else if (!isNamed && !keepsNamespaces && isHelmRecord(object)) helmRecords += 1;
    else {
      removeAssigned(object, keepsNamespaces || isHelmRecord(object));
      yield object;
    }
  }

  if (leftOut > 0)
    remark(`Left out, as the work of an owner or of Kubernetes itself: ${countOf(leftOut, 'object')}.`);
  if (helmRecords > 0)
    remark(
      `Left out, because Helm would go on changing the original namespace: ${countOf(helmRecords, 'record')} of its releases. To manage the copy with Helm, use helm install --take-ownership.`,
    );
  if (keepsNamespaces) remark('The objects are of several namespaces, and keep them.');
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
