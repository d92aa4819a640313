import { ARCHIVER_LIMITS, type Archiver, startArchiver } from '../../backup/archiver/archiver.ts';
import type { ArchiveSource } from '../../backup/archiver/revision-watcher.ts';
import { reportIfUnresponsive } from '../../backup/archiver/store-retry.ts';
import { ArchiveError } from '../../backup/errors.ts';
import type { Full } from '../../backup/log/full.ts';
import { type ArchiveStore, ArchiveStoreError } from '../../backup/store/store-port.ts';
import { backoffMs } from '../../base/backoff.ts';
import { orAborted, withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Ids, Logger } from '../../base/ports.ts';
import type { PublishedArchive } from '../../protocol/api/archive-view.ts';
import { clientUrlOf } from '../../protocol/launch.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import { hidesStatus } from '../../reconcile/members/etcd-authentication.ts';
import type { ObservedArchive } from '../../reconcile/observation.ts';
import { votersToRead } from '../members/voters-to-read.ts';
import type { ArchiveAccess } from './archive-access.ts';
import { type ArchivePass, ClaimStore } from './archive-claim.ts';
import {
  assertNothingArchived,
  type OpenedArchive,
  type OpeningInput,
  openOwnArchive,
} from './archive-opening.ts';
import { ArchivingStatus } from './archiving-status.ts';
import { createVerifiedFulls } from './verified-fulls.ts';

/**
 * Runs the archiver while this scheduler is active. The archiver starts once the cluster has formed and is restarted
 * after a failure. The cluster keeps running even if archiving fails.
 */
export interface Archiving {
  /** Archives until `signal` aborts. Never rejects. */
  run(signal: AbortSignal): Promise<void>;
  /** Returns `record` with the archiver's pending changes. The archiver waits until this record has been stored. */
  claimed(record: ClusterRecord): ClusterRecord;
  /** Called after every pass. */
  passed(pass: ArchivePass): void;
  /** Called before a new cluster is created. See {@link assertNothingArchived}. */
  assertNoArchive(signal: AbortSignal): Promise<void>;
  /**
   * Takes a full backup and verifies it by reading it back. Does not retry on failure. Rejects with an `ArchiveError`
   * (`missing`) if the archiver is not running.
   */
  fullNow(reason: string): Promise<Full>;
  /** Returns `null` if no archive is configured. */
  observe(): ObservedArchive | null;
  /** Returns `null` if no archive is configured. */
  view(): PublishedArchive | null;
}
export interface ConfiguredArchiving extends Archiving {
  observe(): ObservedArchive;
  view(): PublishedArchive;
}

export interface ArchivingOptions {
  readonly access: ArchiveAccess;
  readonly clock: Clock;
  readonly ids: Ids;
  readonly log: Logger;
  /** Requests a new scheduler pass. */
  readonly onChange: () => void;
  readonly report: (text: string, reason: string) => void;
}

/** Used when no archive is configured. */
export const NO_ARCHIVING: Archiving = {
  run: () => Promise.resolve(),
  claimed: (record) => record,
  passed: () => undefined,
  assertNoArchive: () => Promise.resolve(),
  fullNow: () => Promise.reject(new ArchiveError('missing', 'no archive is configured')),
  observe: () => null,
  view: () => null,
};

const RETRY_FIRST_MS = 1_000;
const RETRY_MAX_MS = 60_000;
/** How long the archiver must run without failing before its restart backoff is reset. */
const STEADY_MS = 5 * 60_000;
/** How long to wait for a stopping archiver to flush its buffered data. */
const SETTLE_MS = 10_000;

export function createArchiving(options: ArchivingOptions): ConfiguredArchiving {
  const { access, clock, ids, log, onChange, report } = options;
  const claims = new ClaimStore(onChange);
  const status = new ArchivingStatus(clock);
  let refusal: string | null = null;
  /** The writer ID is kept across archiver restarts, so that a new archiver can continue the last log segment. */
  const writer = ids.uuid();

  /** Opens the store and runs one archiver until it stops. */
  const archive = async (signal: AbortSignal): Promise<void> => {
    if (status.state.kind === 'waiting') status.state = { kind: 'waiting', problem: null };
    const formed = await claims.firstPass(({ record }) => (isFormed(record) ? record : null), signal);
    if (status.state.kind === 'waiting') status.state = { kind: 'starting', problem: null };
    const onSilence = (problem: string): void => {
      status.state = { kind: 'away', problem };
    };
    const store = await openStore(access, clock, onSilence, signal);
    const { place, givenUp } = access;
    const isFirst = !status.isResumed;
    const claim: OpeningInput['claim'] = async (next, within) => await claims.store(next, within);
    const opened = await openOwnArchive(
      { store, place, givenUp, record: formed, isFirst, claim, clock, ids },
      signal,
    );
    const members = (): readonly ArchiveSource[] => (claims.newest === null ? [] : sourcesOf(claims.newest));
    const archiver = startOwnArchiver(opened, { ...options, writer, members }, signal);
    status.archiveId = opened.archive.id;
    status.state = { kind: 'archiving', archiver };
    refusal = null;
    const text = `scheduler generation ${opened.record.generation} is archiving to ${place}`;
    report(text, `archive ${opened.archive.id} belongs to this cluster`);
    try {
      await endOf(archiver, clock, signal);
    } finally {
      status.ended(archiver);
    }
  };

  /** Records why the archiver failed. Returns `false` if another scheduler has taken over the archive. */
  const mayTryAgain = (error: unknown): boolean => {
    const problem = describeError(error);
    if (!(error instanceof ArchiveError)) {
      status.state = { kind: error instanceof ArchiveStoreError ? 'away' : 'starting', problem };
      log.error('archiving failed; retrying', { error });
      return true;
    }
    const withHint = error.hint === undefined ? problem : `${problem}. ${error.hint}`;
    status.state = { kind: 'refused', problem: withHint };
    log.error('archiving has stopped', { error });
    if (refusal !== problem) report('archiving has stopped', problem);
    refusal = problem;
    return error.code !== 'fenced';
  };

  const take = async (reason: string): Promise<Full> => {
    const { state } = status;
    if (state.kind === 'archiving') return await state.archiver.fullNow(reason, { verify: true });
    throw new ArchiveError('missing', `nothing can be archived now: ${state.problem ?? NOT_FORMED}`);
  };
  const currentRollout = (): string | null => claims.newest?.record.rollout?.id ?? null;
  const fulls = createVerifiedFulls({ take, currentRollout, clock, log, onChange });

  return {
    run: async (signal) => {
      let failures = 0;
      while (!signal.aborted) {
        const startMs = clock.monotonicMs();
        try {
          await archive(signal);
        } catch (error) {
          if (signal.aborted || !mayTryAgain(error)) return;
        }
        failures = clock.monotonicMs() - startMs >= STEADY_MS ? 1 : failures + 1;
        await clock.sleep(backoffMs(failures, RETRY_FIRST_MS, RETRY_MAX_MS), signal);
      }
    },
    claimed: (record) => claims.claimed(record),
    passed: (pass) => {
      claims.passed(pass);
      // Ignore the pass's request for a full backup if another full backup finished while the pass was running.
      const isCurrent = pass.seen.archive?.verifiedFull === fulls.newest;
      const { fullWanted } = pass.decision;
      if (fullWanted !== null && isCurrent) fulls.want(fullWanted);
    },
    assertNoArchive: async (signal) => {
      const onProblem = (problem: string | null): void => {
        status.state = { kind: problem === null ? 'waiting' : 'away', problem };
      };
      await assertNothingArchived({ access, clock, log, onProblem }, signal);
    },
    fullNow: fulls.now,
    observe: () => ({
      archivedRevision: String(status.numbers()?.archivedRevision ?? 0n),
      verifiedFull: fulls.newest,
    }),
    view: () => status.published(access.place),
  };
}

const NOT_FORMED = 'the cluster has not formed yet';

function isFormed({ epoch }: ClusterRecord): boolean {
  return epoch.phase === 'formed' && epoch.clusterId !== null;
}

/** Opens the store. Calls `onSilence` if opening is slow, for example because a network mount is hanging. */
async function openStore(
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

function startOwnArchiver(
  { archive, epoch, record }: OpenedArchive,
  options: Pick<ArchivingOptions, 'access' | 'clock' | 'ids' | 'log'> & {
    readonly writer: string;
    readonly members: () => readonly ArchiveSource[];
  },
  signal: AbortSignal,
): Archiver {
  const { access, clock, ids, log, writer, members } = options;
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
      retain: retain === null ? null : async (within) => await retain(archive, within),
      verification:
        verification === null
          ? null
          : {
              schedule: verification.schedule,
              run: async (within) => await verification.run(archive, within),
            },
      limits: access.limits,
    },
    signal,
  );
}

/** Waits for the archiver to stop. Once `signal` aborts, the wait is limited to {@link SETTLE_MS}. */
async function endOf(archiver: Archiver, clock: Clock, signal: AbortSignal): Promise<void> {
  try {
    await orAborted(signal, archiver.ended);
  } catch (error) {
    if (!signal.aborted) throw error;
    await withDeadline(clock, SETTLE_MS, new AbortController().signal, async () => await archiver.ended);
  }
}

/**
 * Returns the voters that the archiver can read from. If there are none, falls back to members that reject anonymous
 * requests. Reading from these members fails, but the error tells the operator that credentials are missing.
 */
export function sourcesOf({
  record,
  decision: { members },
}: Pick<ArchivePass, 'record' | 'decision'>): readonly ArchiveSource[] {
  const voters = votersToRead(members);
  const hiding = members.filter(({ status }) => status !== null && hidesStatus(status));
  return (voters.length > 0 ? voters : hiding).flatMap((member) =>
    record.seats.filter(({ id }) => id === member.seat).map((seat) => ({ url: clientUrlOf(seat) })),
  );
}
