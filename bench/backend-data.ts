import { BUCKETS, META } from '../src/backup/backend/backend.ts';
import { revisionKey } from '../src/backup/backend/revision-key.ts';
import { sealSnapshot } from '../src/backup/backend/snapshot-file.ts';
import type { SpliceBatch } from '../src/backup/backend/splice.ts';
import { BoltWriter } from '../src/backup/bolt/writer.ts';
import { type EtcdEvent, type RevisionEvents, readEvent } from '../src/backup/format/events.ts';
import { encodeFields } from '../src/etcd/protobuf.ts';
import { createLocalFile } from '../src/runtime/machine/local-file.ts';
import { scatteringWriter } from '../test/backup/bolt/scattered-pages.ts';
import { recordedPuts } from './recording.ts';

const VALUE_BYTES = 1000;
/** Three keys fit on a 4 KiB page. */
export const KEYS_PER_MIB = 768;
const BATCH_REVISIONS = 1000;
/** No lease may end during a benchmark. */
const LEASE_SECONDS = 24n * 3600n;

interface Put {
  readonly key: Uint8Array | string;
  readonly value: Uint8Array;
  readonly createRevision: bigint;
  readonly revision: bigint;
  readonly version: bigint;
  readonly lease?: bigint;
}

/** What the keys of a snapshot hold, by their index. The leases have the IDs from 1 to `leases`, and 0 is none. */
export interface Content {
  readonly leases: number;
  leaseOf(index: number): number;
  valueOf(index: number): Uint8Array;
}

const keyValue = ({ key, value, createRevision, revision, version, lease = 0n }: Put): Buffer =>
  encodeFields([
    [1, key],
    [2, createRevision],
    [3, revision],
    [4, version],
    [5, value],
    ...(lease === 0n ? [] : [[6, lease] as const]),
  ]);

const putEvent = (put: Put): Buffer => encodeFields([[2, keyValue(put)]]);

function deleteEvent(key: Uint8Array, revision: bigint): Buffer {
  const tombstone = keyValue({ key, value: Buffer.of(), createRevision: 0n, revision, version: 0n });
  return encodeFields([
    [1, 1n],
    [2, tombstone],
  ]);
}

/**
 * Repeats recorded writes as the `count` revisions that follow `after`.
 * @param log.before the writes that the store already has
 */
export function* replayed(
  recorded: readonly EtcdEvent[],
  log: { readonly before: readonly EtcdEvent[]; readonly after: bigint; readonly count: number },
): Generator<RevisionEvents> {
  const living = new Map<string, Pick<Put, 'createRevision' | 'version'>>();
  const remember = ({ type, key, createRevision, version }: EtcdEvent): void => {
    if (type === 'put') living.set(String(Buffer.from(key)), { createRevision, version });
    else living.delete(String(Buffer.from(key)));
  };
  for (const event of log.before) remember(event);

  for (let index = 0; index < log.count; index += 1) {
    const { type, key, value } = recorded[index % recorded.length] ?? readEvent(new Uint8Array());
    const revision = log.after + BigInt(index + 1);
    const { createRevision = revision, version = 0n } = living.get(String(Buffer.from(key))) ?? {};
    const event =
      type === 'put'
        ? putEvent({ key, value, createRevision, revision, version: version + 1n })
        : deleteEvent(key, revision);

    remember(readEvent(event));
    yield { revision, events: [event] };
  }
}

let objects: Buffer | undefined;

/** Cuts the recorded Kubernetes objects into equally long pieces. */
export function recordedPiece(number: number, bytes: number): Buffer {
  objects ??= Buffer.concat(recordedPuts().map(({ value }) => value));
  const start = (number * bytes) % (objects.byteLength - bytes);
  return objects.subarray(start, start + bytes);
}

const RECORDED: Content = {
  leases: 0,
  leaseOf: () => 0,
  valueOf: (index) => recordedPiece(index + 2, VALUE_BYTES),
};

/** Key number `index` is created at revision `index` + 2. */
function putOf(index: number, revision: bigint, version: bigint, value: Uint8Array): Put {
  const key = `bench/${String(index).padStart(10, '0')}`;
  return { key, value, createRevision: BigInt(index + 2), revision, version };
}

/** Generates a log that overwrites the first `events` keys in order. */
export function* batchesAfter(revision: bigint, events: number): Generator<SpliceBatch> {
  for (let from = 0; from < events; from += BATCH_REVISIONS) {
    const revisions = Array.from({ length: Math.min(BATCH_REVISIONS, events - from) }, (_, offset) => {
      const next = revision + BigInt(from + offset + 1);
      const value = recordedPiece(Number(next), VALUE_BYTES);
      return { revision: next, events: [putEvent(putOf(from + offset, next, 2n, value))] };
    });
    yield { revisions, leases: [] };
  }
}

/**
 * Writes a snapshot file.
 * @param options.isAged whether all revisions but the last are compacted, and the pages lie in random order
 */
export async function writeFull(
  path: string,
  keys: number,
  { content = RECORDED, isAged = false }: { readonly content?: Content; readonly isAged?: boolean } = {},
): Promise<void> {
  const file = await createLocalFile(path);
  const writer = isAged
    ? await scatteringWriter(file, 4096, Math.ceil(keys / 3))
    : new BoltWriter(file, 4096);
  writer.begin(BUCKETS.key);
  for (let index = 0; index < keys; index += 1) {
    const revision = BigInt(index + 2);
    const put = putOf(index, revision, 1n, content.valueOf(index));
    writer.append(
      revisionKey(revision, 0, false),
      keyValue({ ...put, lease: BigInt(content.leaseOf(index)) }),
    );
    await writer.drain();
  }

  writer.begin(BUCKETS.lease);
  for (let id = 1n; id <= content.leases; id += 1n) {
    const key = Buffer.alloc(8);
    key.writeBigUInt64BE(id);
    writer.append(
      key,
      encodeFields([
        [1, id],
        [2, LEASE_SECONDS],
      ]),
    );
  }

  writer.begin(BUCKETS.meta);
  writer.append(META.consistentIndex, Buffer.alloc(8, 1));
  for (const name of isAged ? [META.finishedCompactRevision, META.scheduledCompactRevision] : [])
    writer.append(name, revisionKey(BigInt(keys), 0, false));
  await writer.finish();
  await sealSnapshot(file);
  await file.sync();
  await file.close();
}
