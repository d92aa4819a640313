import { ArchiveError } from '../../backup/errors.ts';
import {
  type Archive,
  beginEpoch,
  createArchive,
  type Epoch,
  listEpochs,
  loadEpoch,
  openArchive,
} from '../../backup/log/archive.ts';
import { findLogEnd } from '../../backup/log/log-end.ts';
import { type ArchiveStore, ArchiveStoreError } from '../../backup/store/store-port.ts';
import { backoffMs } from '../../base/backoff.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Ids, Logger } from '../../base/ports.ts';
import type { ArchiveRecord, ClusterRecord } from '../../protocol/record/cluster-record.ts';
import { SchedulerError } from '../scheduler-error.ts';
import type { ArchiveAccess } from './archive-access.ts';
import type { ArchiveClaim } from './archive-claim.ts';

/*
 * The archive of a cluster has an ID, which is in the record before it is in the store. So if the store has no archive
 * or another one, somebody has removed or replaced it. That is an error: a new archive would hide the loss.
 */

export interface OpeningInput {
  readonly store: ArchiveStore;
  /** As in the options. */
  readonly place: string;
  /** As {@link ArchiveAccess.givenUp}. */
  readonly givenUp: string | null;
  /** The stored one. Its epoch has formed. */
  readonly record: ClusterRecord;
  /** Nothing was archived in this term yet: so another scheduler has written the end of the log. */
  readonly isFirst: boolean;
  /** Resolves with the stored record once it has the claim. Rejects when `signal` aborts. */
  readonly claim: (claim: ArchiveClaim, signal: AbortSignal) => Promise<ClusterRecord>;
  readonly clock: Clock;
  readonly ids: Ids;
}

export interface OpenedArchive {
  readonly archive: Archive;
  readonly epoch: Epoch;
  /** The stored one. */
  readonly record: ClusterRecord;
}

/**
 * Opens the archive of the cluster, or creates it, and begins its epoch. Rejects with an `ArchiveError` if the archive
 * is missing or not ours, and with an `ArchiveStoreError`.
 */
export async function openOwnArchive(input: OpeningInput, signal: AbortSignal): Promise<OpenedArchive> {
  const { clock, givenUp } = input;
  const named = input.record.archive;
  const known = named?.id === givenUp ? null : named;
  const archive =
    known?.made === true
      ? await openKnown(input, known, signal)
      : await openNew(input, known?.id ?? null, signal);
  const claimed = { id: archive.id, place: input.place, made: true };
  const isOthers = known === null || input.isFirst;
  const record = await input.claim(
    { archive: claimed, writtenBy: isOthers ? await writtenBy(archive, input.record, signal) : 0 },
    signal,
  );
  const birth = { ...epochOf(record), parent: null, atMs: clock.wallMs() };
  return { archive, epoch: await beginEpoch(archive, birth, signal), record };
}

async function openKnown(input: OpeningInput, known: ArchiveRecord, signal: AbortSignal): Promise<Archive> {
  const { store, place, record } = input;
  try {
    return await openArchive(store, { archiveId: known.id, owner: record.cluster }, signal);
  } catch (error) {
    if (!(error instanceof ArchiveError) || !NOT_THERE.has(error.code)) throw error;
    const isMoved = error.code === 'missing' && place !== known.place;
    const { code, message, hint } = isMoved ? movedError(place, known) : error;
    const wayOut = `If it is lost for good, begin another with --archive-given-up ${known.id}.`;
    throw new ArchiveError(code, message, { hint: `${hint} ${wayOut}` });
  }
}
const NOT_THERE: ReadonlySet<ArchiveError['code']> = new Set(['missing', 'other-archive']);

function movedError(place: string, known: ArchiveRecord): ArchiveError {
  return new ArchiveError('missing', `${place} holds no archive; that of this cluster is in ${known.place}`, {
    hint: `Give --archive ${known.place} again, or move all that is in it to ${place}: its id is ${known.id}.`,
  });
}

/** @param intended the ID of an archive that was about to be created; `null`: the record has none. */
async function openNew(input: OpeningInput, intended: string | null, signal: AbortSignal): Promise<Archive> {
  const { store, place, record, clock, ids } = input;
  const owner = record.cluster;
  const found = await archiveIn(store, signal);
  if (found !== null) {
    const archive = await openArchive(store, { archiveId: intended, owner }, signal);
    await assertOwnEpoch(archive, record, signal);
    return archive;
  }
  const archiveId = intended ?? ids.uuid();
  await input.claim({ archive: { id: archiveId, place, made: false }, writtenBy: 0 }, signal);
  return await createArchive(store, { archiveId, owner, atMs: clock.wallMs() }, signal);
}

/** The archive in the store, of whichever cluster; `null`: none. */
async function archiveIn(store: ArchiveStore, signal: AbortSignal): Promise<Archive | null> {
  try {
    return await openArchive(store, { archiveId: null, owner: null }, signal);
  } catch (error) {
    if (error instanceof ArchiveError && error.code === 'missing') return null;
    throw error;
  }
}

/** The owner is known from labels in Mesos. Only the cluster ID shows whether the data is that of this cluster. */
async function assertOwnEpoch(archive: Archive, record: ClusterRecord, signal: AbortSignal): Promise<void> {
  const { epoch: number, clusterId } = epochOf(record);
  const epoch = await loadEpoch(archive, number, signal);
  if (epoch === null || epoch.document.clusterId === clusterId) return;
  throw new ArchiveError(
    'other-owner',
    `epoch ${number} in ${archive.store.place} is of cluster ${epoch.document.clusterId}, the one that runs is ${clusterId}`,
    { hint: 'Give the cluster that runs an archive of its own.' },
  );
}

/** The generation that has written the end of the epoch's log; 0: none. */
async function writtenBy(archive: Archive, record: ClusterRecord, signal: AbortSignal): Promise<number> {
  const epoch = await loadEpoch(archive, record.epoch.number, signal);
  if (epoch === null) return 0;
  return (await findLogEnd(archive, epoch, signal)).header?.generation ?? 0;
}

function epochOf({ epoch }: ClusterRecord): { readonly epoch: number; readonly clusterId: string } {
  if (epoch.clusterId === null) throw new Error(`epoch ${epoch.number} has no cluster id: it is not formed`);
  return { epoch: epoch.number, clusterId: epoch.clusterId };
}

/** Between two tries while the store is away: doubles up to the longest. */
const RETRY_FIRST_MS = 1_000;
const RETRY_MAX_MS = 30_000;

/**
 * An archive proves that this is not a first start: its cluster has existed, and a new one would be empty. Waits until
 * the store can be read. Rejects with a {@link SchedulerError} `not-a-first-start`, and when `signal` aborts.
 */
export async function assertNothingArchived(
  of: {
    readonly access: ArchiveAccess;
    readonly clock: Clock;
    readonly log: Logger;
    /** Why the store cannot be read; `null`: it can be read again. */
    readonly onProblem: (problem: string | null) => void;
  },
  signal: AbortSignal,
): Promise<void> {
  const { access, clock, log, onProblem } = of;
  for (let tries = 1; ; tries += 1) {
    signal.throwIfAborted();
    try {
      const archive = await archiveIn(await access.open(signal), signal);
      onProblem(null);
      if (archive === null) return;
      throw notFirst(
        access,
        `archive ${archive.id} of cluster ${archive.owner}: ${await contentOf(archive, signal)}`,
      );
    } catch (error) {
      if (error instanceof ArchiveError) throw notFirst(access, `an archive: ${describeError(error)}`);
      if (!(error instanceof ArchiveStoreError)) throw error;
      signal.throwIfAborted();
      onProblem(`whether this is a first start is not known: ${describeError(error)}`);
      log.warn('the archive cannot be looked at; no cluster is begun before that', {
        error: describeError(error),
      });
    }
    await clock.sleep(backoffMs(tries, RETRY_FIRST_MS, RETRY_MAX_MS), signal);
  }
}

async function contentOf(archive: Archive, signal: AbortSignal): Promise<string> {
  const newest = (await listEpochs(archive, signal)).at(-1);
  if (newest === undefined) return 'nothing was archived in it';
  const { position } = await findLogEnd(archive, newest, signal);
  return `it goes up to revision ${position.lastRevision} of epoch ${newest.document.epoch}`;
}

function notFirst(access: ArchiveAccess, found: string): SchedulerError {
  return new SchedulerError('not-a-first-start', `no record is stored, but ${access.place} holds ${found}`, {
    hint:
      'Start with the state of that cluster. Or restore its data with etcd-mesos restore; a new cluster, also with ' +
      '--bootstrap=new, needs an --archive of its own.',
  });
}
