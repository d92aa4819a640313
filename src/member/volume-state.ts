import { describeError } from '../base/errors.ts';
import type { Clock, Logger } from '../base/ports.ts';
import { createWorkQueue } from '../base/work-queue.ts';
import type { LogPosition } from '../protocol/member-status.ts';
import { type DataProblem, type DataState, isBehind, judgeData, raiseFloor } from './member-decisions.ts';
import {
  type Fence,
  type MemberVolume,
  type StoredIdentity,
  VolumeError,
  type VolumeOwner,
} from './volume.ts';

/** What keeps a member from serving. */
export interface Trouble {
  /** What it means for the data; `null`: nothing, it may pass. */
  readonly dataProblem: DataProblem | null;
  /** For people. */
  readonly message: string;
}

/** What is known of a volume. */
export interface KnownVolume {
  readonly fence: Fence | null;
  readonly identity: StoredIdentity | null;
  /** Of the identity's epoch, when it was last read. */
  readonly data: DataState;
  /** An etcd log was seen in the identity's directory: from then on it must be there (S5). */
  readonly logSeen: boolean;
  /** The highest position that may be reported to others: stored before it is reported (S4). */
  readonly floor: LogPosition | null;
  /** Why the volume cannot be used at all. */
  readonly trouble: Trouble | null;
  /** What is wrong with the data on a volume that can be used. Only other data ends it. */
  readonly dataTrouble: Trouble | null;
  /** Why the newest of the writes that can wait has failed. */
  readonly writeTrouble: string | null;
}
const NOTHING_KNOWN: KnownVolume = {
  fence: null,
  identity: null,
  data: 'absent',
  logSeen: false,
  floor: null,
  trouble: null,
  dataTrouble: null,
  writeTrouble: null,
};

export interface VolumeStateOptions {
  readonly volume: MemberVolume;
  readonly owner: VolumeOwner;
  readonly clock: Clock;
  readonly log: Logger;
  /** Called after every attempt to open the volume. */
  readonly onOpen: () => void;
}

/** The floor is stored at most this often while it rises with every write. */
const FLOOR_MS = 2_000;

/** What a supervisor knows of its volume. Writes follow each other, whoever requests them. */
export class VolumeState {
  readonly #options: VolumeStateOptions;
  readonly #inTurn = createWorkQueue();
  #known = NOTHING_KNOWN;
  #floorStoredAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: VolumeStateOptions) {
    this.#options = options;
  }

  get known(): KnownVolume {
    return this.#known;
  }

  /** Opens the volume and reads all of it again. Never rejects: {@link KnownVolume.trouble} has the result. */
  async open(): Promise<void> {
    const { volume, owner, onOpen } = this.#options;
    await this.#read('volume unusable', async () => {
      await volume.open(owner);
      this.#note({ fence: await volume.readFence() });
      const identity = await volume.readIdentity();
      this.#note({ identity });
      this.#note({ floor: identity === null ? null : await volume.readFloor(identity.epoch) });
      await this.#readDataState();
    });
    const found = this.#known.trouble === null ? judgeData({ ...owner, ...this.#known }) : null;
    if (found !== null) this.noteDataProblem(found);
    onOpen();
  }

  /** Looks for the log again. Never rejects: {@link KnownVolume.trouble} has the result. */
  async readData(): Promise<void> {
    await this.#read('data directory unusable', async () => await this.#readDataState());
  }

  noteDataProblem(
    dataProblem: DataProblem,
    message: string = describeData(dataProblem, this.#known.identity),
  ): void {
    const dataTrouble = { dataProblem, message };
    if (this.#known.dataTrouble?.message !== message) this.#options.log.error('data unusable', dataTrouble);
    this.#note({ dataTrouble });
  }

  /** Rejects with a `VolumeError`, as do the next two. */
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

  async createData(identity: StoredIdentity): Promise<void> {
    await this.#inTurn(async () => {
      await this.#options.volume.createData(identity);
      this.#note({ identity, floor: null, logSeen: false });
      this.#floorStoredAtMs = Number.NEGATIVE_INFINITY;
      await this.#readDataState();
    });
    this.#note({ dataTrouble: null });
  }

  /** Stores what etcd reported of itself, unless other data has replaced its own. Never rejects. */
  async learnIdentity(identity: StoredIdentity): Promise<void> {
    await this.#tryToWrite('identity not stored', identity, async () => {
      await this.#options.volume.writeIdentity(identity);
      this.#note({ identity });
    });
  }

  /** Known at once, and stored if the volume accepts it. Never rejects. */
  async markRemoved(): Promise<void> {
    if (this.#known.identity === null) return;
    const removed = { ...this.#known.identity, removed: true };
    this.#note({ identity: removed });
    await this.#tryToWrite('removal not stored', removed, async () => {
      await this.#options.volume.writeIdentity(removed);
    });
  }

  /** Stores a higher floor, at most every {@link FLOOR_MS}. Never rejects. */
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

  /** Without it etcd serves on for as long as it can write itself. Nothing is written once `data` was replaced. */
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
    return `etcd was started on epoch ${identity?.epoch ?? 0} before, and its log is not there`;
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
      // May pass: an older release, or a disk that is full or fails for a moment, is no reason to replace the data.
      return { dataProblem: null, message };
  }
}
