import { knownVersionsSchema, type VersionStore } from '../../archiving/catalogue-versions.ts';
import { jsonOf } from '../../base/body.ts';
import type { StateStore } from '../../base/ports.ts';

/** Keeps the versions beside the cluster record, which an earlier release must still be able to read. */
export function versionsIn(store: Pick<StateStore, 'read' | 'append'>): VersionStore {
  return {
    load: async () => {
      const entries = await store.read('catalogues');
      return knownVersionsSchema.safeParse(jsonOf(entries.at(-1) ?? '[]')).data ?? [];
    },
    save: (versions) => store.append('catalogues', JSON.stringify(versions)),
  };
}
