import { type ObjectKey, objectKeyOf } from '../kubernetes/keys.ts';
import { findKind } from '../kubernetes/kinds.ts';

/** Keys that belong together: those of a Kubernetes namespace, or else those that start with `prefix`. */
export type Group =
  | { readonly kind: 'namespace'; readonly name: string; readonly etcdPrefix: string }
  | { readonly kind: 'prefix'; readonly prefix: Buffer };

/** One key, or all the keys that one revision deletes. */
export interface GroupedKeys {
  /** Identifies the group. The prefix cannot, because it gets shorter as keys are added. */
  readonly groupId: string;
  readonly group: Group;
  /** `null` unless this is one key, in the form of a Kubernetes object's. */
  readonly object: ObjectKey | null;
  /** `null` unless all the keys are objects of one Kubernetes, of kinds that kubectl has names for. */
  readonly etcdPrefix: string | null;
}

const SEPARATORS = /[/:]/g;

/** A key outside a namespace belongs with the keys that share its first two segments, such as `/app/users/`. */
export function groupKey(key: Buffer, etcdPrefixes: readonly string[]): GroupedKeys {
  const object = objectKeyOf(key, etcdPrefixes);
  const etcdPrefix = object !== null && findKind(object.resource) !== null ? object.etcdPrefix : null;
  if (object?.namespace != null) {
    const group: Group = { kind: 'namespace', name: object.namespace, etcdPrefix: object.etcdPrefix };
    return { groupId: `n${object.etcdPrefix}/${object.namespace}`, group, object, etcdPrefix };
  }

  const group: Group = { kind: 'prefix', prefix: Buffer.from(key) };
  if (object !== null)
    return { groupId: `p${object.etcdPrefix}/${object.resource}`, group, object, etcdPrefix };

  const text = key.toString('latin1');
  const [first = 0, second = first] = segmentEnds(text);
  return { groupId: `p${text.slice(0, second)}`, group, object, etcdPrefix };
}

/** What one revision deletes is one deletion, even if it spans several groups. */
export function mergeKeys(left: GroupedKeys, right: GroupedKeys): GroupedKeys {
  const group = commonGroup(left.group, right.group);
  const etcdPrefix = left.etcdPrefix === right.etcdPrefix ? left.etcdPrefix : null;
  if (left.groupId === right.groupId) return { groupId: left.groupId, group, object: null, etcdPrefix };

  return { groupId: `p${prefixOf(group).toString('latin1')}`, group, object: null, etcdPrefix };
}

/** The smallest group that contains both. */
export function commonGroup(left: Group, right: Group): Group {
  if (left.kind === 'namespace' && right.kind === 'namespace') {
    if (left.name === right.name && left.etcdPrefix === right.etcdPrefix) return left;
  }

  const leftBytes = commonBytes(left);
  const rightBytes = commonBytes(right);
  const length = leftBytes.findIndex((byte, at) => byte !== rightBytes[at]);
  return { kind: 'prefix', prefix: length < 0 ? leftBytes : leftBytes.subarray(0, length) };
}

/** The prefix to show for a group. It ends with a separator if it has one. */
export function prefixOf(group: Group): Buffer {
  const bytes = commonBytes(group);
  return bytes.subarray(0, segmentEnds(bytes.toString('latin1')).at(-1));
}

/** The bytes with which every key of the group starts. */
function commonBytes(group: Group): Buffer {
  return group.kind === 'prefix' ? group.prefix : Buffer.from(`${group.etcdPrefix}/`);
}

/** The offset after each separator. A leading one ends no segment. */
function segmentEnds(text: string): number[] {
  const ends = Array.from(text.matchAll(SEPARATORS), ({ index }) => index + 1);
  return ends.filter((end) => end > 1);
}
