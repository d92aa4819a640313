import { earliestOf } from '../../backup/format/write-time.ts';
import type { Moment } from '../history/changes.ts';
import { RecentMap } from '../history/recent-map.ts';
import {
  findController,
  isPodController,
  isPodOwner,
  NameStems,
  possibleSetKeys,
  retentionOwners,
} from '../kubernetes/controlled-pods.ts';
import type { ObjectKey } from '../kubernetes/keys.ts';
import { hasOwner, type KubeObject, objectOf } from '../kubernetes/objects.ts';
import {
  API_SERVICES,
  apiGroupOf,
  DEFINITIONS,
  type Reference,
  ROUTINE,
  STATEFUL_SETS,
} from '../kubernetes/types.ts';
import { CASCADE_MS } from './marks.ts';

const NO_VALUE = Buffer.of();

/** Remembers what objects depend on, because a deletion in the log has no value that would show it. */
export class Owners {
  readonly #references = new Map<string, readonly Reference[]>();
  /** When a definition of each API group was last deleted. The group's APIService goes with its last definition. */
  readonly #undefinedAtMs = new RecentMap<number>();
  readonly #controllers = new NameStems(new RecentMap());
  /** As the latest write of a pod shows. A deletion in the log has no value that would. */
  #arePodsEncrypted = false;

  note(object: KubeObject): void {
    if (object.resource === 'pods') this.#arePodsEncrypted = !object.isReadable;
    if (isPodController(object)) this.#controllers.add(object);

    const references = object.isReadable ? object.references : [...object.references, ...guessSets(object)];
    const dependsOnMore = references.some(({ role }) => role === 'owner' || role === 'claim');
    if (dependsOnMore) this.#references.set(object.key, references);
    else this.#references.delete(object.key);
  }

  /** Returns the object with the references that it last had, or else with those that its key shows. */
  recall(key: ObjectKey): KubeObject {
    const object = objectOf(key, NO_VALUE);
    return { ...object, references: this.#references.get(key.key) ?? object.references };
  }

  noteDeleted(object: ObjectKey, now: Moment): void {
    this.#references.delete(object.key);
    if (isPodController(object)) this.#controllers.add(object);
    if (object.resource === DEFINITIONS) this.#undefinedAtMs.set(apiGroupOf(object), now.atMs);
  }

  /** Whether an undo leaves the object away, because it is a controlled pod or was made for a pod (rule H12). */
  isMadeAnew(object: KubeObject): boolean {
    if (object.resource !== 'pods')
      return object.references.some(isPodOwner) && retentionOwners(object).length === 0;
    if (findController(object) !== undefined) return true;
    return this.#arePodsEncrypted && this.#controllers.find(object) !== undefined;
  }

  /** Whether it is a controller's daily work to delete such an object. */
  isReplaceable(object: KubeObject, now: Moment): boolean {
    switch (object.resource) {
      case 'pods':
        return hasOwner(object) || this.isMadeAnew(object);
      case 'jobs':
        // A CronJob's Jobs have a time in their name.
        return /-\d{8}$/.test(object.name);
      case API_SERVICES: {
        const undefinedAtMs = this.#undefinedAtMs.get(apiGroupOf(object));
        return undefinedAtMs !== undefined && earliestOf(now) - undefinedAtMs <= CASCADE_MS;
      }
      default:
        return ROUTINE.has(object.resource);
    }
  }
}

/** A StatefulSet may own the encrypted claims that are named after it. */
function guessSets(claim: ObjectKey): Reference[] {
  return possibleSetKeys(claim).map((key) => ({
    role: 'owner',
    resource: STATEFUL_SETS,
    namespace: claim.namespace,
    name: key.slice(key.lastIndexOf('/') + 1),
    mark: null,
  }));
}
