import { type Archiver, startArchiver } from '../../backup/archiver/archiver.ts';
import { ARCHIVER_LIMITS } from '../../backup/archiver/archiver-limits.ts';
import { type HeadStart, startHeadStart } from '../../backup/archiver/head-start.ts';
import type { SpareHasher } from '../../backup/archiver/proof-taker.ts';
import type { ArchiveSource } from '../../backup/archiver/revision-watcher.ts';
import { reportIfUnresponsive } from '../../backup/archiver/store-retry.ts';
import type { Full } from '../../backup/log/full.ts';
import type { ArchiveStore } from '../../backup/store/store-port.ts';
import { estimateSaving } from '../../backup/upkeep/format-saving.ts';
import { backoffMs } from '../../base/backoff.ts';
import { orAborted, withDeadline } from '../../base/deadline.ts';
import { DAY_MS } from '../../base/duration.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Ids, Logger } from '../../base/ports.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { ArchiveAccess } from './archive-access.ts';
import type { OpenedArchive } from './archive-opening.ts';
import type { ArchivingStatus } from './archiving-status.ts';

/** How long to wait for a stopping archiver to flush its buffered data. */
const SETTLE_MS = 10_000;

/** Opens the store. Calls `onSilence` if opening is slow, for example because a network mount is hanging. */
export async function openStore(
  access: ArchiveAccess,
  clock: Clock,
  onSilence: (problem: string) => void,
  signal: AbortSignal,
): Promise<ArchiveStore> {
  const { silenceMsMax } = { ...ARCHIVER_LIMITS, ...access.limits };
  const opened = new AbortController();
  void reportIfUnresponsive(clock, silenceMsMax, AbortSignal.any([signal, opened.signal]), onSilence);
  try {
    return await access.open(signal);
  } finally {
    opened.abort();
  }
}

interface WatchOptions {
  readonly access: ArchiveAccess;
  readonly clock: Clock;
  readonly log: Logger;
  readonly members: () => readonly ArchiveSource[];
}

/** Returns `undefined` unless a recovery has created the epoch. Any other epoch begins with a full backup. */
export function startOwnHeadStart(
  { epoch: { source, clusterId } }: ClusterRecord,
  { access, clock, log, members }: WatchOptions,
  signal: AbortSignal,
): HeadStart | undefined {
  if (source.kind !== 'restored' || clusterId === null) return undefined;
  return startHeadStart(
    {
      clusterId,
      firstRevision: BigInt(source.firstRevision),
      bytesMax: { ...ARCHIVER_LIMITS, ...access.limits }.waitingBytesMax,
      members: async () => await Promise.resolve(members()),
      connect: access.connect,
      clock,
      logger: log,
    },
    signal,
  );
}

export function startOwnArchiver(
  { archive, epoch, record }: OpenedArchive,
  options: WatchOptions & {
    readonly ids: Ids;
    readonly writer: string;
    readonly spare?: SpareHasher | undefined;
    /** Waits for a time that a second clock confirms. */
    readonly confirmedMs: (signal: AbortSignal) => Promise<number>;
    readonly onFirstFull: (full: Full) => void;
    readonly headStart: HeadStart | undefined;
  },
  signal: AbortSignal,
): Archiver {
  const { access, clock, ids, log, writer, members, onFirstFull, headStart } = options;
  const { source } = record.epoch;
  const { retain, verification } = access;
  return startArchiver(
    {
      archive,
      epoch,
      generation: record.generation,
      writer,
      members: async () => await Promise.resolve(members()),
      connect: access.connect,
      clock,
      ids,
      logger: log,
      spool: access.openSpool,
      fullSchedule: access.fullSchedule,
      retain:
        retain === null
          ? null
          : async (within) => await retain(archive, await options.confirmedMs(within), within),
      testRestore: access.testRestore,
      verification:
        verification === null
          ? null
          : {
              schedule: verification.schedule,
              run: async (within) => await verification.run(archive, within),
            },
      restored:
        source.kind === 'restored' ? { firstRevision: BigInt(source.firstRevision), onFirstFull } : undefined,
      headStart,
      spare: options.spare,
      limits: access.limits,
    },
    signal,
  );
}

const ESTIMATE_AGAIN_MS = 10_000;

/** Publishes the archive's format, and what a newer one would save. The older the archiver, the rarer the estimates. */
export async function keepFormatKnown(
  { archive, epoch }: OpenedArchive,
  status: Pick<ArchivingStatus, 'format'>,
  { clock, log }: Pick<WatchOptions, 'clock' | 'log'>,
  signal: AbortSignal,
): Promise<void> {
  const { format } = archive;
  status.format = { format };
  if (format > 1) return;
  for (let tries = 1; !signal.aborted; tries += 1) {
    try {
      const saving = await estimateSaving(archive, epoch, signal);
      if (saving !== null) status.format = { format, saving };
    } catch (error) {
      log.debug('cannot estimate what the newest format would save', { error: describeError(error) });
    }
    await clock.sleep(backoffMs(tries, ESTIMATE_AGAIN_MS, DAY_MS), signal);
  }
}

/** Waits for the archiver to stop. Once `signal` aborts, the wait is limited to {@link SETTLE_MS}. */
export async function endOf(archiver: Archiver, clock: Clock, signal: AbortSignal): Promise<void> {
  try {
    await orAborted(signal, archiver.ended);
  } catch (error) {
    if (!signal.aborted) throw error;
    await withDeadline(clock, SETTLE_MS, new AbortController().signal, async () => await archiver.ended);
  }
}
