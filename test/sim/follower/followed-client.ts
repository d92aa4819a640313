import { createHash } from 'node:crypto';
import type { Clock } from '../../../src/base/ports.ts';
import type { HistoryClient } from '../../../src/etcd/history-client.ts';
import type { KeyValueFields } from '../../../src/etcd/messages.ts';
import { EtcdError, type EtcdStatus, type StreamClient, type WatchResponse } from '../../../src/etcd/port.ts';
import { watchAnswer } from '../../backup/watch-answer.ts';
import { AUTH_REVISION, databaseOf, eventsOf, hashOf } from '../model-backend.ts';
import type { FollowedEtcd, FollowedMember, History } from './followed-etcd.ts';

export interface FollowedClientOptions {
  readonly etcd: FollowedEtcd;
  readonly member: FollowedMember;
  readonly clock: Pick<Clock, 'sleep'>;
  readonly latencyMs: () => number;
  readonly isReachable: () => boolean;
}

const SNAPSHOT_MS = 100;
const RESPONSE_REVISIONS_MAX = 7;

/** Like gRPC, it reconnects without a word. Only a stream notices that its member has restarted. */
export function createFollowedClient(options: FollowedClientOptions): StreamClient & HistoryClient {
  const { etcd, member, clock, latencyMs, isReachable } = options;
  const memberId = String(etcd.members.indexOf(member) + 1);
  const closed = new AbortController();

  const applied = (signal: AbortSignal, starts = member.starts): History => {
    if (signal.aborted || closed.signal.aborted) throw new EtcdError('aborted', 'the call was aborted');
    if (!isReachable()) throw new EtcdError('unavailable', 'no route to the host');
    if (member.history === null || starts !== member.starts)
      throw new EtcdError('unavailable', 'the connection broke');
    return member.stalledAt ?? member.history;
  };
  const arrive = async (signal: AbortSignal): Promise<History> => {
    await clock.sleep(latencyMs());
    return applied(signal);
  };

  async function* watch(start: number, signal: AbortSignal): AsyncGenerator<WatchResponse> {
    const { clusterId } = await arrive(signal);
    const { starts } = member;
    const header = () => ({ clusterId, memberId, revision: BigInt(applied(signal, starts).store.revision) });
    yield watchAnswer(header(), [], { created: true });

    for (let next = start; ; ) {
      const { compactRevision, changes } = applied(signal, starts).store;
      if (next < compactRevision) {
        yield watchAnswer(header(), [], { cancelled: true, compactRevision: BigInt(compactRevision) });
        return;
      }

      const sent = changes.filter(({ revision }) => revision >= next).slice(0, RESPONSE_REVISIONS_MAX);
      next += sent.length;
      if (sent.length === 0) await etcd.changed(signal);
      else
        yield watchAnswer(
          header(),
          sent.flatMap((change) => [...eventsOf(change).events]),
        );
    }
  }

  return {
    status: async (signal) => describeStatus(await arrive(signal), memberId),
    get: async (key, revision, signal) => {
      await arrive(signal);
      while (applied(signal) === member.stalledAt) await etcd.changed(signal);
      return readKey(applied(signal), Buffer.from(key).toString(), Number(revision));
    },
    watchAll: (start, signal) => watch(Number(start), AbortSignal.any([signal, closed.signal])),
    // All of it fits into the buffers of a connection, so it arrives even if the member has gone.
    async *snapshot(signal) {
      const data = await databaseOf((await arrive(signal)).store);
      yield data;
      await clock.sleep(SNAPSHOT_MS, signal);
      yield createHash('sha256').update(data).digest();
    },
    hashKv: async (revision, signal) => {
      const history = await arrive(signal);
      etcd.isHashed = true;
      assertReadable(history, Number(revision));

      const { compactRevision } = history.store;
      if (Number(revision) === compactRevision) throw new EtcdError('compacted', 'it has been compacted');
      return {
        hash: await hashOf(history.store, Number(revision)),
        compactRevision: String(compactRevision),
      };
    },
    leaseTtl: () => Promise.resolve(null),
    authState: () => Promise.resolve({ isEnabled: false, revision: AUTH_REVISION }),
    close: () => closed.abort(),
  };
}

function assertReadable({ store }: History, revision: number): void {
  if (revision > store.revision) throw new EtcdError('future-revision', 'it is a future revision');
  if (revision < store.compactRevision) throw new EtcdError('compacted', 'it has been compacted');
}

function readKey(history: History, key: string, wanted: number): KeyValueFields | null {
  if (key === '') throw new EtcdError('other', 'key is not provided');
  const revision = wanted === 0 ? history.store.revision : wanted;
  assertReadable(history, revision);

  const write = history.writes.findLast((one) => one.key === key && one.revision <= revision);
  if (write === undefined || write.value === null) return null;

  const modRevision = BigInt(write.revision);
  const value = Buffer.from(write.value);
  return { key: Buffer.from(key), value, createRevision: modRevision, modRevision, version: 1n, lease: 0n };
}

function describeStatus({ clusterId, term, index, store }: History, memberId: string): EtcdStatus {
  return {
    version: '3.5.30',
    clusterId,
    memberId,
    leaderId: '1',
    isLearner: false,
    raftTerm: String(term),
    raftIndex: String(index),
    raftAppliedIndex: String(index),
    revision: String(store.revision),
    dbSizeBytes: store.fileBytes,
    dbSizeInUseBytes: store.fileBytes,
    errors: [],
    storageVersion: null,
    downgradeTo: null,
  };
}
