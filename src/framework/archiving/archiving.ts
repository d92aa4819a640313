import type { PlaceWatch } from '../../archiving/place-watch.ts';
import {
  isBorrowed,
  type Look,
  lookAt,
  lookAtSpool,
  ONLY_READS,
  type Place,
  placesIn,
  withoutOtherHistory,
} from '../../archiving/places.ts';
import type { ArchivingOptions } from '../../archiving/shared.ts';
import { Upkeep } from '../../archiving/upkeep.ts';
import type { TakenFull } from '../../archiving/verified-fulls.ts';
import type { ArchiverStatus } from '../../backup/archiver/archiver-status.ts';
import { laterOf } from '../../backup/backend/revision-key.ts';
import { ArchiveError } from '../../backup/errors.ts';
import type { Archive } from '../../backup/log/archive.ts';
import { withNewestFullOf } from '../../backup/recovery/lent-full.ts';
import { targetOf } from '../../backup/restore/restore-target.ts';
import { ArchiveStoreError } from '../../backup/store/store-port.ts';
import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import { isInUse, type PublishedArchive } from '../../protocol/api/archive-view.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { ObservedArchive } from '../../reconcile/observation.ts';
import { bestPlace } from '../../reconcile/places/best-place.ts';
import { PLACE_WORDS, type SeenPlace } from '../../reconcile/places/sight.ts';
import type { OnWait } from '../adoption/first-start.ts';
import { awaitEmptyPlaces } from '../adoption/initial-data.ts';
import type { AfterPass } from '../after-pass.ts';
import { ClosingWork } from './closing.ts';
import { cancelledRestores } from './final-full.ts';
import { type ArchivePass, deriveFacts } from './passes.ts';
import { openRestoreSource, type StandIn } from './restore-source.ts';
import { createSchedulerHost, type SchedulerHost } from './scheduler-host.ts';

/* The scheduler's one door to its backups: their `Upkeep`, and what a recovery reads through `places.ts`. */

/** Without `--archive`, there is nothing to observe or to show. */
export interface Archiving extends Omit<ConfiguredArchiving, 'observe' | 'view'> {
  observe(): ObservedArchive | null;
  view(): PublishedArchive | null;
}

export interface StoredKey {
  readonly modRevision: bigint;
  readonly value: Uint8Array;
}

const notConfigured = (): Promise<never> =>
  Promise.reject(new ArchiveError('missing', 'no archive is configured'));

export const NO_ARCHIVING: Archiving = {
  run: () => Promise.resolve(),
  claimed: (record) => record,
  afterPass: () => undefined,
  assertNoArchive: () => Promise.resolve(),
  fullNow: notConfigured,
  open: () => Promise.resolve(null),
  places: [],
  standIn: () => null,
  survey: () => Promise.resolve([]),
  openSource: notConfigured,
  readKey: notConfigured,
  flush: () => Promise.resolve(),
  observe: () => null,
  view: () => null,
  window: () => Promise.resolve(null),
};

const HURRIED_MS = 5_000;
/** A restore's preview has 25 seconds for both locations. */
const STAND_IN_AFTER_MS = 15_000;
const READ_KEY_MS = 3_000;

/** Keeps every place up to date while this scheduler is active. The cluster keeps running even if that fails. */
export class ConfiguredArchiving implements AfterPass<ArchivePass> {
  readonly places: readonly Place[];
  readonly window: PlaceWatch['window'];
  readonly #host: SchedulerHost;
  readonly #upkeep: Upkeep;
  readonly #closing: ClosingWork;
  /** The last survey of this outage. */
  #looks: readonly Look[] = [];

  constructor(options: ArchivingOptions & Pick<SchedulerHost, 'spare'>) {
    this.#host = createSchedulerHost(options);
    const access = { ...options.access, connect: this.#host.connect };
    this.#upkeep = new Upkeep({ ...options, access }, this.#host);
    this.#closing = new ClosingWork(this.#upkeep);
    this.places = this.#host.places;
    this.window = this.#upkeep.first.watch.window;
  }

  /** Archives until `signal` aborts. Never rejects. */
  run(signal: AbortSignal): Promise<void> {
    return this.#upkeep.run(signal);
  }

  /** Returns `record` with the archiver's pending changes. The archiver waits until this record has been stored. */
  claimed(record: ClusterRecord): ClusterRecord {
    return this.#host.passes.claimed(record);
  }

  afterPass(pass: ArchivePass): void {
    const { record, seen, decision } = pass;
    const { shared, locations } = this.#upkeep;
    const { passes } = this.#host;
    const before = this.#record ?? record;
    if (record.outage?.id !== before.outage?.id) this.#looks = [];

    const cluster = deriveFacts(pass, shared.access, passes.newest);
    passes.add({ record, seen, decision, ...cluster });
    // The opening deletes the final backup of a restore that was cancelled.
    if (cancelledRestores(record).at(-1) !== cancelledRestores(before).at(-1))
      for (const location of locations) location.reopen();
    if (record.epoch.token !== before.epoch.token) this.#host.beginAttempt(record, shared.ended);
    this.#upkeep.afterPass(cluster);
    this.#closing.afterPass(record);

    // Ignore the pass's request for a full backup if another full backup finished while the pass was running.
    if (decision.fullWanted === null || seen.archive?.verifiedFull !== shared.fulls.newest) return;
    // Do not request the first full backup of a restored epoch. The archiver takes and verifies it automatically.
    if (!this.#awaitsFirstFull(this.#leading)) shared.fulls.want('safeguard', decision.fullWanted);
  }

  /** Called before a new cluster is created. See {@link awaitEmptyPlaces}. */
  async assertNoArchive(onWait: OnWait, signal: AbortSignal): Promise<void> {
    const onProblem = (problem: string | null): void =>
      this.#upkeep.first.halt({ state: problem === null ? 'waiting' : 'away', problem });
    await awaitEmptyPlaces({ ...this.#upkeep.shared, onProblem, onWait }, signal);
  }

  /**
   * Takes a full backup and verifies it with a test restore. Does not retry on failure. Rejects with an `ArchiveError`
   * (`missing`) if the archiver is not running.
   */
  async fullNow(reason: string): Promise<TakenFull> {
    return await this.#upkeep.shared.fulls.now(reason);
  }

  /**
   * Opens the archive with a timeout on reads. Resolves with `null` if the archive is not configured or has not been
   * created yet.
   */
  async open(signal: AbortSignal): Promise<Archive | null> {
    return await this.#upkeep.first.place.open(signal, this.#firstLimitMs);
  }

  standIn(): StandIn | null {
    const { second } = this.#upkeep;
    const pass = this.#host.passes.newest;
    // One that is refused may have other writes under the same revisions (rule F2).
    if (second === undefined || pass === null || second.halted?.state === 'refused') return null;

    const revision = laterOf(pass.revision, BigInt(pass.record.outage?.knownRevision ?? 0));
    return { place: second.place, present: { epoch: pass.epoch, revision } };
  }

  /**
   * Looks at every place that a recovery may read.
   * @param isHurried whether to give up soon on a place that does not answer, if there is another
   */
  async survey(signal: AbortSignal, isHurried = false): Promise<readonly SeenPlace[]> {
    const { access, clock, report } = this.#upkeep.shared;
    const record = await this.#host.passes.record(signal);
    if (record.recovery?.kind === 'restore') return await this.#surveyForRestore(record, signal);
    // Look in the order in which revisions move, so that none is missed on its way.
    const inMemory = this.#upkeep.locations.flatMap(({ archiver }) => archiver?.inMemory() ?? []);
    const spool = await lookAtSpool(access, clock, signal);
    const places =
      access.rehearsed && isBorrowed(access, record)
        ? placesIn(access.rehearsed, clock, () => Promise.resolve(record), ONLY_READS)
        : this.places;
    const limitMs = isHurried && places.length > 1 ? HURRIED_MS : undefined;
    const options = { clock, record, waiting: [...spool.stretches, ...inMemory], limitMs };
    const found = await Promise.all(places.map((place) => lookAt(place, options, signal)));
    const looks = await withoutOtherHistory(found, record.epoch.number, signal);
    signal.throwIfAborted();
    const before = this.#whyCopyIsRead;
    // A survey that outlasts its outage must not leave a warning behind.
    if (record.outage?.id === this.#record?.outage?.id) this.#looks = looks;
    if (before === undefined && this.#whyCopyIsRead !== undefined)
      report('a recovery reads the second backup location', this.#whyCopyIsRead);
    return [...looks.map(({ seen }) => seen), ...spool.seen];
  }

  /** Opens the place that the record's recovery reads, as the last survey has found it. */
  async openSource({ recovery }: ClusterRecord, signal: AbortSignal): Promise<Archive> {
    const point = recovery?.point;
    if (point != null) {
      const moment = { target: targetOf(point), epoch: point.epoch };
      const { chosen } = await openRestoreSource(this, moment, this.#upkeep.shared.clock, signal);
      return chosen.archive;
    }
    if (this.#looks.length === 0) await this.survey(signal, true);
    const name = recovery?.read?.place ?? 'archive';
    const archive = this.#looks.find(({ seen }) => seen.name === name)?.archive;
    if (archive == null) throw new ArchiveStoreError('unavailable', `${PLACE_WORDS[name]} cannot be read`);
    const other = this.#looks.find(({ seen }) => seen.name !== name)?.archive;
    return other == null ? archive : await withNewestFullOf(other, archive, signal);
  }

  /** Waits until all buffered and spooled revisions are stored. Rejects if the archiver makes no progress. */
  async flush(signal: AbortSignal): Promise<void> {
    const { first, second } = this.#upkeep;
    const mayStandIn = this.#record?.recovery?.kind === 'restore' && this.standIn() !== null;

    if (mayStandIn && (await this.open(signal).catch(() => null)) === null) await second?.flush(signal);
    else await first.flush(signal);
  }

  /** A linearizable read, from the first member that answers. Rejects if none does. */
  async readKey(key: Uint8Array, signal: AbortSignal): Promise<StoredKey | null> {
    const { access, passes, clock } = this.#upkeep.shared;
    let failure = 'none of them serves';

    for (const { url } of passes.members) {
      const client = access.connectToHistory?.(url);
      if (client === undefined) break;

      try {
        return await withDeadline(clock, READ_KEY_MS, signal, (within) => client.get(key, 0n, within));
      } catch (error) {
        signal.throwIfAborted();
        failure = describeError(error);
      } finally {
        client.close();
      }
    }
    throw new Error(`the members cannot be read: ${failure}`);
  }

  observe(): ObservedArchive {
    const numbers = this.#upkeep.first.numbers();
    // Report revision 0 until a restored epoch has a full backup. The epoch's log starts at the recovered revision, but
    // that revision may have come from a member's disk and be missing from the archive.
    const archived = this.#awaitsFirstFull(numbers) ? 0n : (numbers?.archivedRevision ?? 0n);
    // A copy that only follows must not speak for an archive that is still catching up.
    const copied = this.#upkeep.feeder ? (this.#upkeep.second?.observe().revision ?? 0n) : 0n;
    const closing = this.#closing.observe(this.#leading);
    return {
      archivedRevision: String(laterOf(archived, copied)),
      ...(copied > archived && { isOnlyInCopy: true }),
      ...(copied > 0n && !numbers?.archivedRevision && { isUnlocked: true }),
      verifiedFull: this.#upkeep.shared.fulls.newest,
      spooledRevision: numbers?.spooledRevision?.toString(),
      lagMs: this.#upkeep.first.lag.behindMs(numbers?.archivedRevision ?? 0n),
      ...(this.#upkeep.shared.access.rehearsed && { isRehearsal: true }),
      ...(closing && { closing }),
    };
  }

  view(): PublishedArchive {
    const view = this.#upkeep.view();
    const standsIn = this.#whyCopyIsRead;
    if (view.copy && standsIn) view.copy.standsIn = standsIn;
    return view;
  }

  /** A restore stores everything in one location, which is the second only if the first cannot be opened. */
  async #surveyForRestore(record: ClusterRecord, signal: AbortSignal): Promise<readonly SeenPlace[]> {
    const { first, shared } = this.#upkeep;
    const options = { clock: shared.clock, record };

    const { seen } = await lookAt(first.place, { ...options, limitMs: this.#firstLimitMs }, signal);
    const standIn = seen.kind === 'holds' ? null : this.standIn();
    return standIn === null ? [seen] : [seen, (await lookAt(standIn.place, options, signal)).seen];
  }

  /** How long the first location may take to answer at all, if the second may stand in. */
  get #firstLimitMs(): number | undefined {
    if (this.standIn() === null) return undefined;
    return isInUse(this.#upkeep.first.progress()) ? STAND_IN_AFTER_MS : HURRIED_MS;
  }

  get #record(): ClusterRecord | undefined {
    return this.#host.passes.newest?.record;
  }

  get #whyCopyIsRead(): string | undefined {
    const { recovery } = this.#record ?? {};
    if (this.#looks.length < 2 || recovery?.kind === 'restore') return undefined;
    return bestPlace(
      this.#looks.map(({ seen }) => seen),
      recovery?.reached,
    )?.standsIn;
  }

  get #leading(): ArchiverStatus | null {
    return this.#upkeep.feeder?.status() ?? this.#upkeep.first.numbers();
  }

  #awaitsFirstFull(numbers: ArchiverStatus | null): boolean {
    return this.#record?.epoch.source.kind === 'restored' && numbers?.lastFull == null;
  }
}
