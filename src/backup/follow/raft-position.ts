import * as z from 'zod';
import { uint64Text } from '../../protocol/identifiers.ts';
import { encodeDocument } from '../format/documents.ts';
import { RAFT_KEY } from '../format/object-keys.ts';
import type { Archive } from '../log/archive.ts';
import { readSideDocument } from '../log/side-document.ts';

const FORMAT = 'etcd-mesos raft';

export const positionSchema = z.strictObject({ term: uint64Text, index: uint64Text, revision: uint64Text });
/** The last entry that a member had applied after a linearizable read, and its revision then. */
export type RaftPosition = z.infer<typeof positionSchema>;

const documentSchema = z.strictObject({
  format: z.literal(FORMAT),
  version: z.literal(1),
  epoch: z.number().int().min(1),
  /** Of the writer. From a later one, an idle follower learns that it is fenced. */
  generation: z.number().int().min(1),
  position: positionSchema,
});
export type StoredPosition = Omit<z.infer<typeof documentSchema>, 'format' | 'version'>;

/** Returns `null` if the document is absent or damaged, because a history can be recognised without it. */
export async function readRaftPosition(
  archive: Archive,
  signal: AbortSignal,
): Promise<StoredPosition | null> {
  const { document } = await readSideDocument(archive, RAFT_KEY, documentSchema, signal);
  return document ?? null;
}

export async function putRaftPosition(
  { store }: Archive,
  stored: StoredPosition,
  signal: AbortSignal,
): Promise<void> {
  const bytes = encodeDocument({ format: FORMAT, version: 1, ...stored });
  await store.put(RAFT_KEY, bytes, { ifAbsent: false, signal });
}
