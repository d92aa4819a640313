import type { ObjectKey } from '../history/kubernetes-keys.ts';
import type { ObjectMeta } from '../history/kubernetes-objects.ts';

/** A Kubernetes object that is to be put back. */
export interface ObjectToWrite extends Pick<ObjectKey, 'isNamespace'> {
  /** The position of its write in the plan. */
  readonly write: number;
  readonly createRevision: bigint;
  /** `null` if the value is encrypted. */
  readonly meta: ObjectMeta | null;
}

/** Real chains of owners are far shorter. The limit also ends a cycle. */
const DEPTH_MAX = 16;
const ENCRYPTED = DEPTH_MAX + 1;

/**
 * Sorts objects into stages, so that the garbage collector never sees an object without its owner:
 *
 * 1. objects without an owner, then their dependents, and so on
 * 2. encrypted objects, whose owners are unknown, in the order in which they were created
 * 3. objects whose owner is not known to be among these, because it may be an encrypted one
 * 4. Namespaces. While its Namespace is missing, no controller can create an object in the place of an old one.
 */
export function stagesOf(objects: readonly ObjectToWrite[]): number[][] {
  const byUid = new Map(objects.flatMap(({ meta }) => (meta === null ? [] : [[meta.uid, meta] as const])));
  const depths = new Map<ObjectMeta, number>();
  const depthOf = (meta: ObjectMeta | null | undefined, hops: number): number => {
    if (meta === null || meta === undefined || hops > DEPTH_MAX) return ENCRYPTED;
    const known = depths.get(meta);
    if (known !== undefined) return known;
    depths.set(meta, ENCRYPTED);
    const depth = Math.max(-1, ...meta.owners.map((uid) => depthOf(byUid.get(uid), hops + 1))) + 1;
    depths.set(meta, depth);
    return depth;
  };
  const inOrder = objects.toSorted((left, right) => Number(left.createRevision - right.createRevision));
  const stages = Map.groupBy(inOrder, ({ meta, isNamespace }) =>
    isNamespace ? Number.MAX_SAFE_INTEGER : depthOf(meta, 0),
  );
  return [...stages]
    .sort(([left], [right]) => left - right)
    .map(([, stage]) => stage.map(({ write }) => write));
}
