import type { Clock } from '../../base/ports.ts';
import type { StreamClient } from '../../etcd/port.ts';
import type { Archive } from '../log/archive.ts';

/*
 * Routine work yields to clients (rule H6). It goes in short slices, and rests between them while a member answers
 * slowly. That also covers this host and this process, because the answers pass through both. A priority would not do:
 * it holds only within one container, and neither for the disk's journal nor for a member.
 */

/** Routine work calls this after each small piece. It never rejects. */
export type Rest = () => Promise<void>;

export interface PaceOptions {
  /** The client URLs. */
  readonly members: () => readonly string[];
  readonly connect: (url: string) => Pick<StreamClient, 'status' | 'close'>;
  /** Nothing rests while a recovery may be waiting. */
  readonly isUrgent: () => boolean;
  readonly clock: Clock;
  readonly ended: AbortSignal;
}

const SLICE_MS = 4;
/** A rest is at most this multiple of its slice, so no work takes more than five times as long. */
const REST_FACTOR = 4;
/** A longer slice has waited for its store or for a busy host, and has had its rest. */
const SLICE_MS_MAX = 250;
const PROBE_MS = 50;
/** A member is slow if it takes this much longer than at its best. */
const SLOW_MS = 5;
/** After a slow answer, the rests shrink to nothing in this time. */
const CALM_MS = 5_000;

interface Watched {
  readonly client: ReturnType<PaceOptions['connect']>;
  bestMs: number;
  raftIndex: string;
}

/** All routine work of a scheduler shares one, so that two jobs take no more than one. */
export class Pace {
  readonly #options: PaceOptions;
  readonly #watched = new Map<string, Watched>();
  #isWatching = false;
  #resting: Promise<void> | null = null;
  #sliceFromMs = Number.NEGATIVE_INFINITY;
  #slowAtMs = Number.NEGATIVE_INFINITY;
  #overdueAtMs = Number.POSITIVE_INFINITY;

  constructor(options: PaceOptions) {
    this.#options = options;
  }

  readonly rest: Rest = async () => {
    if (this.#resting !== null) return await this.#resting;
    const { clock, isUrgent, ended } = this.#options;
    const nowMs = clock.monotonicMs();
    const sliceMs = nowMs - this.#sliceFromMs;
    if (sliceMs < SLICE_MS) return;
    this.#sliceFromMs = nowMs;
    if (sliceMs > SLICE_MS_MAX || isUrgent()) return;
    if (!this.#isWatching) void this.#watch();
    const calmMs = nowMs > this.#overdueAtMs ? 0 : nowMs - this.#slowAtMs;
    const restMs = REST_FACTOR * sliceMs * (1 - calmMs / CALM_MS);
    if (restMs < 1) return;
    this.#resting = clock.sleep(restMs, ended);
    await this.#resting;
    [this.#resting, this.#sliceFromMs] = [null, clock.monotonicMs()];
  };

  /** Asks the members in turn, for as long as there is routine work. */
  async #watch(): Promise<void> {
    const { clock, members, ended } = this.#options;
    [this.#isWatching, this.#slowAtMs] = [true, clock.monotonicMs()];
    for (let turn = 0; !ended.aborted && clock.monotonicMs() - this.#sliceFromMs < CALM_MS; turn += 1) {
      const urls = members();
      const url = urls[turn % urls.length];
      if (url !== undefined) await this.#probe(url);
      await clock.sleep(PROBE_MS, ended);
    }
    for (const { client } of this.#watched.values()) client.close();
    this.#watched.clear();
    this.#isWatching = false;
  }

  async #probe(url: string): Promise<void> {
    const { clock, connect, ended } = this.#options;
    try {
      const member = this.#watched.get(url) ?? {
        client: connect(url),
        bestMs: CALM_MS,
        raftIndex: '0',
      };
      this.#watched.set(url, member);
      const askedAtMs = clock.monotonicMs();
      this.#overdueAtMs = askedAtMs + member.bestMs + SLOW_MS;
      const { raftIndex, raftAppliedIndex } = await member.client.status(ended);
      const nowMs = clock.monotonicMs();
      // A member that waits for its disk may still answer, but has not applied what it knew at its last turn.
      if (nowMs > this.#overdueAtMs || BigInt(raftAppliedIndex) < BigInt(member.raftIndex))
        this.#slowAtMs = nowMs;
      member.bestMs = Math.min(member.bestMs, nowMs - askedAtMs);
      member.raftIndex = raftIndex;
    } catch {
      this.#slowAtMs = clock.monotonicMs();
    }
    this.#overdueAtMs = Number.POSITIVE_INFINITY;
  }
}

/** Returns a view of the archive that rests after each part that it has read. */
export function paced(archive: Archive, rest: Rest | undefined): Archive {
  if (rest === undefined) return archive;
  const { store } = archive;
  const read: typeof store.read = async function* (key, options) {
    for await (const part of store.read(key, options)) {
      yield part;
      await rest();
    }
  };
  return { ...archive, store: { ...store, read } };
}
