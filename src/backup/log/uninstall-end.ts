import * as z from 'zod';
import { etcdId, uint64Text } from '../../protocol/identifiers.ts';
import { decodeDocument, encodeDocument, readDocument } from '../format/documents.ts';
import { UNINSTALL_KEY } from '../format/object-keys.ts';
import type { Archive } from './archive.ts';
import { readSign } from './sign-of-life.ts';

const FORMAT = 'etcd-mesos uninstall';

const endSchema = z.strictObject({
  epoch: z.number().int().min(1),
  clusterId: etcdId,
  /** From this time on, too many members had ended to leave a majority. */
  stoppedAtMs: z.number(),
  /** Each revision includes every write that was acknowledged before its time. Oldest first. */
  revisions: z.array(z.strictObject({ revision: uint64Text, atMs: z.number() })).max(64),
});
/** What the scheduler saw while an uninstall stopped the members. It bounds the loss of a later restore (rule E1). */
export type UninstallEnd = z.infer<typeof endSchema>;

const documentSchema = z.strictObject({ format: z.literal(FORMAT), version: z.literal(1), end: endSchema });

/**
 * Returns `null` if there is none, or if the cluster has shown a sign of life since. Rejects with an `ArchiveError` if it
 * is damaged.
 */
export async function readUninstallEnd(archive: Archive, signal: AbortSignal): Promise<UninstallEnd | null> {
  const bytes = await readDocument(archive.store, UNINSTALL_KEY, signal);
  if (bytes === null) return null;

  const { end } = decodeDocument(documentSchema, UNINSTALL_KEY, bytes);
  const sign = await readSign(archive, signal);
  return sign?.hasEnded === true && sign.epoch === end.epoch ? end : null;
}

/** @param end `null` removes what an earlier uninstall has left */
export async function putUninstallEnd(
  { store }: Archive,
  end: UninstallEnd | null,
  signal: AbortSignal,
): Promise<void> {
  if (end === null) return await store.remove(UNINSTALL_KEY, signal);
  await store.put(UNINSTALL_KEY, encodeDocument({ format: FORMAT, version: 1, end }), {
    ifAbsent: false,
    signal,
  });
}
