import { objectKeyOf } from './kubernetes-keys.ts';

/** The keys that a command works on. An empty prefix selects all keys. */
export type Scope =
  | { readonly kind: 'key'; readonly text: string }
  | { readonly kind: 'prefix'; readonly text: string }
  | { readonly kind: 'namespace'; readonly text: string; readonly etcdPrefix: string };

export interface Selection {
  /** All selected keys lie in the range [from, to). As in etcd, a `to` of one zero byte means no upper limit. */
  readonly from: Buffer;
  readonly to: Buffer;
  has(key: Buffer): boolean;
}

const ZERO = Buffer.from([0]);

export function selectionOf(scope: Scope): Selection {
  const bytes = Buffer.from(scope.text);
  if (scope.kind === 'prefix') return withPrefix(bytes);
  if (scope.kind === 'key') return { from: bytes, to: keyAfter(bytes), has: (key) => key.equals(bytes) };
  const all = withPrefix(Buffer.from(`${scope.etcdPrefix}/`));
  const prefixes = [scope.etcdPrefix];
  return {
    ...all,
    has: (key) => key.includes(bytes) && objectKeyOf(key, prefixes)?.namespace === scope.text,
  };
}

/** The smallest key that is greater than `key`. */
export const keyAfter = (key: Buffer): Buffer => Buffer.concat([key, ZERO]);

/** @param prefix UTF-8, in which no byte is 0xff */
function withPrefix(prefix: Buffer): Selection {
  const last = prefix.at(-1);
  if (last === undefined) return { from: ZERO, to: ZERO, has: () => true };
  return {
    from: prefix,
    to: Buffer.from([...prefix.subarray(0, -1), last + 1]),
    has: (key) => key.length >= prefix.length && prefix.compare(key, 0, prefix.length) === 0,
  };
}
