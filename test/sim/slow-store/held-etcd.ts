import { createCipheriv, createHash } from 'node:crypto';
import { assert } from '../../../src/base/assert.ts';
import type { Clock } from '../../../src/base/ports.ts';
import { EtcdError, type EtcdStatus, type StreamClient } from '../../../src/etcd/port.ts';
import { createFollowedClient } from '../follower/followed-client.ts';
import { FollowedEtcd } from '../follower/followed-etcd.ts';
import { databaseOf } from '../model-backend.ts';

/** A stream that etcd has not finished. */
interface Held {
  readonly kind: 'snapshot' | 'watch';
  readonly openedAtMs: number;
  /** Since when etcd has waited for its client, or `null`. */
  unreadSinceMs: number | null;
}

const MIB = 1024 * 1024;
/** Twice what the compression reads ahead, so that a store which hangs leaves a part in etcd. */
const DATABASE_BYTES = 16 * MIB;
/** About what a full backup takes in the store. */
export const STORED_BYTES = 6 * MIB;
const QUOTA_BYTES = DATABASE_BYTES + 100 * MIB;
const MESSAGE_BYTES = MIB / 4;
const MESSAGE_MS = 5;

/** The limits of rule H11, each with some seconds for noticing. */
const UNREAD_MS_MAX = { snapshot: 33_000, watch: 6_000 };
const OPEN_WITH_DISK_MS_MAX = 6_000;
const BLOCKED_MS_MAX = 38_000;
const QUOTA_SHARE_MAX = 0.7;
/** etcd decodes a longer backlog more than twice. */
const REPLAY_MAX = 3_000;

/** A database may be followed by unused pages. A part of each message is noise, which no compression shrinks. */
function unusedPages(): Buffer {
  const pages = Buffer.alloc(DATABASE_BYTES);
  const noise = createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16));
  const zeros = Buffer.alloc((MESSAGE_BYTES * STORED_BYTES) / DATABASE_BYTES);

  for (let at = 0; at < DATABASE_BYTES; at += MESSAGE_BYTES) noise.update(zeros).copy(pages, at);
  return pages;
}

/** A single member that suffers from open streams as etcd does, and the checker of rule H11. */
export class HeldEtcd {
  readonly model = new FollowedEtcd(1);
  /** How fast the pages that an open snapshot keeps from being reused add up. */
  growthBytesPerMs = 0;
  /** Whether the archiver's disk has room and works. */
  hasDisk = true;
  snapshots = 0;
  readonly #clock: Clock;
  readonly #held = new Set<Held>();
  #defragmentedAtMs: number | null = null;
  #longestReplay = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** It waits for the open snapshots, and the member neither answers nor writes meanwhile. */
  defragment(): void {
    this.#defragmentedAtMs = this.#openMs > 0 ? this.#clock.monotonicMs() : null;
  }

  /** @param sentAtMs when the store last took a byte of a full backup */
  check(sentAtMs: number): void {
    const nowMs = this.#clock.monotonicMs();
    const openMs = this.#openMs;
    if (openMs === 0) this.#defragmentedAtMs = null;

    for (const { kind, unreadSinceMs } of this.#held) {
      const unreadMs = nowMs - Math.max(unreadSinceMs ?? nowMs, kind === 'snapshot' ? sentAtMs : 0);
      assert(unreadMs <= UNREAD_MS_MAX[kind], `H11 violated: a ${kind} has not been read for ${unreadMs} ms`);
    }

    const blockedMs = nowMs - (this.#defragmentedAtMs ?? nowMs);
    const share = ((openMs - blockedMs) * this.growthBytesPerMs) / (QUOTA_BYTES - DATABASE_BYTES);
    assert(
      share <= QUOTA_SHARE_MAX,
      `H11 violated: a snapshot has cost ${share} of the room below the quota`,
    );
    assert(blockedMs <= BLOCKED_MS_MAX, `H11 violated: a defragmentation has waited for ${blockedMs} ms`);
    if (!this.hasDisk) return;

    assert(
      openMs <= OPEN_WITH_DISK_MS_MAX,
      `H11 violated: a snapshot is open for ${openMs} ms beside a free disk`,
    );
    assert(this.#longestReplay <= REPLAY_MAX, `H11 violated: ${this.#longestReplay} revisions were replayed`);
  }

  connect(): StreamClient {
    const { model: etcd } = this;
    const member = etcd.members[0];
    assert(member !== undefined, 'etcd has a member');

    const options = { etcd, member, clock: this.#clock, latencyMs: () => 1, isReachable: () => true };
    const client = createFollowedClient(options);
    const closed = new AbortController();
    const own = (signal: AbortSignal): AbortSignal => AbortSignal.any([signal, closed.signal]);

    return {
      ...client,
      status: async (signal) => await this.#answer(await client.status(signal), signal),
      quotaBytes: () => Promise.resolve(QUOTA_BYTES),
      snapshot: (signal) => this.#hold('snapshot', this.#send(own(signal)), own(signal)),
      watchAll: (start, signal) => {
        this.#longestReplay = Math.max(this.#longestReplay, etcd.revision - Number(start));
        return this.#hold('watch', client.watchAll(start, signal), own(signal));
      },
      close: () => {
        closed.abort();
        client.close();
      },
    };
  }

  get #openMs(): number {
    const nowMs = this.#clock.monotonicMs();
    const snapshots = [...this.#held].filter(({ kind }) => kind === 'snapshot');
    return Math.max(0, ...snapshots.map(({ openedAtMs }) => nowMs - openedAtMs));
  }

  async #answer(status: EtcdStatus, signal: AbortSignal): Promise<EtcdStatus> {
    while (this.#defragmentedAtMs !== null && !signal.aborted) await this.#clock.sleep(100, signal);
    if (signal.aborted) throw new EtcdError('aborted', 'the call was aborted');

    const sizeBytes = DATABASE_BYTES + Math.round(this.#openMs * this.growthBytesPerMs);
    return { ...status, dbSizeBytes: sizeBytes, dbSizeInUseBytes: sizeBytes };
  }

  async *#send(signal: AbortSignal): AsyncGenerator<Uint8Array> {
    this.snapshots += 1;
    const data = Buffer.concat([await databaseOf(this.model.current.store), unusedPages()], DATABASE_BYTES);

    for (let at = 0; at < data.byteLength; at += MESSAGE_BYTES) {
      await this.#clock.sleep(MESSAGE_MS, signal);
      if (signal.aborted) throw new EtcdError('aborted', 'the snapshot was aborted');
      yield data.subarray(at, at + MESSAGE_BYTES);
    }
    yield createHash('sha256').update(data).digest();
  }

  async *#hold<T>(kind: Held['kind'], stream: AsyncIterable<T>, signal: AbortSignal): AsyncGenerator<T> {
    const held: Held = { kind, openedAtMs: this.#clock.monotonicMs(), unreadSinceMs: null };
    const release = (): void => void this.#held.delete(held);
    this.#held.add(held);
    signal.addEventListener('abort', release, { once: true });

    try {
      for await (const item of stream) {
        held.unreadSinceMs = this.#clock.monotonicMs();
        yield item;
        held.unreadSinceMs = null;
      }
    } finally {
      release();
    }
  }
}
