import type { Entry } from '../history/entry.ts';
import type { Decryption } from '../kubernetes/decryption.ts';
import { compareObjects, type ObjectChanges } from '../kubernetes/field-changes.ts';
import type { StoredObject } from '../kubernetes/stored-objects.ts';

/** For the objects that are written, and again for those that are not. */
const COMPARED = { objectsMax: 1_000, bytesMax: 16 * 1024 * 1024 } as const;

/** The fields in which the first objects differ, from their present values to their past ones. Only for showing. */
export class ChangedFields {
  readonly byKey = new Map<string, ObjectChanges>();
  /** The keys of the objects beyond the bound. */
  readonly notCompared = new Set<string>();
  readonly #decryption: Decryption | null;
  readonly #used = { written: { objects: 0, bytes: 0 }, left: { objects: 0, bytes: 0 } };

  constructor(decryption: Decryption | null) {
    this.#decryption = decryption;
  }

  add({ key, resource }: StoredObject, present: Entry, past: Entry, isWritten: boolean): void {
    if (resource === 'events') return;

    const used = this.#used[isWritten ? 'written' : 'left'];
    if (used.objects >= COMPARED.objectsMax || used.bytes >= COMPARED.bytesMax) {
      this.notCompared.add(key);
      return;
    }

    const changes = compareObjects(present, past, this.#decryption);
    if (changes === null) return;

    this.byKey.set(key, changes);
    used.objects += 1;
    used.bytes += present.value.length + past.value.length;
  }
}
