import { hashOf, KeyPositions, NO_POSITION } from '../../backup/backend/key-positions.ts';
import { entryOf } from '../history/entry.ts';
import { type KeysAtOptions, readKeysAt } from '../history/keys-at.ts';
import { selectionOf } from '../history/selection.ts';
import { encryptionKeyOf, findKeyNames } from './key-names.ts';
import { objectKeyOf } from './keys.ts';

/** For each resource, such as `/registry/secrets`, the keys that its values use. `identity` stands for plain ones. */
export type EncryptionKeys = ReadonlyMap<string, ReadonlySet<string>>;

/** Reads which keys kube-apiserver had encrypted its objects with at the plan's revision. No value is kept. */
export async function encryptionKeysAt(
  etcdPrefixes: readonly string[],
  options: KeysAtOptions,
): Promise<EncryptionKeys> {
  const { result } = await readKeysAt(selectionOf({ kind: 'prefix', text: '' }), options, async (fill) => {
    const uses: { readonly resource: string; readonly name: string }[] = [];
    const useNumbers = new Map<string, number>();
    const positions = new KeyPositions();

    const numberOfUse = (resource: string, name: string): number => {
      const id = `${resource} ${name}`;
      const number = useNumbers.get(id) ?? uses.push({ resource, name }) - 1;
      useNumbers.set(id, number);
      return number;
    };
    await fill(async (key, record) => {
      const object = objectKeyOf(key, etcdPrefixes);
      if (object === null) return;

      const name = record && (encryptionKeyOf(entryOf(record).value) ?? 'identity');
      const use = name === null ? NO_POSITION : numberOfUse(`${object.etcdPrefix}/${object.resource}`, name);
      positions.set(positions.add(key, hashOf(key)), use);
    }, positions);

    return Array.from(positions.sortedPositions()).flatMap((number) => uses[number] ?? []);
  });

  const nameOf = findKeyNames(result.map(({ name }) => name));
  const byResource = Map.groupBy(new Set(result), ({ resource }) => resource);
  return new Map(
    [...byResource].map(([resource, uses]) => [resource, new Set(uses.map(({ name }) => nameOf(name)))]),
  );
}

/**
 * Returns the keys that kube-apiserver may have lost: those that values used then, and that no value of the same
 * resource uses now. If a resource has no value now, the others decide.
 */
export function findRetiredKeys(then: EncryptionKeys, now: EncryptionKeys): string[] {
  const anywhere = new Set(['identity', ...[...now.values()].flatMap((names) => [...names])]);
  const retired = new Set<string>();

  for (const [resource, names] of then) {
    const present = now.get(resource) ?? anywhere;
    for (const name of names) if (!present.has(name)) retired.add(name);
  }
  return [...retired].sort();
}
