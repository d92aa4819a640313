import type { UndoClient } from '../../etcd/undo-port.ts';
import type { Entry } from '../history/entry.ts';
import { type Selection, selectionOf } from '../history/selection.ts';
import { presentKeys } from '../reading/present-keys.ts';
import { possibleSetKeys } from './controlled-pods.ts';
import { type Effect, findClaimNames, findEffect, findTemplateSum } from './effects.ts';
import { type ObjectKey, objectKeyOf } from './keys.ts';
import { ObjectIndex } from './object-index.ts';
import { type KubeObject, objectOf } from './objects.ts';
import { ENDPOINTS, type Role, SERVICES } from './types.ts';

export interface StoredObject extends KubeObject, Pick<Entry, 'createRevision' | 'modRevision' | 'lease'> {
  readonly effect: Effect | null;
  /** The PVCs that a pod mounts. */
  readonly claimNames: readonly string[];
  /** A checksum of a StatefulSet's template for pods. */
  readonly templateSum: number | null;
}

/** Returns `null` unless the key has the form of an object's key. */
export function storedObjectOf(entry: Entry | null, etcdPrefixes: readonly string[]): StoredObject | null {
  const key = entry && objectKeyOf(entry.key, etcdPrefixes);
  if (entry === null || key === null) return null;
  const { createRevision, modRevision, lease } = entry;
  const effect = findEffect(key, entry.value);
  const claimNames = findClaimNames(key, entry.value);
  const templateSum = findTemplateSum(key, entry.value);
  return {
    ...objectOf(key, entry.value),
    createRevision,
    modRevision,
    lease,
    effect,
    claimNames,
    templateSum,
  };
}

/** Nothing refers to an Event, and most keys can be Events. */
export const canMatter = (key: ObjectKey | null): boolean => key !== null && key.resource !== 'events';

/** Reads the objects of the running cluster. A value is read again only if it has changed. */
export class LivingObjects {
  readonly #known = new Map<string, StoredObject>();
  readonly #client: UndoClient;
  readonly #etcdPrefixes: readonly string[];
  readonly #signal: AbortSignal;

  constructor(client: UndoClient, etcdPrefixes: readonly string[], signal: AbortSignal) {
    this.#client = client;
    this.#etcdPrefixes = etcdPrefixes;
    this.#signal = signal;
  }

  async look(isWanted: (key: ObjectKey) => boolean): Promise<Map<string, StoredObject>> {
    const found = new Map<string, StoredObject>();
    const has = (bytes: Buffer, modRevision: bigint): boolean => {
      const key = objectKeyOf(bytes, this.#etcdPrefixes);
      if (key === null || !isWanted(key)) return false;
      const known = this.#known.get(key.key);
      if (known?.modRevision === modRevision) found.set(key.key, known);
      return known?.modRevision !== modRevision;
    };
    for (const etcdPrefix of this.#etcdPrefixes)
      for await (const object of this.below(etcdPrefix, has)) found.set(object.key, object);
    return found;
  }

  async *below(
    path: string,
    has: (key: Buffer, modRevision: bigint) => boolean,
  ): AsyncGenerator<StoredObject> {
    const range = selectionOf({ kind: 'prefix', text: `${path}/` });
    for await (const entry of presentKeys(this.#client, { ...range, has }, this.#signal)) {
      const object = storedObjectOf(entry, this.#etcdPrefixes);
      if (object === null) continue;
      this.#known.set(object.key, object);
      yield object;
    }
  }
}

/** Which objects go with the selected ones: those that they own or contain, or all that depend on them. */
export type Reach = 'owned' | 'dependents';

const FOLLOWED_ROLES: Readonly<Record<Reach, readonly Role[]>> = {
  owned: ['owner', 'namespace', 'definition', 'service'],
  dependents: ['owner', 'namespace', 'definition', 'service', 'node', 'claim', 'snapshot'],
};

/** Adds the objects that go with the selected ones, directly or through others. */
export function withDependents(
  selection: Selection,
  objects: readonly StoredObject[],
  reach: Reach,
): Selection {
  const index = new ObjectIndex(objects);
  const links = objects.flatMap((object) => {
    const followed = object.references.filter(({ role }) => FOLLOWED_ROLES[reach].includes(role));
    const targets = [
      ...followed.map((reference) => index.find(object, reference)?.key),
      ...ownersByName(object),
    ];
    return targets.map((target) => ({ dependent: object.key, target }));
  });
  const dependents = Map.groupBy(links, ({ target }) => target);
  const keys = new Set(objects.map(({ key }) => key).filter((key) => selection.has(Buffer.from(key))));
  for (const key of keys) for (const { dependent } of dependents.get(key) ?? []) keys.add(dependent);
  return {
    ...selectionOf({ kind: 'prefix', text: '' }),
    has: (key) => selection.has(key) || keys.has(key.toString()),
  };
}

/** Nothing but the name ties Endpoints to their Service, and most claims to their StatefulSet. */
function ownersByName(object: ObjectKey): string[] {
  const { etcdPrefix, resource, namespace, name } = object;
  return resource === ENDPOINTS
    ? [`${etcdPrefix}/${SERVICES}/${namespace}/${name}`]
    : possibleSetKeys(object);
}
