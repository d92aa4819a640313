import { compareSpool } from '../backup/archiver/spool-check.ts';
import { belongsTo, readSpoolFiles, type Stretch } from '../backup/archiver/spool-files.ts';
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
  return own.length > 0 && (await compareSpool(archive, epoch.document.epoch, own, signal)) === 'other';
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
