import { laterOf } from '../backend/revision-key.ts';
import { readHistoryEnd, readLoggedUpTo } from '../follow/history-end.ts';
import { type EtcdEvent, readEvent } from '../format/events.ts';
import type { Archive } from '../log/archive.ts';
import type { Stretch } from './spool-files.ts';

/**
 * Rule F2 for a spool. Compares the stretches of one epoch with the archive, where both have the same revisions.
 * Resolves with `unchecked` if they have none in common that can be read.
 */
export async function compareSpool(
  archive: Archive,
  epoch: number,
  stretches: readonly Stretch[],
  signal: AbortSignal,
): Promise<'same' | 'other' | 'unchecked'> {
  // The log may end within the spool, or have passed it long ago.
  const spoolEnd = { epoch, revision: stretches.map(({ last }) => last).reduce(laterOf) };
  const { events: atLogEnd } = await readHistoryEnd(archive, epoch, signal);
  const atSpoolEnd = await readLoggedUpTo(archive, spoolEnd, signal);
  const archived = [...atLogEnd, ...atSpoolEnd].map(readEvent);

  let hasCompared = false;
  for (const stretch of stretches) {
    const common = archived.filter(
      ({ modRevision }) => stretch.after < modRevision && modRevision <= stretch.last,
    );
    if (common.length === 0) continue;

    if (!(await hasAll(stretch, common, signal))) return 'other';
    hasCompared = true;
  }
  return hasCompared ? 'same' : 'unchecked';
}

async function hasAll(stretch: Stretch, events: readonly EtcdEvent[], signal: AbortSignal): Promise<boolean> {
  let missing = events;

  for await (const entry of stretch.entries(signal)) {
    if (entry.kind !== 'batch') continue;

    for (const spooled of entry.batch.revisions.flatMap((revision) => [...revision.events])) {
      const { keyValue } = readEvent(spooled);
      missing = missing.filter((event) => Buffer.compare(event.keyValue, keyValue) !== 0);
    }
    if (missing.length === 0) return true;
  }
  return false;
}
