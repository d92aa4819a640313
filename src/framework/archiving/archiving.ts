import type { HeadStart } from '../../backup/archiver/head-start.ts';
import type { ArchiveSource } from '../../backup/archiver/revision-watcher.ts';
import { ArchiveError } from '../../backup/errors.ts';
import type { Archive } from '../../backup/log/archive.ts';
import type { Full } from '../../backup/log/full.ts';
import { ArchiveStoreError } from '../../backup/store/store-port.ts';
import { backoffMs } from '../../base/backoff.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Ids, Logger } from '../../base/ports.ts';
import type { PublishedArchive } from '../../protocol/api/archive-view.ts';
import { highestUint64 } from '../../protocol/identifiers.ts';
import { securestClientUrlOf } from '../../protocol/launch.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import { timesOf } from '../../reconcile/clocks.ts';
import { hidesStatus } from '../../reconcile/members/etcd-authentication.ts';
import type { ObservedArchive } from '../../reconcile/observation.ts';
import { votersToRead } from '../members/voters-to-read.ts';
import type { ArchiveAccess } from './archive-access.ts';
import { type ArchivePass, ClaimStore } from './archive-claim.ts';
import { ArchiveCopy, type ArchiveCopyOptions } from './archive-copy.ts';
import {
  assertNothingArchived,
  findOwnArchive,
  notFirst,
  type OpeningInput,
  openOwnArchive,
  openToRead,
} from './archive-opening.ts';
import { type ArchiveWatch, watchArchive } from './archive-window.ts';
import { ArchivingStatus } from './archiving-status.ts';
import { cancelledRestores } from './final-full.ts';
import { endOf, keepFormatKnown, openStore, startOwnArchiver, startOwnHeadStart } from './own-archiver.ts';
import { type CopyReading, createCopyReading, glanceAtCopy } from './stand-in.ts';
import { createVerifiedFulls, type VerifiedFulls } from './verified-fulls.ts';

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
   * Takes a full backup and verifies it with a test restore. Does not retry on failure. Rejects with an `ArchiveError`
   * (`missing`) if the archiver is not running.
   */
  fullNow(reason: string): Promise<Full>;
  /**
   * Opens the archive with a timeout on reads. Resolves with `null` if the archive is not configured or has not been
   * created yet.
   */
  open(signal: AbortSignal): Promise<Archive | null>;
  /** Present if the archive has a copy. */
  readonly copy?: CopyReading | undefined;
  /** Waits until all buffered and spooled revisions are stored. Rejects if the archiver makes no progress. */
  flush(signal: AbortSignal): Promise<void>;
  /** Describes the current epoch. Returns `null` if no archive is configured. */
  observe(): ObservedArchive | null;
  /** Returns `null` if no archive is configured. */
  view(): PublishedArchive | null;
  readonly window: ArchiveWatch['window'];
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
  readonly opensKeys?: ArchiveCopyOptions['opensKeys'];
}

export const NO_ARCHIVING: Archiving = {
  run: () => Promise.resolve(),
  claimed: (record) => record,
  passed: () => undefined,
  assertNoArchive: () => Promise.resolve(),
  fullNow: () => Promise.reject(new ArchiveError('missing', 'no archive is configured')),
  open: () => Promise.resolve(null),
  flush: () => Promise.resolve(),
  observe: () => null,
  view: () => null,
  window: () => Promise.resolve(null),
};

const RETRY_FIRST_MS = 1_000;
const RETRY_MAX_MS = 60_000;
/** How long the archiver must run without failing before its restart backoff is reset. */
const STEADY_MS = 5 * 60_000;
const FLUSH_CHECK_MS = 20;
const FLUSH_STALL_MS = 15_000;

export function createArchiving(options: ArchivingOptions): ConfiguredArchiving {
  return new ClusterArchiving(options);
}

/** The state that is reset for each new epoch. */
interface EpochState {
  readonly status: ArchivingStatus;
  readonly fulls: VerifiedFulls;
}

class ClusterArchiving implements ConfiguredArchiving {
  readonly #options: ArchivingOptions;
  readonly #claims: ClaimStore;
  /** The writer ID is kept across archiver restarts, so that a new archiver can continue the last log segment. */
  readonly #writer: string;
  readonly #watch: ArchiveWatch;
  readonly #copier: ArchiveCopy | undefined;
  readonly copy: CopyReading | undefined;
  #epoch: EpochState;
  #headStart: HeadStart | undefined;
  readonly #ended = new AbortController();
  #refusal: string | null = null;
  /** Aborting this controller stops the archiver and starts a new one without delay. */
  #restart = new AbortController();
  /** Set while waiting to restart a failed archiver. */
  #isBackingOff = false;

  constructor(options: ArchivingOptions) {
    this.#options = options;
    this.#claims = new ClaimStore(options.onChange);
    this.#writer = options.ids.uuid();
    this.#epoch = this.#newEpochState();
    this.#watch = watchArchive(this, options.clock, this.#ended.signal);
    const { copy: access } = options.access;
    if (access === undefined) return;
    const first = (): PublishedArchive => this.#epoch.status.published(options.access);
    const fullNow = async (reason: string): Promise<Full> => await this.fullNow(reason);
    const copier = new ArchiveCopy({ ...options, access, first, fullNow, confirmedMs: this.#confirmedMs });
    this.#copier = copier;
    this.copy = createCopyReading({
      ...options,
      claims: this.#claims,
      openFirst: async (signal) => await this.open(signal),
      copiedRevision: () => BigInt(copier.view().copiedRevision),
    });
  }

  readonly window: ArchiveWatch['window'] = async () => await this.#watch.window();

  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    signal.addEventListener('abort', () => this.#ended.abort(), { once: true });
    void this.#copier?.run(signal);
    for (let failures = 0; !signal.aborted; ) {
      this.#restart = new AbortController();
      const within = AbortSignal.any([signal, this.#restart.signal]);
      const startMs = clock.monotonicMs();
      try {
        await this.#archive(this.#epoch, within);
      } catch (error) {
        if (!within.aborted && !this.#mayTryAgain(error)) return;
      }
      failures = clock.monotonicMs() - startMs >= STEADY_MS ? 1 : failures + 1;
      this.#isBackingOff = true;
      await clock.sleep(backoffMs(failures, RETRY_FIRST_MS, RETRY_MAX_MS), within);
      this.#isBackingOff = false;
      if (within.aborted) failures = 0;
    }
  }

  claimed(record: ClusterRecord): ClusterRecord {
    return this.#claims.claimed(record);
  }

  passed(pass: ArchivePass): void {
    const { record, seen, decision } = pass;
    const before = this.#claims.newest?.record ?? record;
    const isNewEpoch = record.epoch.number !== before.epoch.number;
    if (isNewEpoch) this.#epoch = this.#newEpochState();
    // Also restart the archiver after a cancelled restore. The restore's final backup must be deleted, and this happens
    // when the archive is reopened.
    if (isNewEpoch || cancelledRestores(record).at(-1) !== cancelledRestores(before).at(-1))
      this.#restartNow();
    this.#claims.passed(pass);
    if (record.epoch.token !== before.epoch.token) {
      this.#headStart?.take();
      const options = { ...this.#options, members: this.#sources };
      this.#headStart = startOwnHeadStart(record, options, this.#ended.signal);
    }
    const { fulls, status } = this.#epoch;
    status.noteClusterRevision(clusterRevisionOf(pass));
    this.#watch.tick();
    this.#copier?.passed(record, clusterRevisionOf(pass));
    // Ignore the pass's request for a full backup if another full backup finished while the pass was running.
    if (decision.fullWanted === null || seen.archive?.verifiedFull !== fulls.newest) return;
    // Do not request the first full backup of a restored epoch. The archiver takes and verifies it automatically.
    if (!this.#awaitsFirstFull) fulls.want(decision.fullWanted);
  }

  async assertNoArchive(signal: AbortSignal): Promise<void> {
    const onProblem = (problem: string | null): void => {
      this.#epoch.status.state = { kind: problem === null ? 'waiting' : 'away', problem };
    };
    await assertNothingArchived({ ...this.#options, onProblem }, signal);
    const copy = await glanceAtCopy({ ...this.#options, record: null }, signal);
    if (copy !== null) throw notFirst(copy.store, `archive ${copy.id} of cluster ${copy.owner}`);
  }

  async fullNow(reason: string): Promise<Full> {
    return await this.#epoch.fulls.now(reason);
  }

  async open(signal: AbortSignal): Promise<Archive | null> {
    const { access, clock } = this.#options;
    const record = await this.#claims.firstPass((pass) => pass.record, signal);
    const store = await openToRead(access, clock, signal);
    return await findOwnArchive({ store, givenUp: access.givenUp, record }, signal);
  }

  async flush(signal: AbortSignal): Promise<void> {
    const { access, clock } = this.#options;
    if (!isFormed(await this.#claims.firstPass((pass) => pass.record, signal))) return;
    if (this.#isBackingOff) this.#restartNow();
    let progress = { revision: '', atMs: 0 };
    // Wait only for the revisions received so far, because a running cluster keeps producing new ones.
    for (let last: bigint | null = null; ; ) {
      signal.throwIfAborted();
      const { state } = this.#epoch.status;
      // Return instead of rejecting. In this state nothing can be stored, but the archive may still be readable.
      if (state.kind === 'refused') return;
      const received = state.kind === 'archiving' ? state.archiver.flush() : null;
      last ??= received;
      const { archivedRevision: revision, problem } = this.view();
      if (last !== null && BigInt(revision) >= last) return;
      if (revision !== progress.revision) progress = { revision, atMs: clock.monotonicMs() };
      if ((this.#isBackingOff && problem !== null) || clock.monotonicMs() - progress.atMs >= FLUSH_STALL_MS) {
        throw new ArchiveStoreError(
          'unavailable',
          `cannot write to ${access.place}: ${problem ?? 'no response'}`,
        );
      }
      await clock.sleep(FLUSH_CHECK_MS, signal);
    }
  }

  observe(): ObservedArchive {
    const { status, fulls } = this.#epoch;
    // Report revision 0 until a restored epoch has a full backup. The epoch's log starts at the recovered revision, but
    // that revision may have come from a member's disk and be missing from the archive.
    const archived = this.#awaitsFirstFull ? null : status.numbers()?.archivedRevision;
    return { archivedRevision: String(archived ?? 0n), verifiedFull: fulls.newest, ...status.backlog() };
  }

  view(): PublishedArchive {
    const view = this.#epoch.status.published(this.#options.access);
    const standsIn = this.copy?.chosen()?.why ?? undefined;
    return {
      ...view,
      ...(this.#copier && { copy: { ...this.#copier.view(), ...(standsIn && { standsIn }) } }),
      lastSurvey: this.#watch.published(view, this.#claims.newest?.record.epoch.number ?? 0),
    };
  }

  readonly #confirmedMs = async (signal: AbortSignal): Promise<number> =>
    await this.#claims.firstPass(({ seen }) => timesOf(seen).confirmedMs, signal);

  readonly #sources = (): readonly ArchiveSource[] =>
    this.#claims.newest === null ? [] : sourcesOf(this.#claims.newest);

  get #awaitsFirstFull(): boolean {
    const isRestored = this.#claims.newest?.record.epoch.source.kind === 'restored';
    return isRestored && (this.#epoch.status.numbers()?.lastFull ?? null) === null;
  }

  #restartNow(): void {
    const { status } = this.#epoch;
    if (status.state.kind === 'archiving') status.ended(status.state.archiver);
    // Keep the `refused` state if another scheduler has fenced the archiver, because that archiver never restarts.
    if (status.state.kind !== 'refused' || this.#isBackingOff)
      status.state = { kind: 'starting', problem: null };
    this.#restart.abort();
  }

  #newEpochState(): EpochState {
    const status = new ArchivingStatus(this.#options.clock);
    const take = async (reason: string): Promise<Full> => {
      const { state } = status;
      if (state.kind === 'archiving') return await state.archiver.fullNow(reason, { verify: true });
      const why = state.problem ?? (state.kind === 'waiting' ? NOT_FORMED : 'the archiver is starting');
      throw new ArchiveError('missing', `nothing can be archived now: ${why}`);
    };
    const currentRollout = (): string | null => this.#claims.newest?.record.rollout?.id ?? null;
    return { status, fulls: createVerifiedFulls({ ...this.#options, take, currentRollout }) };
  }

  /** Opens the store and runs one archiver until it stops. */
  async #archive({ status, fulls }: EpochState, signal: AbortSignal): Promise<void> {
    const { access, clock, ids, report } = this.#options;
    const claims = this.#claims;
    if (status.state.kind === 'waiting') status.state = { kind: 'waiting', problem: null };
    const formed = await claims.firstPass(({ record }) => (isFormed(record) ? record : null), signal);
    if (status.state.kind === 'waiting') status.state = { kind: 'starting', problem: null };
    const onSilence = (problem: string): void => {
      status.state = { kind: 'away', problem };
    };
    const store = await openStore(access, clock, onSilence, signal);
    const { place, givenUp, format } = access;
    const isFirst = !status.isResumed;
    const claim: OpeningInput['claim'] = async (next, within) => await claims.store(next, within);
    // Only a scheduler that has lost its state can have forgotten an archive.
    const copiedId = async (within: AbortSignal): Promise<string | undefined> =>
      formed.archive === null && formed.epoch.source.kind === 'adopted'
        ? (await glanceAtCopy({ access, clock, record: formed }, within))?.id
        : undefined;
    const opened = await openOwnArchive(
      { store, place, givenUp, format, record: formed, isFirst, claim, copiedId, clock, ids },
      signal,
    );
    signal.throwIfAborted();
    const archiver = startOwnArchiver(
      opened,
      {
        ...this.#options,
        writer: this.#writer,
        confirmedMs: this.#confirmedMs,
        members: this.#sources,
        onFirstFull: fulls.add,
        headStart: this.#headStart,
      },
      signal,
    );
    status.archiveId = opened.archive.id;
    status.state = { kind: 'archiving', archiver };
    this.#refusal = null;
    const text = `scheduler generation ${opened.record.generation} is archiving to ${place}`;
    report(text, `archive ${opened.archive.id} belongs to this cluster`);
    const ended = new AbortController();
    void keepFormatKnown(opened, status, this.#options, ended.signal);
    try {
      await endOf(archiver, clock, signal);
    } finally {
      ended.abort();
      status.ended(archiver);
    }
  }

  /** Records why the archiver failed. Returns `false` if another scheduler has taken over the archive. */
  #mayTryAgain(error: unknown): boolean {
    const { log, report } = this.#options;
    const { status } = this.#epoch;
    const problem = describeError(error);
    if (!(error instanceof ArchiveError)) {
      status.state = { kind: error instanceof ArchiveStoreError ? 'away' : 'starting', problem };
      log.error('archiving failed; retrying', { error });
      return true;
    }
    const withHint = error.hint === undefined ? problem : `${problem}. ${error.hint}`;
    status.state = { kind: 'refused', problem: withHint };
    log.error('archiving has stopped', { error });
    if (this.#refusal !== problem) report('archiving has stopped', problem);
    this.#refusal = problem;
    return error.code !== 'fenced';
  }
}

const NOT_FORMED = 'the cluster has not formed yet';

function isFormed({ epoch }: ClusterRecord): boolean {
  return epoch.phase === 'formed' && epoch.clusterId !== null;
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
  return (voters.length > 0 ? voters : hiding).flatMap(({ seat, healthy, status }) => {
    const revision = healthy && status?.probe != null ? BigInt(status.probe.revision) : undefined;
    return record.seats
      .filter(({ id }) => id === seat)
      .map((one) => ({ url: securestClientUrlOf(one), revision }));
  });
}

/** Returns the highest revision that a member of the current epoch reports, or 0. */
function clusterRevisionOf({ record, decision }: ArchivePass): bigint {
  const revisions = decision.members.flatMap(({ status }) =>
    status?.probe?.clusterId === record.epoch.clusterId ? status.probe.revision : [],
  );
  return BigInt(highestUint64(['0', ...revisions]));
}
