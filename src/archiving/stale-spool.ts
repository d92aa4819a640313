import { belongsTo, readSpoolFiles, type Stretch } from '../backup/archiver/spool-files.ts';
import { laterOf } from '../backup/backend/revision-key.ts';
import { readHistoryEnd, readLoggedUpTo } from '../backup/follow/history-end.ts';
import { type EtcdEvent, readEvent } from '../backup/format/events.ts';
import { type Archive, type Epoch, scanEpochs } from '../backup/log/archive.ts';
import { lookAtSpool } from './places.ts';
import type { ArchivingOptions } from './shared.ts';

type StaleSpoolOptions = Pick<ArchivingOptions, 'access' | 'clock' | 'ids' | 'log'>;

/**
 * Rule F2. A spool has another history than the log if etcd was restored before it was spooled without the lock, or if
 * another follower has continued the log after a restore that undid only the spooled writes. It must never join that log.
 * It may be the last copy, so its files are only renamed.
 * @param only.onlyAfterUnlocked whether the files that were written with the lock are known to fit
 */
export async function setAsideStaleSpool(
  options: StaleSpoolOptions,
  archive: Archive,
  signal: AbortSignal,
  { onlyAfterUnlocked } = { onlyAfterUnlocked: false },
): Promise<void> {
  const { stretches } = await lookAtSpool(options.access, options.clock, signal);
  if (!stretches.some(({ joinsAfter }) => !onlyAfterUnlocked || joinsAfter !== undefined)) return;

  for (const epoch of (await scanEpochs(archive, signal)).sound) {
    if (await contradictsArchive(archive, epoch, stretches, signal))
      await renameFiles(options, (stretch) => belongsTo(epoch, stretch), signal);
  }
}

/** Whether the epoch's stretches have other writes than the archive. Changes nothing. */
export async function contradictsArchive(
  archive: Archive,
  epoch: Epoch,
  stretches: readonly Stretch[],
  signal: AbortSignal,
): Promise<boolean> {
  const own = stretches.filter((stretch) => belongsTo(epoch, stretch));
  if (own.length === 0) return false;

  // The log may end within the spool, or have passed it long ago.
  const spoolEnd = { epoch: epoch.document.epoch, revision: own.map(({ last }) => last).reduce(laterOf) };
  const { events: atLogEnd } = await readHistoryEnd(archive, spoolEnd.epoch, signal);
  const atSpoolEnd = await readLoggedUpTo(archive, spoolEnd, signal);

  return await contradicts(own, [...atLogEnd, ...atSpoolEnd].map(readEvent), signal);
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
  { access, ids, log }: StaleSpoolOptions,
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
