import { countOf } from '../../base/quantities.ts';
import { findHarm, type Harm, startsWork } from '../../undo/kubernetes/copy-harms.ts';
import type { JsonObject } from '../../undo/kubernetes/exact-json.ts';
import { isHelmRecord, isMadeByCluster, removeAssigned } from '../../undo/kubernetes/export.ts';
import { type ObjectKey, objectKeyOf } from '../../undo/kubernetes/keys.ts';
import { paragraph, textOf } from '../common/text-layout.ts';
import { namesByKind } from './object-lists.ts';
import type { SelectedKeys } from './selected-keys.ts';
import { remark } from './stream-output.ts';

/* `backup get --export`: which objects it prints, and what it says about the others. */

export interface FoundObject {
  /** `null` if the key is not below a known prefix of Kubernetes. */
  readonly key: ObjectKey | null;
  readonly object: JsonObject;
}

type Counts = Record<'madeByCluster' | 'helmRecords' | 'unplaced', number>;

/** Each completes "a copy …". */
const HARMS: Readonly<Record<Harm, string>> = {
  storage: 'could change or erase the original’s storage',
  address: 'could take the original’s address or traffic',
  machine: 'could take over or end the original’s machine',
  finished: 'would repeat finished work',
  scheduled: 'would do the original’s scheduled work a second time',
  finalizer: 'has a finalizer, so deleting it could remove what the original manages',
};

const KEEPS_PLACE =
  'Some objects keep their namespace, or have none. In the same cluster, applying or deleting them acts on the originals.';

const NAMES_PER_KIND = 20;

export async function* exported(
  objects: AsyncIterable<FoundObject>,
  { keys, scope, etcdPrefixes }: SelectedKeys,
): AsyncGenerator<JsonObject> {
  // Objects of several namespaces would replace each other in one.
  const namespaces = new Set<string | null | undefined>();
  for await (const { key } of keys) namespaces.add(objectKeyOf(key, etcdPrefixes)?.namespace);
  const keepsNamespaces = [...namespaces].filter((name) => typeof name === 'string').length > 1;

  const isNamed = scope.kind === 'object' || scope.kind === 'key';
  const harmful: { readonly harm: Harm; readonly key: ObjectKey }[] = [];
  const running: ObjectKey[] = [];
  const leftOut: Counts = { madeByCluster: 0, helmRecords: 0, unplaced: 0 };
  let keepsPlace = false;

  for await (const { key, object } of objects) {
    if (scope.kind === 'namespace' && key?.isNamespace) continue;

    if (key === null) leftOut.unplaced += 1;
    else if (!isNamed && isMadeByCluster(object)) leftOut.madeByCluster += 1;
    else if (!isNamed && !keepsNamespaces && isHelmRecord(object)) leftOut.helmRecords += 1;
    else {
      const harm = findHarm(key, object);
      if (harm !== null) harmful.push({ harm, key });
      else if (startsWork(key, object)) running.push(key);
      if (harm !== null && !isNamed) continue;

      const keepsNamespace = keepsNamespaces || isHelmRecord(object);
      keepsPlace ||= keepsNamespace || key.namespace === null || key.isNamespace;
      removeAssigned(object, keepsNamespace);
      yield object;
    }
  }

  remarkOnCounts(leftOut);
  for (const [harm, all] of Map.groupBy(harmful, (each) => each.harm)) {
    const lead = isNamed ? 'WARNING: a copy' : 'Left out unless named with --object, because a copy';
    const named = all.map(({ key }) => key);
    remarkOn(`${lead} ${HARMS[harm]}:`, named);
  }
  if (running.length > 0) remarkOn('These had not finished, and their copies will RUN:', running);
  if (keepsPlace) remark(KEEPS_PLACE);
  if (leftOut.unplaced > 0) process.exitCode = 1;
}

function remarkOnCounts({ madeByCluster, helmRecords, unplaced }: Counts): void {
  if (madeByCluster > 0)
    remark(`Left out, as the work of an owner or of Kubernetes itself: ${countOf(madeByCluster, 'object')}.`);
  if (helmRecords > 0)
    remark(
      `Left out, because Helm would go on changing the original namespace: ${countOf(helmRecords, 'record')} of its releases. To manage the copy with Helm, use helm install --take-ownership.`,
    );
  if (unplaced > 0)
    remark(
      `Left out, because they lie below no known prefix of Kubernetes: ${countOf(unplaced, 'object')}. Give it with --etcd-prefix.`,
    );
}

function remarkOn(heading: string, objects: readonly ObjectKey[]): void {
  process.stderr.write(textOf([...paragraph(heading), ...namesByKind(objects, NAMES_PER_KIND)]));
}
