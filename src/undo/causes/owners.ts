import type { Moment } from '../history/changes.ts';
import { RecentMap } from '../history/recent-map.ts';
import type { ObjectKey } from '../kubernetes/keys.ts';
import { hasOwner, type KubeObject, objectOf } from '../kubernetes/objects.ts';
import { API_SERVICES, apiGroupOf, DEFINITIONS, type Reference, ROUTINE } from '../kubernetes/types.ts';
import { CASCADE_MS } from './marks.ts';

const NO_VALUE = Buffer.of();

/** Remembers what objects depend on, because a deletion in the log has no value that would show it. */
export class Owners {
  readonly #references = new RecentMap<readonly Reference[]>();
  /** When a definition of each API group was last deleted. The group's APIService goes with its last definition. */
  readonly #undefinedAtMs = new RecentMap<number>();

  note(object: KubeObject): void {
    const dependsOnMore = object.references.some(({ role }) => role === 'owner' || role === 'claim');
    if (dependsOnMore) this.#references.set(object.key, object.references);
    else this.#references.delete(object.key);
  }

  /** Returns the object with the references that it last had, or else with those that its key shows. */
  recall(key: ObjectKey): KubeObject {
    const object = objectOf(key, NO_VALUE);
    return { ...object, references: this.#references.get(key.key) ?? object.references };
  }

  noteDeleted(object: ObjectKey, now: Moment): void {
    this.#references.delete(object.key);
    if (object.resource === DEFINITIONS) this.#undefinedAtMs.set(apiGroupOf(object), now.atMs);
  }

  /** Whether it is a controller's daily work to delete such an object. */
  isReplaceable(object: KubeObject, now: Moment): boolean {
    switch (object.resource) {
      case 'pods':
        return hasOwner(object);
      case 'jobs':
        // A CronJob's Jobs have a time in their name.
        return /-\d{8}$/.test(object.name);
      case API_SERVICES: {
        const undefinedAtMs = this.#undefinedAtMs.get(apiGroupOf(object));
        return undefinedAtMs !== undefined && now.atMs - undefinedAtMs <= CASCADE_MS;
      }
      default:
        return ROUTINE.has(object.resource);
    }
  }
}
