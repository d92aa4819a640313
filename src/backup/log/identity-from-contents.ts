import { ArchiveError, isDamage } from '../errors.ts';
import {
  type ArchiveFormat,
  decodeDocument,
  type FullDocument,
  fullDocumentSchema,
  type Lineage,
  readDocument,
  type SegmentHeader,
} from '../format/documents.ts';
import { fullOf, fullsPrefix, logPrefix, sequenceOf } from '../format/object-keys.ts';
import { readSegment } from '../format/segment.ts';
import { type ArchiveStore, ArchiveStoreError } from '../store/store-port.ts';

/** The data needed to reconstruct `archive.json` and `epoch.json`. */
export interface Identity {
  readonly archiveId: string;
  readonly clusterId: string;
  readonly lineage: Lineage;
  /** The format of the object that was read. An upgraded archive may therefore need its upgrade again. */
  readonly version: ArchiveFormat;
}

/** The search for the lost metadata reads at most this many full backups and this many segments. */
const READ_MAX = 16;

/**
 * Recovers the contents of a lost `epoch.json` or `archive.json`. Every full backup and segment stores a copy of this
 * data. Returns `null` if no readable copy is found.
 */
export async function identityFromContents(
  store: ArchiveStore,
  epoch: number,
  signal: AbortSignal,
): Promise<Identity | null> {
  // The newest backups are the last that a lifecycle rule freezes.
  const fulls = (await Array.fromAsync(store.list(fullsPrefix(epoch), { signal }))).toReversed();
  const segments = store.list(logPrefix(epoch), { expected: READ_MAX, signal });
  const kinds = [
    { objects: fulls, isOne: (key: string) => fullOf(key) !== null, read: readFullDocument },
    { objects: segments, isOne: (key: string) => sequenceOf(key) !== null, read: readHeader },
  ];
  for (const { objects, isOne, read } of kinds) {
    let count = 0;
    for await (const { key } of objects) {
      if (!isOne(key)) continue;
      const found = await unlessDamaged(async () => await read(store, key, signal));
      if (found?.lineage != null && found.epoch === epoch) return { ...found, lineage: found.lineage };
      count += 1;
      if (count === READ_MAX) break;
    }
  }
  return null;
}

type Source = Pick<FullDocument | SegmentHeader, 'archiveId' | 'epoch' | 'clusterId' | 'lineage' | 'version'>;

async function readFullDocument(
  store: ArchiveStore,
  key: string,
  signal: AbortSignal,
): Promise<Source | null> {
  const bytes = await readDocument(store, key, signal);
  return bytes === null ? null : decodeDocument(fullDocumentSchema, key, bytes);
}

async function readHeader(store: ArchiveStore, key: string, signal: AbortSignal): Promise<Source | null> {
  for await (const item of readSegment(key, store.read(key, { signal }))) {
    return item.kind === 'header' ? item.header : null;
  }
  return null;
}

/** Returns `null` if the object is damaged or has just been deleted. */
async function unlessDamaged(read: () => Promise<Source | null>): Promise<Source | null> {
  try {
    return await read();
  } catch (error) {
    const isGone = error instanceof ArchiveStoreError && error.code === 'not-found';
    if (isGone || isDamage(error) || (error instanceof ArchiveError && error.code === 'unsupported'))
      return null;
    throw error;
  }
}
