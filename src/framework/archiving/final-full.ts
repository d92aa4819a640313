import { ArchiveError, isDamage } from '../../backup/errors.ts';
import { type Archive, type Epoch, loadEpoch } from '../../backup/log/archive.ts';
import { dropFull, type Full, putFull, scanFulls, verifyFull } from '../../backup/log/full.ts';
import { DeadlineError, orAborted } from '../../base/deadline.ts';
import type { Clock } from '../../base/ports.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { DataFile } from '../../protocol/recovery/jobs.ts';
import { FINAL_FULL_REASON } from '../../protocol/released-sentences.ts';

/* Before a restore replaces the members' data, that data is archived as the final full backup of its epoch. */

export interface FinalFullContent {
  readonly file: Pick<DataFile, 'sha256' | 'sizeBytes' | 'revision'>;
  readonly memberId: string;
  readonly etcdVersion: string;
  readonly read: (signal: AbortSignal) => AsyncIterable<Uint8Array>;
}

/** How long an upload may take in no data. A bucket takes a whole part, and is then busy with sending it. */
const PAUSE = { msMin: 60_000, msMax: 10 * 60_000, bytesPerMs: 32 };

const reasonOf = (recovery: string): string => FINAL_FULL_REASON + recovery;

/** Stores the backup and verifies it by reading it back. Safe to repeat. */
export async function storeFinalFull(
  {
    archive,
    record,
    clock,
  }: { readonly archive: Archive; readonly record: ClusterRecord; readonly clock: Clock },
  { file, memberId, etcdVersion, read }: FinalFullContent,
  signal: AbortSignal,
): Promise<void> {
  const { number, clusterId } = record.epoch;
  const epoch = await loadEpoch(archive, number, signal);
  if (epoch === null || epoch.document.clusterId !== clusterId) {
    throw new ArchiveError(
      'missing',
      `${archive.store.place} has no epoch ${number} of cluster ${clusterId}`,
    );
  }
  const reason = reasonOf(record.recovery?.id ?? '');
  const about = { memberId, etcdVersion, revisionAtLeast: file.revision, reason, madeFrom: null };
  const { sound } = await scanFulls(archive, epoch, signal);
  const full =
    sound.find(({ document }) => document.sha256 === file.sha256 && document.reason === reason) ??
    (await whileProgressing(clock, file.sizeBytes, signal, (onProgress, within) =>
      putFull(
        { archive, epoch, generation: record.generation, clock, onProgress },
        { data: read(within), about },
        within,
      ),
    ));
  try {
    await verifyFull(archive, full, signal);
  } catch (error) {
    if (isDamage(error)) await dropFull(archive, full, signal);
    throw error;
  }
}

async function whileProgressing(
  clock: Clock,
  sizeBytes: number,
  signal: AbortSignal,
  upload: (onProgress: () => void, within: AbortSignal) => Promise<Full>,
): Promise<Full> {
  const pauseMs = Math.min(PAUSE.msMax, PAUSE.msMin + Math.ceil(sizeBytes / PAUSE.bytesPerMs));
  const stop = new AbortController();
  let movedAtMs = clock.monotonicMs();
  const leftMs = (): number => movedAtMs + pauseMs - clock.monotonicMs();
  const onProgress = (): void => {
    movedAtMs = clock.monotonicMs();
  };
  void (async () => {
    while (leftMs() > 0 && !stop.signal.aborted) await clock.sleep(leftMs(), stop.signal);
    stop.abort(new DeadlineError('deadline-passed', `the upload made no progress for ${pauseMs} ms`));
  })();
  const within = AbortSignal.any([signal, stop.signal]);
  return await orAborted(within, upload(onProgress, within)).finally(() => stop.abort());
}

/** Returns the IDs of the restores that were cancelled in the current epoch, oldest first. */
export function cancelledRestores({ recoveries, epoch }: ClusterRecord): readonly string[] {
  return recoveries
    .filter(
      ({ kind, state, oldEpoch }) =>
        kind === 'restore' && state === 'cancelled' && oldEpoch?.number === epoch.number,
    )
    .map(({ id }) => id);
}

/**
 * Deletes the final backups that cancelled restores have taken. These backups may include uncommitted Raft entries. The
 * restarted cluster can assign the revisions of those entries to different writes. The revision log must therefore
 * never be applied to these backups.
 */
export async function dropCancelledFulls(
  archive: Archive,
  epoch: Epoch,
  record: ClusterRecord,
  signal: AbortSignal,
): Promise<void> {
  const reasons = cancelledRestores(record).map(reasonOf);
  if (reasons.length === 0) return;
  for (const full of (await scanFulls(archive, epoch, signal)).sound) {
    if (reasons.includes(full.document.reason)) await dropFull(archive, full, signal);
  }
}
