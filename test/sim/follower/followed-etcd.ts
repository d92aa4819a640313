import { applyToStore, type Change, createKeyStore, type KeyStore } from '../model-store.ts';

/* An etcd that somebody else runs. It has no Raft log, only the numbers that a follower can see. */

/** What a cluster has committed. Each restore and each deleted data directory begins another. */
export interface History {
  readonly name: string;
  readonly clusterId: string;
  readonly store: KeyStore;
  /** Every write, also the inherited and the compacted ones. */
  readonly writes: Change[];
  term: number;
  index: number;
}

export interface FollowedMember {
  readonly host: string;
  /** `null` while it is down. */
  history: History | null;
  /** What it has applied, while it lags. */
  stalledAt: History | null;
  /** Each restart breaks its streams. */
  starts: number;
}

/** The Raft position of etcd 3.6 after `etcdutl snapshot restore`. */
const NEW_RAFT = { term: 2, index: 4 };
const BUMP = 1_000_000_000;
const SHARED_KEYS = 5;

export class FollowedEtcd {
  readonly members: readonly FollowedMember[];
  readonly histories: History[] = [];
  current: History;
  /** Whether any member has been asked for a hash. */
  isHashed = false;
  readonly #listeners = new Set<() => void>();

  constructor(size: number) {
    this.current = this.createEmpty('a1');
    this.members = Array.from({ length: size }, (_, index) => ({
      host: `10.0.0.${index + 1}`,
      history: this.current,
      stalledAt: null,
      starts: 0,
    }));
  }

  get revision(): number {
    return this.current.store.revision;
  }

  /** No two histories make the same write, because a follower could not tell them apart by it. */
  write(count = 1, history = this.current): void {
    const { name, store } = history;
    const lock = `lock of ${name}`;

    for (let left = count; left > 0; left -= 1) {
      const key = store.revision % 2 === 0 ? lock : `key ${store.revision % SHARED_KEYS}`;
      this.change(key, key === lock && store.values.has(lock) ? null : `${name} ${store.revision}`, history);
    }
  }

  /** @param value `null` deletes the key, which must exist */
  change(key: string, value: string | null, history = this.current): void {
    applyToStore(history.store, value === null ? { kind: 'delete', key } : { kind: 'put', key, value });
    history.writes.push({ revision: history.store.revision, key, value });
    history.index += 1;
    this.notify();
  }

  compact(revision: number, history = this.current): void {
    applyToStore(history.store, { kind: 'compact', revision });
    history.index += 1;
  }

  createEmpty(clusterId = this.current.clusterId): History {
    const name = `history ${this.histories.length + 1}`;
    const history: History = { name, clusterId, store: createKeyStore(), writes: [], ...NEW_RAFT };
    this.histories.push(history);
    return history;
  }

  /** Returns another etcd of one member. Its history is among this one's, so that the two make different writes. */
  createSeparate(clusterId: string): FollowedEtcd {
    const separate = new FollowedEtcd(1);
    separate.serve(this.createEmpty(clusterId));
    return separate;
  }

  /** `etcdutl snapshot restore` of a snapshot that was taken at this revision. */
  createRestored(revision: number): History {
    const history = this.createEmpty();

    for (const write of this.current.writes.filter((one) => one.revision <= revision)) {
      if (write.key === '') this.bump(history);
      else this.change(write.key, write.value, history);
    }
    return Object.assign(history, NEW_RAFT);
  }

  /** `--bump-revision` with `--mark-compacted` */
  bump(history: History): void {
    history.store.revision += BUMP - 1;
    this.change('', '', history);
    this.compact(history.store.revision, history);
  }

  /** Restarts every member on this history. */
  serve(history: History): void {
    this.current = history;
    for (const member of this.members) this.restart(member, history);
  }

  restart(member: FollowedMember, history: History | null): void {
    member.history = history;
    member.stalledAt = null;
    member.starts += 1;
    this.notify();
  }

  notify(): void {
    for (const listener of [...this.#listeners]) listener();
  }

  /** Resolves at the next change, or when `signal` aborts. */
  async changed(signal: AbortSignal): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const wake = (): void => resolve();
    this.#listeners.add(wake);
    signal.addEventListener('abort', wake);

    await promise;
    this.#listeners.delete(wake);
    signal.removeEventListener('abort', wake);
  }
}
