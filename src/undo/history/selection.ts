import { etcdPrefixIn, objectKeyOf } from '../kubernetes/keys.ts';
import { keyOfName, matchNames, type ObjectName } from '../kubernetes/names.ts';

/** The keys that a command works on. An empty prefix selects all keys. */
export type Scope =
  | { readonly kind: 'key' | 'prefix'; readonly text: string | Buffer }
  | { readonly kind: 'namespace'; readonly text: string; readonly etcdPrefix: string }
  | { readonly kind: 'object'; readonly names: readonly ObjectName[]; readonly etcdPrefix: string };

export interface Selection {
  /** All selected keys lie in the range [from, to). As in etcd, a `to` of one zero byte means no upper limit. */
  readonly from: Buffer;
  readonly to: Buffer;
  readonly has: (key: Buffer) => boolean;
}

const ZERO = Buffer.from([0]);

/** The keys that show where a control plane keeps its objects. */
export const HEARTBEATS: Selection = { ...withPrefix(Buffer.of()), has: (key) => etcdPrefixIn(key) !== null };

export function selectionOf(scope: Scope): Selection {
  if (scope.kind === 'object') return withNames(scope.names, scope.etcdPrefix);

  const bytes = Buffer.from(scope.text);
  if (scope.kind === 'prefix') return withPrefix(bytes);
  if (scope.kind !== 'namespace') return withKey(bytes);
  const all = withPrefix(Buffer.from(`${scope.etcdPrefix}/`));
  const prefixes = [scope.etcdPrefix];
  return {
    ...all,
    has: (key) => key.includes(bytes) && objectKeyOf(key, prefixes)?.namespace === scope.text,
  };
}

/** Returns a test for whether the scope asks for this very key, and not for a group that has it. */
export function namedBy(scope: Scope): (key: Buffer) => boolean {
  return scope.kind === 'key' || scope.kind === 'object' ? selectionOf(scope).has : () => false;
}

export function isOneKey({ from, to }: Selection): boolean {
  return to.equals(keyAfter(from));
}

function withKey(wanted: Buffer): Selection {
  return {
    from: wanted,
    to: keyAfter(wanted),
    has: (key) => key.length === wanted.length && key.equals(wanted),
  };
}

function withNames(names: readonly ObjectName[], etcdPrefix: string): Selection {
  const [first] = names;
  const onlyKey = first !== undefined && names.length === 1 ? keyOfName(first, etcdPrefix) : null;
  if (onlyKey !== null) return withKey(onlyKey);

  const isNamed = matchNames(names);
  const has = (key: Buffer): boolean => {
    const object = objectKeyOf(key, [etcdPrefix]);
    return object !== null && isNamed(object);
  };
  return { ...withPrefix(Buffer.from(`${etcdPrefix}/`)), has };
}

/** The smallest key that is greater than `key`. */
export const keyAfter = (key: Buffer): Buffer => Buffer.concat([key, ZERO]);

function withPrefix(prefix: Buffer): Selection {
  const to = Buffer.from(prefix.subarray(0, prefix.findLastIndex((byte) => byte < 0xff) + 1));
  if (to.length > 0) to[to.length - 1] = to.readUInt8(to.length - 1) + 1;
  return {
    from: prefix.length === 0 ? ZERO : prefix,
    to: to.length === 0 ? ZERO : to,
    has: (key) => startsWith(key, prefix),
  };
}

function startsWith(key: Buffer, prefix: Buffer): boolean {
  for (let at = 0; at < prefix.length; at += 1) if (key[at] !== prefix[at]) return false;
  return true;
}
