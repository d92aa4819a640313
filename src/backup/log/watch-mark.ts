import * as z from 'zod';
import { etcdId, uint64Text } from '../../protocol/identifiers.ts';
import { encodeDocument } from '../format/documents.ts';
import { endMarkKey, WATCH_KEY } from '../format/object-keys.ts';
import { type Archive, type Epoch, reopenArchive } from './archive.ts';
import { putRenewed, type RenewOptions, readRenewedSide } from './renewed-document.ts';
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
  epoch: Epoch,
  signal: AbortSignal,
): Promise<WatchMark | null> {
  return await readMark(archive, WATCH_KEY, epoch, signal);
}

/** @param options.mayMove whether it may leave its usual key, so that release 0.10 cannot read it */
export async function putWatchMark(
  archive: Archive,
  epoch: Epoch,
  mark: WatchMark,
  signal: AbortSignal,
  { mayMove = false } = {},
): Promise<void> {
  await putMark(archive, WATCH_KEY, epoch, mark, { movesAtMs: mayMove ? mark.atMs : undefined, signal });
}

/** Keeps the last mark of an epoch that ends, because the next epoch's archiver overwrites it. Safe to repeat. */
export async function keepEndMark(archive: Archive, epoch: Epoch, signal: AbortSignal): Promise<void> {
  const { document } = epoch;
  const mark = (await readWatchMark(archive, epoch, signal)) ?? { revision: 0n, atMs: document.createdAtMs };

  await putMark(archive, endMarkKey(document.epoch), epoch, mark, { signal });
}

/** Returns `null` if the document is absent or damaged. */
export async function readEndMark(
  archive: Archive,
  epoch: Epoch,
  signal: AbortSignal,
): Promise<WatchMark | null> {
  return await readMark(archive, endMarkKey(epoch.document.epoch), epoch, signal);
}

export async function copyEndMark(
  from: Archive,
  to: Archive,
  epoch: number,
  signal: AbortSignal,
): Promise<void> {
  const key = endMarkKey(epoch);
  const { document } = await readSideDocument(from, key, documentSchema, signal);

  if (document !== undefined) await to.store.put(key, encodeDocument(document), { ifAbsent: false, signal });
}

async function readMark(
  archive: Archive,
  key: string,
  { document: { epoch, clusterId } }: Epoch,
  signal: AbortSignal,
): Promise<WatchMark | null> {
  const document = await readRenewedSide(archive.store, key, documentSchema, signal);
  if (document?.epoch !== epoch || document.clusterId !== clusterId) return null;

  return { revision: BigInt(document.revision), atMs: document.atMs };
}

async function putMark(
  archive: Archive,
  key: string,
  { document: { epoch, clusterId } }: Epoch,
  { revision, atMs }: WatchMark,
  options: RenewOptions,
): Promise<void> {
  // The directory may have been emptied, or replaced by a different mount.
  await reopenArchive(archive, options.signal);

  const document = { format: FORMAT, version: 1, epoch, clusterId, revision: String(revision), atMs };
  await putRenewed(archive.store, key, document, options);
}
