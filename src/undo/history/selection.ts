import { objectKeyOf } from '../kubernetes/keys.ts';
import { matchNames, type ObjectName } from '../kubernetes/names.ts';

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

export function selectionOf(scope: Scope): Selection {
  if (scope.kind === 'object') return withNames(scope.names, scope.etcdPrefix);

  const bytes = Buffer.from(scope.text);
  if (scope.kind === 'prefix') return withPrefix(bytes);
  if (scope.kind !== 'namespace')
    return { from: bytes, to: keyAfter(bytes), has: (key) => key.equals(bytes) };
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

function withNames(names: readonly ObjectName[], etcdPrefix: string): Selection {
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
    has: (key) => prefix.every((byte, at) => byte === key[at]),
  };
}
