import { type ObjectKey, objectKeyOf } from './kubernetes-keys.ts';

/** Keys that belong together: those of a Kubernetes namespace, or else those that start with `prefix`. */
export type Group =
  | { readonly kind: 'namespace'; readonly name: string; readonly etcdPrefix: string }
  | { readonly kind: 'prefix'; readonly prefix: Buffer };

const SEPARATORS = /[/:]/g;

export interface Placed {
  /** Identifies the group, whose prefix may still become shorter. */
  readonly id: string;
  readonly group: Group;
  /** `null` unless this is one key, in the form of a Kubernetes object's. */
  readonly object: ObjectKey | null;
}

/** A key outside a namespace belongs with the keys that share its first two segments, such as `/app/users/`. */
export function place(key: Buffer, etcdPrefixes: readonly string[]): Placed {
  const object = objectKeyOf(key, etcdPrefixes);
  if (object?.namespace != null) {
    const { namespace: name, etcdPrefix } = object;
    return { id: `n${etcdPrefix}/${name}`, group: { kind: 'namespace', name, etcdPrefix }, object };
  }
  const text = key.toString('latin1');
  const ends = segmentEnds(text);
  const id =
    object === null ? text.slice(0, ends[1] ?? ends[0] ?? 0) : `${object.etcdPrefix}/${object.resource}`;
  return { id: `p${id}`, group: { kind: 'prefix', prefix: Buffer.from(key) }, object };
}

/** What one revision deletes is one deletion, even if it spans several groups. */
export function together(left: Placed, right: Placed): Placed {
  const group = joined(left.group, right.group);
  return {
    id: left.id === right.id ? left.id : `p${prefixOf(group).toString('latin1')}`,
    group,
    object: null,
  };
}

export function joined(left: Group, right: Group): Group {
  if (left.kind === 'namespace' && right.kind === 'namespace') {
    if (left.name === right.name && left.etcdPrefix === right.etcdPrefix) return left;
  }
  const [one, other] = [bytesOf(left), bytesOf(right)];
  const length = one.findIndex((byte, at) => byte !== other[at]);
  return { kind: 'prefix', prefix: length < 0 ? one : one.subarray(0, length) };
}

const bytesOf = (group: Group): Buffer =>
  group.kind === 'prefix' ? group.prefix : Buffer.from(`${group.etcdPrefix}/`);

/** The prefix to show for a group. It ends with a separator if it has one. */
export function prefixOf(group: Group): Buffer {
  const bytes = bytesOf(group);
  return bytes.subarray(0, segmentEnds(bytes.toString('latin1')).at(-1));
}

const segmentEnds = (text: string): number[] =>
  Array.from(text.matchAll(SEPARATORS), ({ index }) => index + 1).filter((end) => end > 1);
