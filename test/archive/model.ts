import type { IKeyValue } from 'etcd3';
import { type RevisionEvents, readEvent } from '../../src/backup/format/events.ts';
import type { Observation } from './workload.ts';

/**
 * Computes the keys at a revision by applying all watch events since the first revision. Each key's creation revision
 * and version are computed independently instead of being copied from the events.
 */
export function modelAt(watched: readonly RevisionEvents[], revision: bigint): Observation {
  const keys = new Map<string, IKeyValue & { count: bigint }>();
  for (const entry of watched) {
    if (entry.revision > revision) break;
    for (const event of [...entry.events].map(readEvent)) {
      const name = Buffer.from(event.key).toString('latin1');
      if (event.type === 'delete') {
        keys.delete(name);
        continue;
      }
      const previous = keys.get(name);
      const count = (previous?.count ?? 0n) + 1n;
      keys.set(name, {
        key: Buffer.from(event.key),
        value: Buffer.from(event.value),
        create_revision: previous?.create_revision ?? String(entry.revision),
        mod_revision: String(entry.revision),
        version: String(count),
        lease: String(event.lease),
        count,
      });
    }
  }
  return {
    revision,
    keys: [...keys.values()]
      .map(({ count: _, ...key }) => key)
      .toSorted((left, right) => Buffer.compare(left.key, right.key)),
  };
}
