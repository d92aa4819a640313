import { describeError } from '../base/errors.ts';
import type { Clock, Logger } from '../base/ports.ts';
import { createWorkQueue } from '../base/work-queue.ts';
import type { LogPosition } from '../protocol/member-status.ts';
import type { DataDraft } from '../protocol/recovery/jobs.ts';
import { DeliveryError, type MemberCredentials, type TlsDelivery } from './credentials.ts';
import { checkData, type DataProblem, type DataState, isBehind, raiseFloor } from './member-decisions.ts';
import {
  type DataFiles,
  type Fence,
  type MemberVolume,
  type RecoveryFiles,
  type StoredIdentity,
  VolumeError,
  type VolumeOwner,
} from './volume.ts';

/** A problem that prevents a member from serving. */
export interface Trouble {
  /** Why the data is permanently unusable, or `null` if the error may be temporary. */
  readonly dataProblem: DataProblem | null;
  readonly message: string;
}

export interface KnownVolume {
  /** Whether this member owns the volume and can read fence.json. Even then, an epoch's files may be unreadable. */
  readonly isOwned: boolean;
  readonly recovery: RecoveryFiles;
  readonly fence: Fence | null;
  readonly identity: StoredIdentity | null;
  /** The last known state of the data directory for `identity.epoch`. */
  readonly data: DataState;
  /** True once a WAL has been seen in this data directory. If the WAL then disappears, data was lost (invariant S5). */
  readonly logSeen: boolean;
  /** Whether the last look has found that a started etcd has no data yet. `false` if that is unknown. */
  readonly isEmpty: boolean;
  /** The end of the Raft log, or `null` if etcd may have appended to it since it was read. */
  readonly logEnd: string | null;
  /** The highest Raft log position saved in floor.json. Positions are saved before they are reported (invariant S4). */
  readonly floor: LogPosition | null;
  /** Whether a majority of the voters had other data (rule E9). */
  readonly isOutvoted: boolean;
  /** Why the volume cannot be used at all. */
  readonly trouble: Trouble | null;
  /** A problem with the data on an otherwise usable volume. Cleared only when the data is replaced. */
  readonly dataTrouble: Trouble | null;
  /** The error from the last attempt to store the member's identity or log position. `null` after a success. */
  readonly writeTrouble: string | null;
}
const NOTHING_KNOWN: KnownVolume = {
  isOwned: false,
  recovery: { draft: null, hasWorkFiles: false, hasOldEpochs: false },
  fence: null,
  identity: null,
  data: 'absent',
  logSeen: false,
  isEmpty: false,
  logEnd: null,
  floor: null,
  isOutvoted: false,
  trouble: null,
  dataTrouble: null,
  writeTrouble: null,
};

export interface VolumeStateOptions {
  readonly volume: MemberVolume;
  readonly credentials?: MemberCredentials | undefined;
  readonly owner: VolumeOwner;
  readonly clock: Clock;
  readonly log: Logger;
  /** Called after every attempt to open the volume. */
  readonly onOpen: () => void;
}

/** The minimum interval between saves of the Raft log position, which avoids a save for every etcd write. */
const FLOOR_MS = 2_000;

/** Caches the state of the supervisor's volume and serializes all writes to the volume. */
export class VolumeState {
  readonly #options: VolumeStateOptions;
  readonly #inTurn = createWorkQueue();
  #known = NOTHING_KNOWN;
  #floorStoredAtMs = Number.NEGATIVE_INFINITY;
  #logReading = new AbortController();

  constructor(options: VolumeStateOptions) {
    this.#options = options;
  }

  get known(): KnownVolume {
    return this.#known;
  }

  /** Opens the volume and reloads its state. Never rejects. Errors are recorded in {@link KnownVolume.trouble}. */
  async open(): Promise<void> {
    const { volume, credentials, owner, onOpen } = this.#options;
    let isOwned = false;
    await this.#read('volume unusable', async () => {
      await volume.open(owner);
      this.#note({ fence: await volume.readFence() });
      if (credentials !== undefined) await credentials.load();
      isOwned = true;
      const identity = await volume.readIdentity();
      // Reset the cached state if the volume has a newer epoch. An order may have replaced the data and then failed.
      if (identity !== null && identity.epoch > (this.#known.identity?.epoch ?? 0)) {
        this.#note({ floor: null, logSeen: false, dataTrouble: null });
      }
      this.#note({ identity, isOutvoted: identity !== null && (await volume.isOutvoted(identity.epoch)) });
      this.#note({ floor: identity === null ? null : await volume.readFloor(identity.epoch) });
      await this.#readDataState();
    });
    this.#note({ isOwned });
    if (isOwned) await this.readRecoveryFiles();
    const found = this.#known.trouble === null ? checkData({ ...owner, ...this.#known }) : null;
    if (found !== null) this.noteDataProblem(found);
    onOpen();
  }

  /** Rechecks whether the WAL exists. Never rejects. Errors are recorded in {@link KnownVolume.trouble}. */
  async readData(): Promise<void> {
    await this.#read('data directory unusable', async () => await this.#readDataState());
  }

  /** Rechecks {@link KnownVolume.isEmpty}. Never rejects. */
  async readEmptiness(): Promise<void> {
    const { identity, floor } = this.#known;
    // A read that hangs or fails proves nothing.
    this.#note({ isEmpty: false });
    if (identity?.started !== true || floor !== null) return;

    const isEmpty = await this.#options.volume.isEmpty(identity.epoch).catch(() => false);
    this.#note({ isEmpty });
  }

  /** Call only while etcd is not running. Never rejects. */
  async readLogEnd(): Promise<void> {
    this.forgetLogEnd();
    const { identity } = this.#known;
    if (identity?.started !== true) return;

    const { signal } = this.#logReading;
    const logEnd = await this.#options.volume.readLogEnd(identity.epoch, signal).catch(() => null);
    if (!signal.aborted) this.#note({ logEnd });
  }

  /** Call before the log can change. */
  forgetLogEnd(): void {
    this.#logReading.abort();
    this.#logReading = new AbortController();
    this.#note({ logEnd: null });
  }

  async listFiles(): Promise<DataFiles> {
    return await this.#options.volume.listFiles(this.#known.identity?.epoch ?? 0);
  }

  noteDataProblem(
    dataProblem: DataProblem,
    message: string = describeData(dataProblem, this.#known.identity),
  ): void {
    const dataTrouble = { dataProblem, message };
    if (this.#known.dataTrouble?.message !== message) this.#options.log.error('data unusable', dataTrouble);
    this.#note({ dataTrouble });
  }

  /** Stores the highest accepted epoch and generation. Rejects with a `VolumeError` if the write fails. */
  async raiseFence(fence: Fence): Promise<void> {
    await this.#inTurn(async () => {
      await this.#options.volume.writeFence(fence);
      this.#note({ fence });
    });
  }

  async storeIdentity(identity: StoredIdentity): Promise<void> {
    await this.#inTurn(async () => {
      await this.#options.volume.writeIdentity(identity);
      this.#note({ identity });
    });
  }

  async markOutvoted(epoch: number): Promise<void> {
    await this.#inTurn(async () => {
      await this.#options.volume.markOutvoted(epoch);
      this.#note({ isOutvoted: true });
    });
  }

  /** Rejects with a `DeliveryError` or a `VolumeError`. */
  async storeCredentials(delivery: TlsDelivery): Promise<void> {
    const { credentials } = this.#options;
    if (credentials === undefined) throw new DeliveryError('this supervisor cannot use TLS');
    await credentials.store(delivery);
  }

  async createData(identity: StoredIdentity): Promise<void> {
    this.forgetLogEnd();
    await this.#inTurn(async () => {
      await this.#options.volume.createData(identity);
      this.#note({ identity, floor: null, logSeen: false, isOutvoted: false });
      this.#floorStoredAtMs = Number.NEGATIVE_INFINITY;
      await this.#readDataState();
    });
    this.#note({ dataTrouble: null });
    await this.readRecoveryFiles();
  }

  async markDraft(draft: DataDraft): Promise<void> {
    await this.#inTurn(async () => {
      await this.#options.volume.markDraft(draft);
      this.#note({ recovery: { ...this.#known.recovery, draft } });
    });
  }

  async adoptDraft(identity: StoredIdentity): Promise<void> {
    this.forgetLogEnd();
    await this.#inTurn(async () => {
      await this.#options.volume.adoptDraft(identity);
      const { fence, isOwned } = this.#known;
      const recovery = { ...this.#known.recovery, draft: null };
      this.#known = { ...NOTHING_KNOWN, fence, isOwned, recovery, identity, data: 'present', logSeen: true };
      this.#floorStoredAtMs = Number.NEGATIVE_INFINITY;
    });
    await this.readRecoveryFiles();
  }

  async removeWorkFiles(): Promise<void> {
    await this.#inTurn(async () => {
      this.#note({ recovery: { ...this.#known.recovery, draft: null } });
      await this.#options.volume.removeWorkFiles();
    });
    await this.readRecoveryFiles();
  }

  async removeEpochsBefore(epoch: number): Promise<void> {
    // Bypass the write queue. Deleting gigabytes is slow, and must not delay the writes for the running etcd.
    await this.#options.volume.removeEpochsBefore(epoch);
    await this.readRecoveryFiles();
  }

  /** Rechecks which recovery files exist. Never rejects, because etcd can run even if this check fails. */
  async readRecoveryFiles(): Promise<void> {
    const { volume, log } = this.#options;
    await this.#inTurn(async () => {
      this.#note({ recovery: await volume.readRecoveryFiles(this.#known.identity?.epoch ?? 0) });
    }).catch((error: unknown) => log.warn('recovery files unreadable', { error }));
  }

  /** Stores the member and cluster IDs, unless the data directory was replaced in the meantime. Never rejects. */
  async learnIdentity(identity: StoredIdentity): Promise<void> {
    await this.#tryToWrite('identity not stored', identity, async () => {
      await this.#options.volume.writeIdentity(identity);
      this.#note({ identity });
    });
  }

  /** Marks the member as removed in memory, then tries to persist the flag. Never rejects. */
  async markRemoved(): Promise<void> {
    if (this.#known.identity === null) return;
    const removed = { ...this.#known.identity, removed: true };
    this.#note({ identity: removed });
    await this.#tryToWrite('removal not stored', removed, async () => {
      await this.#options.volume.writeIdentity(removed);
    });
  }

  /** Stores the log position if it has advanced, at most once per {@link FLOOR_MS}. Never rejects. */
  async notePosition(position: LogPosition): Promise<void> {
    const { identity, floor: known } = this.#known;
    const floor = raiseFloor(known, position);
    const nowMs = this.#options.clock.monotonicMs();
    if (identity === null || nowMs - this.#floorStoredAtMs < FLOOR_MS) return;
    if (known !== null && !isBehind(known, floor)) return;
    this.#floorStoredAtMs = nowMs;
    await this.#tryToWrite('floor not stored', identity, async () => {
      await this.#options.volume.writeFloor(identity.epoch, floor);
      this.#note({ floor });
    });
  }

  #note(changes: Partial<KnownVolume>): void {
    this.#known = { ...this.#known, ...changes };
  }

  async #readDataState(): Promise<void> {
    const { identity } = this.#known;
    const data = identity === null ? 'absent' : await this.#options.volume.dataState(identity.epoch);
    this.#note({ data, logSeen: this.#known.logSeen || data === 'present' });
  }

  async #read(event: string, work: () => Promise<void>): Promise<void> {
    try {
      await work();
      this.#note({ trouble: null });
    } catch (error) {
      const trouble = troubleOf(error);
      this.#note({ trouble });
      this.#options.log.error(event, { error, dataProblem: trouble.dataProblem });
    }
  }

  /**
   * Writes to the volume, logging any failure instead of throwing. Does nothing if the data directory was replaced in
   * the meantime.
   */
  async #tryToWrite(event: string, data: StoredIdentity, work: () => Promise<void>): Promise<void> {
    try {
      await this.#inTurn(async () => {
        const { identity } = this.#known;
        if (identity?.epoch === data.epoch && identity.attempt === data.attempt) await work();
      });
      this.#note({ writeTrouble: null });
    } catch (error) {
      this.#note({ writeTrouble: describeError(error) });
      this.#options.log.warn(event, { error });
    }
  }
}

function describeData(problem: DataProblem, identity: StoredIdentity | null): string {
  if (problem === 'data-missing') {
    return `the WAL is missing, although etcd has already run on this volume in epoch ${identity?.epoch ?? 0}`;
  }
  return `the volume holds data of cluster ${identity?.cluster ?? 'unknown'}, slot ${identity?.slot ?? 'unknown'}`;
}

function troubleOf(error: unknown): Trouble {
  const message = describeError(error);
  if (!(error instanceof VolumeError)) return { dataProblem: null, message };
  switch (error.code) {
    case 'missing':
      return { dataProblem: 'volume-missing', message };
    case 'foreign':
      return { dataProblem: 'data-foreign', message };
    case 'corrupt':
      return { dataProblem: 'corrupt', message };
    case 'newer':
    case 'full':
    case 'io':
      // A version mismatch, a full disk or an I/O error may be temporary, so do not report the data as unusable.
      return { dataProblem: null, message };
  }
}
