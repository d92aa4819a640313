import { HASH_BYTES } from '../../../src/backup/backend/snapshot-file.ts';
import { SalvageError } from '../../../src/backup/recovery/salvage-error.ts';
import type { Clock } from '../../../src/base/ports.ts';
import type { DraftJob } from '../../../src/member/recovery/recovery-disk.ts';
import type { ModelData } from '../memory-recovery-disk.ts';
import { databaseOf, storeOf } from '../model-backend.ts';
import type { ModelEtcd } from '../model-etcd.ts';
import { applyPayload, copyOfData, type DataDirectory } from '../model-raft.ts';
import { applyToStore, type KeyStore } from '../model-store.ts';
import type { RandomStream } from '../prng.ts';

export interface ModelDataOptions {
  /** The supervisor's clock, which stops when the supervisor is killed. */
  readonly clock: Clock;
  readonly random: RandomStream;
  readonly etcd: ModelEtcd;
  readonly slot: string;
  readonly dataOf: (epoch: number) => DataDirectory | undefined;
  readonly saveDraft: (job: DraftJob, data: DataDirectory) => void;
  /** Returns the path. */
  readonly saveTrial: (data: DataDirectory) => string;
}

/** Reads logs, salvages disks and writes drafts in the etcd model. Each step takes time, so that it can be interrupted. */
export function createModelData({
  clock,
  random,
  etcd,
  slot,
  dataOf,
  saveDraft,
  saveTrial,
}: ModelDataOptions): ModelData {
  const founderOf = async (
    { members: initialCluster, token }: Pick<DraftJob, 'members' | 'token'>,
    snapshot: Uint8Array,
    alarm?: string,
  ): Promise<DataDirectory> => {
    await clock.sleep(random.between(5, 300));
    const own = initialCluster.find(({ name }) => name === slot);
    if (own === undefined) throw new Error(`${slot} is not one of the initial members`);
    const store = await storeOf(snapshot.subarray(0, -HASH_BYTES));
    if (alarm) applyToStore(store, { kind: 'alarm', memberId: alarm, alarm: 'CORRUPT', raised: true });
    return etcd.createFounder({ initialCluster, token, peerUrl: own.peerUrl }, store);
  };
  return {
    readLog: async (epoch, signal) => {
      await clock.sleep(random.between(5, 300), signal);
      const { log = [], clusterId = null, memberId = null } = dataOf(epoch) ?? {};
      const { term = 0, index = 0 } = log.at(-1) ?? {};
      const reading =
        clusterId === null
          ? { last: null, damage: 'the log is missing' }
          : { last: { term: String(term), index: String(index) }, damage: null };
      return { reading, clusterId, memberId };
    },
    salvage: async (epoch, extent, base, { signal }) => {
      await clock.sleep(random.between(100, 2_000), signal);
      signal.throwIfAborted();
      const data = dataOf(epoch);
      if (data === undefined) throw new SalvageError('damaged', 'the log is missing');
      if (
        data.databaseDamage === 'torn-and-purged' ||
        (data.databaseDamage === 'torn' && base === 'database')
      )
        throw new SalvageError('damaged', 'the database is torn');
      const committed = storeAt(data, data.commit);
      const store = extent === 'committed' ? committed : storeAt(data, data.log.length);
      return { bytes: await databaseOf(store), committedRevision: BigInt(committed.revision) };
    },
    writeTrial: async (job, snapshot, alarm) => saveTrial(await founderOf(job, snapshot, alarm)),
    writeDraft: async (job, snapshot) => {
      const data = await founderOf(job, snapshot);
      saveDraft(job, data);
      return { clusterId: data.clusterId, memberId: data.memberId };
    },
  };
}

/** Returns a copy of the member's store with the log applied up to `index`. */
export function storeAt(data: DataDirectory, index: number): KeyStore {
  const copy = copyOfData(data);
  for (const { payload } of data.log.slice(data.applied, index)) applyPayload(copy, payload);
  return copy.store;
}
