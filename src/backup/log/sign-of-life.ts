import * as z from 'zod';
import { decodeDocument, encodeDocument, readDocument } from '../format/documents.ts';
import { LIFE_KEY } from '../format/object-keys.ts';
import type { Archive } from './archive.ts';

const FORMAT = 'etcd-mesos life';

const signSchema = z.strictObject({
  epoch: z.number().int().min(1),
  /** Differs from one sign to the next. No reader compares it with a clock of its own (rule H2). */
  atMs: z.number(),
  /** Whether the cluster of this epoch has been uninstalled, and so will never write again. */
  hasEnded: z.boolean(),
});
/** What a scheduler leaves in a place while it has nothing else to write there (rule H8). */
export type SignOfLife = z.infer<typeof signSchema>;

const documentSchema = z.strictObject({ format: z.literal(FORMAT), version: z.literal(1), sign: signSchema });

/** Returns `null` if there is none. Rejects with an `ArchiveError` if it is damaged. */
export async function readSign({ store }: Archive, signal: AbortSignal): Promise<SignOfLife | null> {
  const bytes = await readDocument(store, LIFE_KEY, signal);
  return bytes && decodeDocument(documentSchema, LIFE_KEY, bytes).sign;
}

export async function putSign({ store }: Archive, sign: SignOfLife, signal: AbortSignal): Promise<void> {
  await store.put(LIFE_KEY, encodeDocument({ format: FORMAT, version: 1, sign }), {
    ifAbsent: false,
    signal,
  });
}
