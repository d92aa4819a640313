import { createHash } from 'node:crypto';
import type { Clock } from '../../src/base/ports.ts';
import type { AlarmName } from '../../src/etcd/port.ts';
import type { OldMember } from '../../src/framework/recovery/recovery-ports.ts';
import type { AskPorts } from '../../src/proxy/members/member-report.ts';
import { AUTH_REVISION, databaseOf, hashOf } from './model-backend.ts';
import { alarmsOf, applyToStore, createKeyStore, type KeyStore } from './model-store.ts';
import type { RandomStream } from './prng.ts';

/* The old cluster of a move. It has a quorum or it has none, and its members share one store. */

export const OLD_URLS = ['http://10.0.8.1:2379', 'http://10.0.8.2:2379', 'http://10.0.8.3:2379'];
export const WRONG_VALUE = 'rotten';
const CLUSTER_ID = 'c0ffee';
const idOf = (url: string): string => 'abc'.charAt(OLD_URLS.indexOf(url));
const MEMBERS = OLD_URLS.map((url) => ({
  id: idOf(url),
  name: `old-${idOf(url)}`,
  peerUrls: [],
  clientUrls: [url],
  isLearner: false,
}));

export interface AlarmRequest {
  readonly memberId: string;
  readonly raised: boolean;
}

export interface OldEtcd {
  readonly store: KeyStore;
  hasQuorum: boolean;
  /** The next such request of a scheduler takes effect after this long, whether or not it still waits. */
  readonly lateMs: { raise: number; lift: number };
  /** The URL of the member whose disk has wrong values. */
  damaged: string | null;
  /** Whether that member also lacks a write. */
  isBehind: boolean;
  member(url: string): OldMember & Awaited<ReturnType<AskPorts['openEtcd']>>;
  /** Returns whether the write is acknowledged. */
  put(key: string): boolean;
  /** What an operator does with etcdctl. */
  setAlarm(memberId: string, alarm: AlarmName, raised: boolean): void;
}

/** @param onRequest called when a scheduler sends a request that changes the cluster */
export function createOldEtcd(
  clock: Clock,
  random: RandomStream,
  onRequest: (request: AlarmRequest) => void,
): OldEtcd {
  const store = createKeyStore();
  const answer = async <T>(needsQuorum: boolean, signal: AbortSignal, read: () => T): Promise<Awaited<T>> => {
    await clock.sleep(random.between(1, 20));
    if (needsQuorum && !old.hasQuorum) {
      await clock.sleep(7_000, signal);
      throw new Error('etcdserver: request timed out');
    }
    const value = await read();
    await clock.sleep(random.between(1, 20));
    return value;
  };
  const change = async (request: AlarmRequest, signal: AbortSignal): Promise<void> => {
    signal.throwIfAborted();
    onRequest(request);
    const kind = request.raised ? 'raise' : 'lift';
    const lateMs = old.lateMs[kind];
    old.lateMs[kind] = 0;
    const arrival = clock
      .sleep(lateMs)
      .then(() => answer(true, signal, () => old.setAlarm(request.memberId, 'CORRUPT', request.raised)));
    if (lateMs === 0) return await arrival;
    arrival.catch(() => undefined);
    await clock.sleep(2_000, signal);
    throw new Error('the connection was lost');
  };
  const copyFor = (url: string): KeyStore => {
    const copy = structuredClone(store);
    if (url === old.damaged) for (const change of copy.changes) Object.assign(change, { value: WRONG_VALUE });
    return copy;
  };
  const status = (url: string) => ({
    dbSizeBytes: 0,
    dbSizeInUseBytes: 0,
    ...{ clusterId: CLUSTER_ID, memberId: idOf(url), version: '3.4.23', raftTerm: '2', isLearner: false },
    raftIndex: String(store.revision),
    leaderId: old.hasQuorum ? 'b' : null,
    revision: String(store.revision - Number(url === old.damaged && old.isBehind)),
    errors: alarmsOf(store).map(
      ({ memberId, alarm }) => `memberID:${BigInt(`0x${memberId}`)} alarm:${alarm} `,
    ),
  });
  const old: OldEtcd = {
    store,
    hasQuorum: true,
    damaged: null,
    isBehind: false,
    lateMs: { raise: 0, lift: 0 },
    put: (key) => old.hasQuorum && applyToStore(store, { kind: 'put', key, value: key }) === null,
    setAlarm: (memberId, alarm, raised) =>
      void applyToStore(store, { kind: 'alarm', memberId, alarm, raised }),
    member: (url) => ({
      status: (signal) => answer(false, signal, () => status(url)),
      members: (signal) => answer(false, signal, () => MEMBERS),
      v2Keys: (signal) => answer(false, signal, () => 'off' as const),
      rightsOf: (_user, signal) => answer(true, signal, () => []),
      mayRead: (_key, signal) => answer(true, signal, () => true),
      confirmQuorum: (signal) => answer(true, signal, () => undefined),
      raiseAlarm: (memberId, _alarm, signal) => change({ memberId, raised: true }, signal),
      disarm: (memberId, _alarm, signal) => change({ memberId, raised: false }, signal),
      hashKv: (revision, signal) =>
        answer(false, signal, async () => ({
          hash: await hashOf(copyFor(url), Number(revision)),
          compactRevision: String(store.compactRevision),
        })),
      authState: (signal) => answer(true, signal, () => ({ isEnabled: false, revision: AUTH_REVISION })),
      keySizes: (_from, _count, signal) => answer(false, signal, () => ({ keys: [] })),
      async *snapshot(signal) {
        const copy = await answer(false, signal, () => copyFor(url));
        const database = await databaseOf(copy, undefined, alarmsOf(copy));
        await clock.sleep(random.between(50, 1_500), signal);
        yield database;
        yield createHash('sha256').update(database).digest();
      },
      close: () => undefined,
    }),
  };
  return old;
}
