import { lookAtSpool } from '../archiving/places.ts';
import { belongsTo, readSpoolFiles, type Stretch } from '../backup/archiver/spool-files.ts';
import { laterOf } from '../backup/backend/revision-key.ts';
import { readHistoryEnd, readLoggedUpTo } from '../backup/follow/history-end.ts';
import { type EtcdEvent, readEvent } from '../backup/format/events.ts';
import { type Archive, scanEpochs } from '../backup/log/archive.ts';
import type { FollowerContext } from './follower-ports.ts';

/**
 * No other follower can see this one's spool. So another may have continued the log after a restore that undid only the
 * spooled writes. Those must never join that log (rule F2). They may be the last copy, so their files are only renamed.
 */
export async function setAsideStaleSpool(
  context: FollowerContext,
  archive: Archive,
  signal: AbortSignal,
): Promise<void> {
  const { stretches } = await lookAtSpool(context.access, context.clock, signal);
  if (stretches.length === 0) return;

  for (const epoch of (await scanEpochs(archive, signal)).sound) {
    const isInEpoch = (stretch: Stretch): boolean => belongsTo(epoch, stretch);
    const own = stretches.filter(isInEpoch);
    if (own.length === 0) continue;

    // The log may end within the spool, or have passed it long ago.
    const spoolEnd = { epoch: epoch.document.epoch, revision: own.map(({ last }) => last).reduce(laterOf) };
    const { events: atLogEnd } = await readHistoryEnd(archive, spoolEnd.epoch, signal);
    const atSpoolEnd = await readLoggedUpTo(archive, spoolEnd, signal);

    const archived = [...atLogEnd, ...atSpoolEnd].map(readEvent);
    if (await contradicts(own, archived, signal)) await renameFiles(context, isInEpoch, signal);
  }
}

async function contradicts(
  stretches: readonly Stretch[],
  archived: readonly EtcdEvent[],
  signal: AbortSignal,
): Promise<boolean> {
  for (const stretch of stretches) {
    let missing = archived.filter(
      ({ modRevision }) => stretch.after < modRevision && modRevision <= stretch.last,
    );

    for await (const spooled of readEvents(stretch, signal)) {
      if (missing.length === 0) break;
      missing = missing.filter((event) => Buffer.compare(event.keyValue, spooled.keyValue) !== 0);
    }
    if (missing.length > 0) return true;
  }
  return false;
}

async function* readEvents(stretch: Stretch, signal: AbortSignal): AsyncGenerator<EtcdEvent> {
  for await (const entry of stretch.entries(signal)) {
    if (entry.kind !== 'batch') continue;
    for (const { events } of entry.batch.revisions) {
      for (const event of events) yield readEvent(event);
    }
  }
}

async function renameFiles(
  { access, ids, log }: FollowerContext,
  isStale: (stretch: Stretch) => boolean,
  signal: AbortSignal,
): Promise<void> {
  const store = (await access.openSpool())?.store;
  if (store === undefined) return;

  const prefix = `other-history-${ids.uuid()}-`;
  const { files } = await readSpoolFiles(store, signal);
  // The newest goes first, so that a crash leaves no later file without the one that shows the contradiction.
  for (const { key, stretch } of files.toReversed()) {
    if (stretch === null || !isStale(stretch)) continue;

    await store.put(prefix + key, store.read(key, { signal }), { ifAbsent: true, signal });
    await store.remove(key, signal);
    log.warn('a spool file has another history than the archive, and is set aside', { file: prefix + key });
  }
}
