import * as z from 'zod';
import { decodeDocument, readDocument } from '../format/documents.ts';
import { LIFE_KEY } from '../format/object-keys.ts';
import type { Archive } from './archive.ts';
import { orPointer, putRenewed, readRenewed } from './renewed-document.ts';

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
  const document = await readRenewed<z.infer<typeof documentSchema>>(LIFE_KEY, async (key) => {
    const bytes = await readDocument(store, key, signal);
    return bytes && decodeDocument(orPointer(documentSchema), key, bytes);
  });
  return document?.sign ?? null;
}

/** @param options.mayMove whether it may leave its usual key, so that release 0.10 cannot read it */
export async function putSign(
  { store }: Archive,
  sign: SignOfLife,
  signal: AbortSignal,
  { mayMove = false } = {},
): Promise<void> {
  const movesAtMs = mayMove ? sign.atMs : undefined;
  await putRenewed(store, LIFE_KEY, { format: FORMAT, version: 1, sign }, { movesAtMs, signal });
}
