import { encodeDocument, type FullDocument } from '../../../src/backup/format/documents.ts';
import { fullDataKey, fullKey, fullName } from '../../../src/backup/format/object-keys.ts';
import type { Archive, Epoch } from '../../../src/backup/log/archive.ts';
import { never } from '../sample-log.ts';

export const DAY_MS = 86_400_000;
export const put = { ifAbsent: true, signal: never };

/** Stores a fake full backup with the given revision and date. */
export async function putFull(
  archive: Archive,
  epoch: Epoch,
  revision: bigint,
  day: number,
  etcdVersion = '3.5.30',
): Promise<string> {
  const atMs = Math.round(day * DAY_MS);
  const name = fullName(atMs, 1);
  const number = epoch.document.epoch;
  const document: FullDocument = {
    format: 'etcd-mesos full',
    version: 1,
    archiveId: archive.id,
    epoch: number,
    clusterId: epoch.document.clusterId,
    generation: 1,
    memberId: 'abc',
    etcdVersion,
    sizeBytes: 40,
    sha256: '0'.repeat(64),
    revision: String(revision),
    revisionAtLeast: String(revision),
    authRevision: '1',
    startedAtMs: atMs,
    finishedAtMs: atMs + 1000,
    reason: 'a test',
    madeFrom: null,
    lineage: null,
  };
  await archive.store.put(fullDataKey(number, name), Buffer.alloc(40), put);
  await archive.store.put(fullKey(number, name), encodeDocument(document), put);
  return name;
}
