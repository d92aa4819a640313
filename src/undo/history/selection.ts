import { etcdPrefixIn, objectKeyOf } from '../kubernetes/keys.ts';
import { isSpellingOf, keyOfName, matchNames, type ObjectName } from '../kubernetes/names.ts';

/** The keys that a command works on. An empty prefix selects all keys. */
export type Scope =
  | { readonly kind: 'key' | 'prefix'; readonly text: string | Buffer }
  | {
      readonly kind: 'namespace';
      readonly text: string;
      readonly etcdPrefix: string;
      /** Selects only the objects of this kind, as kubectl spells it. */
      readonly objectKind?: string | undefined;
    }
  | { readonly kind: 'object'; readonly names: readonly ObjectName[]; readonly etcdPrefix: string };

export interface Selection {
  /** All selected keys lie in the range [from, to). As in etcd, a `to` of one zero byte means no upper limit. */
  readonly from: Buffer;
  readonly to: Buffer;
  readonly has: KeyTest;
}

export interface KeyTest {
  (key: Buffer): boolean;
  /**
   * True only if no key directly below this path is selected. The index names no single Event or Lease, so without it they
   * are all read. It belongs to the function, so that a selection which is widened does not inherit it.
   */
  readonly lacksFolder?: ((folder: Buffer) => boolean) | undefined;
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
  const { text, objectKind } = scope;
  const has = (key: Buffer): boolean => {
    const object = key.includes(bytes) ? objectKeyOf(key, prefixes) : null;
    if (object?.namespace !== text) return false;
    return objectKind === undefined || isSpellingOf(objectKind, object.resource);
  };
  return { ...all, has: testOfObjects(has, [text]) };
}

/** Leaves out the keys that fail a further test. */
export function narrowed(selection: Selection, test: KeyTest): Selection {
  const { has } = selection;
  const lacksFolder = (folder: Buffer): boolean =>
    has.lacksFolder?.(folder) === true || test.lacksFolder?.(folder) === true;
  return { ...selection, has: Object.assign((key: Buffer) => has(key) && test(key), { lacksFolder }) };
}

/** @param names if `has` accepts any key of a folder, it accepts the one with one of these names */
export function testOfObjects(has: (key: Buffer) => boolean, names: readonly string[]): KeyTest {
  const lacksFolder = (folder: Buffer): boolean =>
    !names.some((name) => has(Buffer.concat([folder, Buffer.from(name)])));
  return Object.assign(has, { lacksFolder });
}

/** Returns a test for whether the scope asks for this very key, and not for a group that has it. */
export function namedBy(scope: Scope): (key: Buffer) => boolean {
  return scope.kind === 'key' || scope.kind === 'object' ? selectionOf(scope).has : () => false;
}

export function isOneKey({ from, to }: Selection): boolean {
  return to.equals(keyAfter(from));
}

function withKey(wanted: Buffer): Selection {
  const has = (key: Buffer): boolean => key.length === wanted.length && key.equals(wanted);
  const lacksFolder = (folder: Buffer): boolean =>
    !folder.equals(wanted.subarray(0, wanted.lastIndexOf('/') + 1));
  return { from: wanted, to: keyAfter(wanted), has: Object.assign(has, { lacksFolder }) };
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
  const lastParts = [...new Set(names.map(({ name }) => name))];
  return { ...withPrefix(Buffer.from(`${etcdPrefix}/`)), has: testOfObjects(has, lastParts) };
}

/** The smallest key that is greater than `key`. */
export const keyAfter = (key: Buffer): Buffer => Buffer.concat([key, ZERO]);

function withPrefix(prefix: Buffer): Selection {
  const to = Buffer.from(prefix.subarray(0, prefix.findLastIndex((byte) => byte < 0xff) + 1));
  if (to.length > 0) to[to.length - 1] = to.readUInt8(to.length - 1) + 1;

  const lacksFolder = (folder: Buffer): boolean =>
    !startsWith(folder, prefix) && !folder.equals(prefix.subarray(0, prefix.lastIndexOf('/') + 1));
  return {
    from: prefix.length === 0 ? ZERO : prefix,
    to: to.length === 0 ? ZERO : to,
    has: Object.assign((key: Buffer) => startsWith(key, prefix), { lacksFolder }),
  };
}

function startsWith(key: Buffer, prefix: Buffer): boolean {
  for (let at = 0; at < prefix.length; at += 1) if (key[at] !== prefix[at]) return false;
  return true;
}
