import * as z from 'zod';
import { etcdId, uint64Text } from '../../protocol/identifiers.ts';
import { encodeDocument } from '../format/documents.ts';
import { WATCH_KEY } from '../format/object-keys.ts';
import { type Archive, type Epoch, reopenArchive } from './archive.ts';
import { readSideDocument } from './side-document.ts';

const FORMAT = 'etcd-mesos watch';

/** Says that the cluster had no later revision than this one at that time. */
export interface WatchMark {
  readonly revision: bigint;
  readonly atMs: number;
}

const documentSchema = z.strictObject({
  format: z.literal(FORMAT),
  version: z.literal(1),
  epoch: z.number().int().min(1),
  clusterId: etcdId,
  revision: uint64Text,
  atMs: z.number(),
});

/** Returns `null` if the document is absent, damaged or about another epoch. */
export async function readWatchMark(
  archive: Archive,
  { document: { epoch, clusterId } }: Epoch,
  signal: AbortSignal,
): Promise<WatchMark | null> {
  const { document } = await readSideDocument(archive, WATCH_KEY, documentSchema, signal);
  if (document?.epoch !== epoch || document.clusterId !== clusterId) return null;

  return { revision: BigInt(document.revision), atMs: document.atMs };
}

export async function putWatchMark(
  archive: Archive,
  { document: { epoch, clusterId } }: Epoch,
  { revision, atMs }: WatchMark,
  signal: AbortSignal,
): Promise<void> {
  // The directory may have been emptied, or replaced by a different mount.
  await reopenArchive(archive, signal);

  const document = { format: FORMAT, version: 1, epoch, clusterId, revision: String(revision), atMs };
  await archive.store.put(WATCH_KEY, encodeDocument(document), { ifAbsent: false, signal });
}
