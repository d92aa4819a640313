import * as z from 'zod';
import { uint64Text } from '../../protocol/identifiers.ts';
import { RAFT_KEY } from '../format/object-keys.ts';
import type { Archive } from '../log/archive.ts';
import { putRenewed, type RenewOptions, readRenewedSide } from '../log/renewed-document.ts';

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
  return await readRenewedSide(archive.store, RAFT_KEY, documentSchema, signal);
}

export async function putRaftPosition(
  { store }: Archive,
  stored: StoredPosition,
  options: RenewOptions,
): Promise<void> {
  await putRenewed(store, RAFT_KEY, { format: FORMAT, version: 1, ...stored }, options);
}
