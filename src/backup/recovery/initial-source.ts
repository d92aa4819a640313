import { crc32 } from 'node:zlib';
import { type DataFile, LEASE_COUNTS_MAX } from '../../protocol/recovery/jobs.ts';
import type { EtcdBackend } from '../backend/backend.ts';
import { recordsUpTo } from '../backend/key-list.ts';
import { isTombstone, laterOf } from '../backend/revision-key.ts';
import { checkTrailer } from '../backend/snapshot-file.ts';
import type { EditableFile } from '../bolt/file-port.ts';
import { fillWorkFile } from '../bolt/fill-work-file.ts';
import { openBolt } from '../bolt/reader.ts';
import { assertInitialArchive } from '../follow/ended-history.ts';
import { createHashCheck } from '../log/full-data.ts';
import { readEpochEnds } from '../restore/epoch-ends.ts';
import { checkFileSize, lacksHash, NO_HASH_NOTE } from '../restore/snapshot-check.ts';
import { ArchiveStoreError } from '../store/store-port.ts';
import { fromHead, openHistory } from './backup-source.ts';
import type { BuildPorts, SnapshotStream } from './build-ports.ts';
import { type AddNote, committedData, type SourceData } from './source-data.ts';
import { checkSize, checkVersion } from './suitability.ts';
import { WorkingCopy } from './working-copy.ts';

/** Loads the snapshot file or the other cluster's archive that `--initial-snapshot` names. */
export async function fromInitialSnapshot(
  isMove: boolean,
  ports: BuildPorts,
  note: AddNote,
): Promise<SourceData> {
  const data = await load(ports, note);
  // Clients wait during a move, so its hash comes first and brings the check with it.
  const moved = isMove && { origin: await originOf(data.copy) };
  await data.copy.check();
  if (!(await hasKeys(data.copy.backend)))
    note('The snapshot has no keys. Check that it was taken from the right cluster.');
  return { ...data, ...moved };
}

async function load(ports: BuildPorts, note: AddNote): Promise<SourceData> {
  const snapshot = await ports.initialSnapshot();
  if (snapshot.kind === 'archive') {
    const history = await openHistory(snapshot.store, null, ports, note);
    // The follower may have begun an epoch since the scheduler's check.
    await assertInitialArchive(history.archive, ports.signal);
    checkSize(history.ancestry.fulls.at(-1)?.document.sizeBytes ?? 0, ports.quotaBytes);

    // An earlier epoch may have got further than the newest.
    const ends = await readEpochEnds(history.archive, ports.signal);
    const reachedRevision = ends.map(({ revision }) => revision).reduce(laterOf, 0n);
    return { ...(await fromHead(history, ports)), reachedRevision };
  }
  const file = await download(snapshot, ports);
  if (lacksHash(file.sizeBytes)) note(NO_HASH_NOTE);
  const copy = await WorkingCopy.openUnchecked(file, ports);
  await checkVersion(copy.backend, ports.etcdVersion);
  return committedData(copy);
}

/** Describes the snapshot of a move, so that the scheduler can compare it with the old cluster (rule M3). */
async function originOf(copy: WorkingCopy): Promise<DataFile['origin']> {
  const { hash, largestBytes, largestRevision, largestKey } = await copy.measure();
  const { backend } = copy;
  const counts = new Map<bigint, number>();
  for await (const { ttlSeconds } of backend.leases())
    counts.set(ttlSeconds, (counts.get(ttlSeconds) ?? 0) + 1);
  const leases = [...counts].map(([ttl, count]) => ({ ttlSeconds: Number(ttl), count }));
  return {
    alarms: (await backend.alarms()).flatMap(({ alarm, memberId }) => (alarm === 'CORRUPT' ? memberId : [])),
    hash,
    largestBytes,
    largestRevision: String(largestRevision),
    largestKey,
    compactRevision: String(backend.compactRevision),
    authRevision: String(backend.authRevision),
    leases: leases.sort((one, other) => one.ttlSeconds - other.ttlSeconds).slice(0, LEASE_COUNTS_MAX),
  };
}

/** Checks the snapshot's hash as it arrives. */
async function download({ bytes, sizeBytes }: SnapshotStream, ports: BuildPorts): Promise<EditableFile> {
  const file = await ports.emptyFile();
  const hashes = sizeBytes !== null && lacksHash(sizeBytes) ? null : createHashCheck('the snapshot');
  let receivedBytes = 0;
  const received = async function* (): AsyncGenerator<Uint8Array, void, undefined> {
    for await (const part of bytes) {
      ports.signal.throwIfAborted();
      receivedBytes += part.length;
      checkFileSize(Math.max(sizeBytes ?? 0, receivedBytes), ports.quotaBytes);
      hashes?.update(part);
      yield part;
    }
    if (sizeBytes !== null && receivedBytes !== sizeBytes)
      throw new ArchiveStoreError(
        'unavailable',
        `the snapshot download ended after ${receivedBytes} of ${sizeBytes} bytes`,
      );
  };
  await fillWorkFile(
    file,
    received(),
    (doneBytes) => ports.onProgress({ step: 'reading the snapshot', doneBytes, totalBytes: sizeBytes }),
    ports.signal,
  );
  // Open the database first, so that a truncated or unrelated file is not reported as having a wrong hash.
  checkSize((await openBolt(file)).sizeBytes, ports.quotaBytes);
  if (hashes !== null && !lacksHash(receivedBytes)) checkTrailer(receivedBytes, hashes.trailer());
  return file;
}

async function hasKeys(backend: EtcdBackend): Promise<boolean> {
  const last = await backend.keys.last();
  if (last !== null && last.value.length > 0 && !isTombstone(last.key)) return true;
  // Checksums stand in for the keys, because the supervisor has no room for millions of keys.
  const present = new Set<number>();
  for await (const { key, isDeleted } of recordsUpTo(backend, backend.revision)) {
    if (isDeleted) present.delete(crc32(key) | 0);
    else present.add(crc32(key) | 0);
  }
  return present.size > 0;
}
