import { ARCHIVER_LIMITS, type Archiver, startArchiver } from '../../backup/archiver/archiver.ts';
import type { ArchiveSource } from '../../backup/archiver/follower.ts';
import { afterSilence } from '../../backup/archiver/store-retry.ts';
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
import type { ArchiveSight } from '../../reconcile/observation.ts';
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
 * The archiver of the scheduler that leads. It starts when the cluster has formed, is started again whatever ended it,
 * and stops when the scheduler leads no more. The cluster goes on whether it is archived or not.
 */
export interface Archiving {
  /** Archives until `signal` aborts. Never rejects. */
  run(signal: AbortSignal): Promise<void>;
  /** The record as it has to be stored before archiving can go on. */
  claimed(record: ClusterRecord): ClusterRecord;
  /** Called after every pass. */
  passed(pass: ArchivePass): void;
  /** Before there is a cluster: see {@link assertNothingArchived}. */
  assertNothingThere(signal: AbortSignal): Promise<void>;
  /**
   * Takes a full backup and reads all of it back. Rejects when that one try fails, and with an `ArchiveError` `missing`
   * when nothing can be archived now.
   */
  fullNow(reason: string): Promise<Full>;
  /** `null` where no archive is configured. */
  sight(): ArchiveSight | null;
  /** `null` where no archive is configured. */
  view(): PublishedArchive | null;
}
export interface ConfiguredArchiving extends Archiving {
  sight(): ArchiveSight;
  view(): PublishedArchive;
}

export interface ArchivingOptions {
  readonly access: ArchiveAccess;
  readonly clock: Clock;
  readonly ids: Ids;
  readonly log: Logger;
  /** Something is to be stored or decided. */
  readonly onChange: () => void;
  readonly report: (text: string, reason: string) => void;
}

/** Of a scheduler without an archive. */
export const NO_ARCHIVING: Archiving = {
  run: () => Promise.resolve(),
  claimed: (record) => record,
  passed: () => undefined,
  assertNothingThere: () => Promise.resolve(),
  fullNow: () => Promise.reject(new ArchiveError('missing', 'no archive is configured')),
  sight: () => null,
  view: () => null,
};

/** Between two tries to archive: doubles up to the longest. */
const PAUSE_FIRST_MS = 1_000;
const PAUSE_MAX_MS = 60_000;
/** After an archiver that ran for so long, the next one starts after the shortest pause. */
const STEADY_MS = 5 * 60_000;
/** How long an archiver that was stopped may write what it has, before it is not waited for any more. */
const SETTLE_MS = 10_000;

export function createArchiving(options: ArchivingOptions): ConfiguredArchiving {
  const { access, clock, ids, log, onChange, report } = options;
  const claims = new ClaimStore(onChange);
  const status = new ArchivingStatus(clock);
  let refusal: string | null = null;
  /** The same for all archivers of this term: each may continue the log segment of the one before it. */
  const writer = ids.uuid();

  /** From opening the store to the end of the archiver. */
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
    const text = `generation ${opened.record.generation} archives to ${place}`;
    report(text, `archive ${opened.archive.id} is this cluster's`);
    try {
      await endOf(archiver, clock, signal);
    } finally {
      status.ended(archiver);
    }
  };

  /** Notes why a try has ended. `false`: another try in this term would end the same way. */
  const mayTryAgain = (error: unknown): boolean => {
    const problem = describeError(error);
    if (!(error instanceof ArchiveError)) {
      status.state = { kind: error instanceof ArchiveStoreError ? 'away' : 'starting', problem };
      log.error('nothing is archived; it is tried again', { error });
      return true;
    }
    const said = error.hint === undefined ? problem : `${problem}. ${error.hint}`;
    status.state = { kind: 'refused', problem: said };
    log.error('nothing is archived', { error });
    if (refusal !== problem) report('nothing is archived', problem);
    refusal = problem;
    return error.code !== 'fenced';
  };

  const take = async (reason: string): Promise<Full> => {
    const { state } = status;
    if (state.kind === 'archiving') return await state.archiver.fullNow(reason, { verify: true });
    throw new ArchiveError('missing', `nothing can be archived now: ${state.problem ?? NOT_FORMED}`);
  };
  const fulls = createVerifiedFulls({ take, clock, log, onChange });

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
        await clock.sleep(backoffMs(failures, PAUSE_FIRST_MS, PAUSE_MAX_MS), signal);
      }
    },
    claimed: (record) => claims.claimed(record),
    passed: (pass) => {
      claims.passed(pass);
      // A pass that began before the newest full backup was finished still wants one.
      const isPresent = pass.seen.archive?.verifiedFullAtMs === fulls.newestAtMs;
      const { fullWanted } = pass.decision;
      if (fullWanted !== null && isPresent) fulls.want(fullWanted);
    },
    assertNothingThere: async (signal) => {
      const onProblem = (problem: string | null): void => {
        status.state = { kind: problem === null ? 'waiting' : 'away', problem };
      };
      await assertNothingArchived({ access, clock, log, onProblem }, signal);
    },
    fullNow: fulls.now,
    sight: () => ({
      archivedRevision: String(status.numbers()?.archivedRevision ?? 0n),
      verifiedFullAtMs: fulls.newestNoLaterThanNow(),
    }),
    view: () => status.published(access.place),
  };
}

const NOT_FORMED = 'the cluster has not formed yet';

function isFormed({ epoch }: ClusterRecord): boolean {
  return epoch.phase === 'formed' && epoch.clusterId !== null;
}

/** A store can hang for minutes, a mount for ever: `onSilence` reports it as one that is away. */
async function openStore(
  access: ArchiveAccess,
  clock: Clock,
  onSilence: (problem: string) => void,
  signal: AbortSignal,
): Promise<ArchiveStore> {
  const { silenceMsMax } = { ...ARCHIVER_LIMITS, ...access.limits };
  const opened = new AbortController();
  void afterSilence(clock, silenceMsMax, AbortSignal.any([signal, opened.signal]), onSilence);
  try {
    return await access.open(signal);
  } finally {
    opened.abort();
  }
}

function startOwnArchiver(
  { archive, epoch, record }: OpenedArchive,
  by: Pick<ArchivingOptions, 'access' | 'clock' | 'ids' | 'log'> & {
    readonly writer: string;
    readonly members: () => readonly ArchiveSource[];
  },
  signal: AbortSignal,
): Archiver {
  const { access, clock, ids, log, writer, members } = by;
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

/** After `signal` has aborted, a store that hangs is waited for only for {@link SETTLE_MS}. */
async function endOf(archiver: Archiver, clock: Clock, signal: AbortSignal): Promise<void> {
  try {
    await orAborted(signal, archiver.ended);
  } catch (error) {
    if (!signal.aborted) throw error;
    await withDeadline(clock, SETTLE_MS, new AbortController().signal, async () => await archiver.ended);
  }
}

/**
 * The members that the archiver can follow. If no member reports its state, those that hide it: the archiver learns from
 * them why.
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
