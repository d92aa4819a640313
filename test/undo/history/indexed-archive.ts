import { tombstoneOf } from '../../../src/backup/backend/key-value.ts';
import { INDEX_PREFIX } from '../../../src/backup/format/object-keys.ts';
import { Indexer } from '../../../src/backup/key-index/indexer.ts';
import type { Archive, Epoch } from '../../../src/backup/log/archive.ts';
import { encodeFields } from '../../../src/etcd/protobuf.ts';
import { INDEX_RULES } from '../../../src/undo/summary/edit-marks.ts';
import { eventsOf, type ModelRecord } from '../../backup/backend/history-model.ts';
import { fixedClock, never, sampleWriter } from '../../backup/sample-log.ts';
import type { RandomStream } from '../../sim/prng.ts';
import { encrypted } from '../kube-values.ts';

/* A random Kubernetes, with every kind of write that an index treats in its own way. */

export const START_MS = Date.UTC(2026, 0, 1);

const OBJECTS = [
  ...[
    'deployments/shop/web',
    'deployments/bank/api',
    'configmaps/shop/flags',
    'secrets/shop/db',
    'minions/n1',
  ],
  ...['pods/shop/a', 'pods/shop/b', 'jobs/shop/report', 'namespaces/shop', 'example.com/events/shop/party'],
  'secrets/shop/sh.helm.release.v1.web.v1',
];
const ROUTINE = ['leases/kube-system/scheduler', 'leases/kube-node-lease/n1', 'events/shop/web.1'];

interface Living {
  readonly created: bigint;
  version: bigint;
  replicas: number;
  isOwned: boolean;
  isMarked: boolean;
  isEncrypted: boolean;
  clientMs: number;
  systemMs: number;
}

/** One revision a second, from revision 2 on. */
export function randomCluster(random: RandomStream, count: number, etcdPrefix = '/registry'): ModelRecord[] {
  const living = new Map<string, Living>();
  const paths = (all: readonly string[]): string[] => all.map((path) => `${etcdPrefix}/${path}`);
  const keys = [...paths(OBJECTS), ...paths(ROUTINE), ...paths(ROUTINE), '/app/plain', 'flat'];
  const records: ModelRecord[] = [];

  for (let revision = 2n; revision < count + 2; revision += 1n) {
    const written = new Set([random.pick(keys), ...(random.chance(0.05) ? [random.pick(keys)] : [])]);

    for (const [subRevision, key] of [...written].entries()) {
      const known = living.get(key);
      const place = { revision, subRevision, key };
      if (known !== undefined && random.chance(0.07)) {
        living.delete(key);
        records.push({ ...place, isDelete: true, record: tombstoneOf(Buffer.from(key)) });
        continue;
      }

      const object = changed(
        known ?? newObject(key, revision, random),
        START_MS + 1000 * Number(revision),
        random,
      );
      living.set(key, object);
      const fields = [key, object.created, revision, object.version, storedValue(object, revision)];
      const record = encodeFields(fields.map((field, at) => [at + 1, field] as const));
      records.push({ ...place, isDelete: false, record });
    }
  }
  return records;
}

function newObject(key: string, created: bigint, random: RandomStream): Living {
  const isOwned = random.chance(/\/(pods|jobs)\//.test(key) ? 0.7 : 0.1);
  const clientMs = START_MS + 1000 * Number(created);
  return {
    created,
    version: 0n,
    replicas: 1,
    isOwned,
    isMarked: false,
    isEncrypted: false,
    clientMs,
    systemMs: 0,
  };
}

function changed(before: Living, nowMs: number, random: RandomStream): Living {
  const object = { ...before, version: before.version + 1n, isEncrypted: random.chance(0.02) };

  if (random.chance(0.15)) return { ...object, replicas: random.integer(1, 3), clientMs: nowMs };
  if (random.chance(0.04)) return { ...object, isOwned: !object.isOwned };
  if (random.chance(0.04)) return { ...object, isMarked: !object.isMarked };
  // An undo takes the times back, and the verdict on it depends on the last write of the status.
  if (random.chance(0.08))
    return { ...object, replicas: random.integer(1, 3), systemMs: object.systemMs - random.pick([0, 1000]) };
  return { ...object, systemMs: nowMs };
}

function storedValue(object: Living, revision: bigint): string {
  if (object.isEncrypted) return encrypted(String(revision));

  const timeOf = (ms: number): string => new Date(ms).toISOString();
  const metadata = {
    uid: String(object.created),
    ownerReferences: object.isOwned
      ? [{ apiVersion: 'apps/v1', kind: 'ReplicaSet', name: 'r', uid: 'r' }]
      : [],
    deletionTimestamp: object.isMarked ? timeOf(START_MS) : undefined,
    managedFields: [
      { manager: 'kubectl', time: timeOf(object.clientMs), fieldsV1: { 'f:spec': { 'f:replicas': {} } } },
      {
        manager: 'kubelet',
        time: timeOf(object.systemMs),
        subresource: 'status',
        fieldsV1: { 'f:status': {} },
      },
    ],
  };
  return JSON.stringify({
    kind: 'Any',
    metadata,
    spec: { replicas: object.replicas },
    status: { at: object.systemMs },
  });
}

/** Logs the records in segments of up to eleven revisions. Some are late, the clock steps back, and missing revisions become gaps. */
export async function logRecords(
  place: { readonly archive: Archive; readonly epoch: Epoch },
  records: readonly ModelRecord[],
  random: RandomStream,
): Promise<void> {
  let last = BigInt(place.epoch.document.parent?.forkRevision ?? 0);
  const clock = { ...fixedClock, monotonicMs: () => Number(last) };
  const writer = await sampleWriter(place, 1, { segmentBytesMax: 1e9, segmentAgeMsMax: 10, clock });

  for (const each of eventsOf(records)) {
    const { revision } = each;
    const reason = writer.position.sequence === 0 ? 'begin' : 'compacted';
    if (revision > last + 1n)
      await writer.writeGap({ reason, from: String(last + 1n), to: String(revision - 1n) });
    last = revision;

    const atMs = START_MS + 1000 * Number(revision) - (random.chance(0.01) ? 90_000 : 0);
    const late = random.chance(0.02) ? { earliestMs: atMs - 5000 } : {};
    await writer.write({ atMs, leases: [], revisions: [{ ...each, ...late }] });
  }
  await writer.close();
}

export function smallIndexer(): Indexer {
  return new Indexer(INDEX_RULES, () => Promise.resolve(), { stretchRevisions: 25, joined: 3 });
}

export async function indexKeysOf({ store }: Archive): Promise<string[]> {
  return await Array.fromAsync(store.list(INDEX_PREFIX, { signal: never }), ({ key }) => key);
}
