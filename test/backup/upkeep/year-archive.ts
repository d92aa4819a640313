import { type Archive, beginEpoch, createArchive, type Epoch } from '../../../src/backup/log/archive.ts';
import { findLogEnd } from '../../../src/backup/log/log-end.ts';
import type { ArchiveStore } from '../../../src/backup/store/store-port.ts';
import { DAY_MS, HOUR_MS } from '../../../src/base/duration.ts';
import { fullAt } from '../aged-archive.ts';
import { eventsOf } from '../backend/history-model.ts';
import { puts } from '../recovery/model-archive.ts';
import { never, sampleWriter } from '../sample-log.ts';

export const DAYS = 400;
/** On the first of these days, a restore takes the cluster back by 40 days. On the second, a recovery loses nothing. */
const [RESTORE_DAY, RECOVERY_DAY] = [130, 260];

export interface DailyBackup {
  readonly name: string;
  readonly epoch: number;
  readonly revision: bigint;
  readonly atMs: number;
  /** Such as 2026-03-01. */
  readonly date: string;
}

/**
 * Archives three epochs, with a full backup at 03:00 and a write at noon of each day. Without writes, every backup of an
 * epoch has the same revision.
 */
export async function yearArchive(
  store: ArchiveStore,
  lastDayMs: number,
  {
    days = DAYS,
    isIdle = false,
    afterFull,
  }: {
    days?: number;
    isIdle?: boolean;
    afterFull?: (archive: Archive, nowMs: number) => Promise<unknown>;
  } = {},
): Promise<{ readonly archive: Archive; readonly backups: readonly DailyBackup[] }> {
  const startMs = (Math.floor(lastDayMs / DAY_MS) - days + 1) * DAY_MS;
  const archive = await createArchive(store, { archiveId: 'a1', owner: 'etcd', atMs: startMs }, never);
  const backups: DailyBackup[] = [];
  let revision = 10;
  const begin = async (before: Epoch | null, fork: bigint, first: number, atMs: number) => {
    const end = before && (await findLogEnd(archive, before, never)).position;
    const number = before?.document.epoch ?? 0;
    const logEnd = end && { ...end, lastRevision: String(end.lastRevision) };
    const parent = before && { epoch: number, forkRevision: String(fork), logEnd };
    const epoch = await beginEpoch(
      archive,
      { epoch: number + 1, clusterId: `c${number}`, parent, atMs },
      never,
    );
    const log = await sampleWriter({ archive, epoch }, 1, { segmentBytesMax: 1 });
    if (first > fork) await log.writeGap({ reason: 'begin', from: String(fork + 1n), to: String(first) });
    revision = first;
    return { epoch, log };
  };
  let { epoch, log } = await begin(null, 0n, revision, startMs);
  for (let day = 0; day < days; day += 1) {
    const dayMs = startMs + day * DAY_MS;
    if (day === RESTORE_DAY || day === RECOVERY_DAY) {
      await log.close();
      const fork = day === RESTORE_DAY ? (backups.at(-40)?.revision ?? 0n) : BigInt(revision);
      ({ epoch, log } = await begin(epoch, fork, day === RESTORE_DAY ? 1_000_000 : revision, dayMs));
    }
    const atMs = dayMs + 3 * HOUR_MS;
    const name = await fullAt({ archive, epoch }, revision, atMs);
    const date = new Date(atMs).toISOString().slice(0, 10);
    backups.push({ name, epoch: epoch.document.epoch, revision: BigInt(revision), atMs, date });
    await afterFull?.(archive, atMs + 1);
    if (isIdle || day === days - 1) continue;
    revision += 1;
    await log.write({
      atMs: dayMs + 12 * HOUR_MS,
      leases: [],
      revisions: eventsOf(puts(revision, revision)),
    });
  }
  await log.close();
  return { archive, backups };
}
