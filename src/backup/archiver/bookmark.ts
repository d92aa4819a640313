import * as z from 'zod';
import { uint64Text } from '../../protocol/identifiers.ts';
import { positionSchema } from '../follow/raft-position.ts';
import { encodeDocument } from '../format/documents.ts';
import { readSideDocument } from '../log/side-document.ts';
import type { ArchiveStore } from '../store/store-port.ts';
import type { SpoolStorage } from './spool.ts';

const KEY = 'bookmark.json';
const FORMAT = 'etcd-mesos bookmark';

const bookmarkSchema = z.object({
  archiveId: z.string(),
  epoch: z.number().int(),
  clusterId: z.string(),
  /** The log has at least reached this revision. */
  revision: uint64Text,
  /** What the first location had, if the second was behind. */
  archived: uint64Text.optional(),
  /** No later revision was written before this time. */
  atMs: z.number(),
  /** A follower's. */
  position: positionSchema.optional(),
});
/** Tells a service that starts while its first location is away where to begin the spool (rule F11). */
export type Bookmark = z.infer<typeof bookmarkSchema>;

const documentSchema = z.object({ format: z.literal(FORMAT), bookmark: bookmarkSchema });

/** Returns `null` if it is absent, damaged, or about another epoch. Rejects if the disk fails. */
export async function readBookmark(
  { bookmarks: store }: SpoolStorage,
  { archiveId, epoch }: Pick<Bookmark, 'archiveId' | 'epoch'>,
  signal: AbortSignal,
): Promise<Bookmark | null> {
  const bookmark = store && (await readAnyBookmark(store, signal));
  return bookmark?.archiveId === archiveId && bookmark.epoch === epoch ? bookmark : null;
}

/** Returns `null` if it is absent or damaged. Rejects if the disk fails. */
export async function readAnyBookmark(store: ArchiveStore, signal: AbortSignal): Promise<Bookmark | null> {
  const { document } = await readSideDocument({ store }, KEY, documentSchema, signal);
  return document?.bookmark ?? null;
}

export async function putBookmark(
  { bookmarks }: SpoolStorage,
  bookmark: Bookmark,
  signal: AbortSignal,
): Promise<void> {
  await bookmarks?.put(KEY, encodeDocument({ format: FORMAT, bookmark }), { ifAbsent: false, signal });
}
