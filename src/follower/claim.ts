import { settleSpool } from '../archiving/kept-spool.ts';
import { lookAtSpool } from '../archiving/places.ts';
import { type OwnEpochs, ownEpochsOf } from '../archiving/takeover.ts';
import { ARCHIVER_LIMITS } from '../backup/archiver/archiver-limits.ts';
import { withWaiting } from '../backup/archiver/spool-overlay.ts';
import { laterOf } from '../backup/backend/revision-key.ts';
import { pinEpochEnd } from '../backup/follow/end-pins.ts';
import { type HistoryEnd, readHistoryEnd } from '../backup/follow/history-end.ts';
import { putRaftPosition } from '../backup/follow/raft-position.ts';
import { type Archive, beginEpoch, type Epoch } from '../backup/log/archive.ts';
import { LogWriter, type LogWriterOptions } from '../backup/log/log-writer.ts';
import { putSign } from '../backup/log/sign-of-life.ts';
import { keepEndMark } from '../backup/log/watch-mark.ts';
import { withDeadline } from '../base/deadline.ts';
import { describeError } from '../base/errors.ts';
import { createPlaces, findNewestEpoch, type NewestEpoch } from './followed-archive.ts';
import type { FollowerContext, Term } from './follower-ports.ts';

/* Makes a follower the writer of an epoch, and ends an epoch whose history etcd no longer has. */

export interface Claim {
  readonly archive: OwnEpochs;
  readonly epoch: Epoch;
  readonly generation: number;
  /** The last revision of the log, or of the gap at its end. */
  readonly logEnd: bigint;
}

export function termOf({
  archive,
  epoch,
  generation,
}: Omit<Claim, 'logEnd' | 'archive'> & { readonly archive: Archive }): Term {
  const { clusterId, createdAtMs: epochCreatedAtMs } = epoch.document;
  return { generation, clusterId, archiveCreatedAtMs: archive.createdAtMs, epochCreatedAtMs };
}

/** What the last writer appends late still counts while only one empty segment follows it. */
const FENCE_SEGMENTS = 2;
const COPY_MS_MAX = 10_000;
/** A standby looks for a resignation every three seconds, and then reads the archive's end before it fences. */
const OFFER_MS = 12_000;

/**
 * Fences the last writer (rule F4). Rejects with an `ArchiveError` if another follower has done so since `newest` was
 * read. The history is checked only afterwards, when its end can no longer move.
 */
export async function claimEpoch(
  context: FollowerContext,
  whole: Archive,
  newest: NewestEpoch,
  signal: AbortSignal,
): Promise<Claim> {
  const claim = await fenceLog(context, whole, newest, signal);

  await sign(context, claim, { hasEnded: false }, signal);
  return claim;
}

/**
 * Resigns for a while, and resolves with whether a standby has taken over. This follower's member may be the only one
 * that has lost the history: with kubeadm, the first host's etcd starts a cluster of its own if its data is gone.
 */
export async function offerEpoch(
  context: FollowerContext,
  whole: Archive,
  claim: Claim,
  signal: AbortSignal,
): Promise<boolean> {
  // A standby judges by the archive alone. If that shows no contradiction, it would continue the wrong history.
  const end = await readHistoryEnd(claim.archive, claim.epoch.document.epoch, signal);
  const verdict = await context.cluster.compare(end, signal);
  if (verdict !== null && verdict.kind !== 'other') return false;

  await sign(context, claim, { hasEnded: true }, signal);
  await context.clock.sleep(OFFER_MS, signal);
  signal.throwIfAborted();

  const newest = await findNewestEpoch(whole, signal);
  if (newest?.epoch.hash !== claim.epoch.hash || newest.header?.writer !== context.writer) return true;

  await sign(context, claim, { hasEnded: false }, signal);
  return false;
}

async function sign(
  { clock }: FollowerContext,
  { archive, epoch }: Claim,
  { hasEnded }: { readonly hasEnded: boolean },
  signal: AbortSignal,
): Promise<void> {
  await putSign(archive, { epoch: epoch.document.epoch, atMs: clock.wallMs(), hasEnded }, signal);
}

/** Like {@link claimEpoch}, but leaves no sign of life, so that no standby waits for this follower. */
export async function fenceLog(
  { writer, clock }: FollowerContext,
  whole: Archive,
  { epoch, header }: NewestEpoch,
  signal: AbortSignal,
): Promise<Claim> {
  const archive = ownEpochsOf(whole, epoch.document.epoch);
  const generation = (header?.generation ?? 0) + 1;

  const options = { ...ARCHIVER_LIMITS, archive, epoch, generation, writer, clock };
  const logEnd = await addEmptySegments(options, FENCE_SEGMENTS, signal);
  return { archive, epoch, generation, logEnd };
}

/** Returns the log's last revision. */
async function addEmptySegments(
  options: LogWriterOptions,
  count: number,
  signal: AbortSignal,
): Promise<bigint> {
  for (let added = 1; ; added += 1) {
    const log = await LogWriter.open(options, signal);
    await log.close();
    if (added === count) return log.position.lastRevision;
  }
}

/** The spool and the copy may reach further than the archive, and the cluster must continue all three. */
export async function readClaimedEnd(
  context: FollowerContext,
  claim: Claim,
  signal: AbortSignal,
): Promise<HistoryEnd> {
  const { access, clock, log } = context;
  const { archive, epoch } = claim;
  const archived = await readHistoryEnd(archive, epoch.document.epoch, signal);
  if (archived.damage !== undefined)
    log.warn('the end of the archive is damaged', { problem: archived.damage });

  const ends = [archived];

  const { stretches } = await lookAtSpool(access, clock, signal);
  const withSpool = await withWaiting({ archive, epoch, clock }, stretches, signal);
  if (withSpool !== archive) ends.push(await readHistoryEnd(withSpool, epoch.document.epoch, signal));

  const copied = await readCopiedEnd(context, epoch, signal);
  if (copied !== null) ends.push(copied);

  return {
    ...archived,
    revision: ends.map(({ revision }) => revision).reduce(laterOf, claim.logEnd),
    events: ends.flatMap(({ events }) => events),
  };
}

async function readCopiedEnd(
  context: FollowerContext,
  epoch: Epoch,
  signal: AbortSignal,
): Promise<HistoryEnd | null> {
  const [, place] = createPlaces(context, epoch.document);

  try {
    return await withDeadline(context.clock, COPY_MS_MAX, signal, async (within) => {
      const copy = await place?.open(within);
      return copy ? await readHistoryEnd(copy, epoch.document.epoch, within) : null;
    });
  } catch (error) {
    // The archive must not wait for its copy.
    context.log.debug('cannot read the end of the copy', { problem: describeError(error) });
    return null;
  }
}

/** Stores and pins all that is known of the epoch. That comes before the next epoch, so that a crash repeats it. */
export async function endEpoch(
  context: FollowerContext,
  { archive, epoch }: Claim,
  signal: AbortSignal,
): Promise<void> {
  const number = epoch.document.epoch;

  await settleSpool({ ...context, archive, epoch: number + 1 }, null, signal);
  await keepEndMark(archive, epoch, signal);
  await pinEpochEnd({ ...context, archive, withScratch: context.access.withScratch }, number, signal);
}

/** A follower's epoch has no parent, because nothing says from which revision etcd was restored. */
export async function beginNextEpoch(
  context: FollowerContext,
  archive: Archive,
  next: { readonly epoch: number; readonly clusterId: string; readonly atMs: number },
  signal: AbortSignal,
): Promise<Claim> {
  const epoch = await beginEpoch(archive, { ...next, parent: null }, signal);
  return await claimEpoch(context, archive, { epoch, header: null }, signal);
}

/** @param options.mayMove whether it may leave its usual key, so that release 0.10 cannot read it */
export async function storePosition(
  { cluster, clock }: FollowerContext,
  claim: Claim,
  signal: AbortSignal,
  { mayMove = false } = {},
): Promise<void> {
  const { archive, epoch, generation } = claim;
  const position = cluster.end?.position;
  if (!position) return;

  const movesAtMs = mayMove ? clock.wallMs() : undefined;
  await putRaftPosition(
    archive,
    { epoch: epoch.document.epoch, generation, position },
    { movesAtMs, signal },
  );
}
