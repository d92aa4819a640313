import type * as z from 'zod';
import { type ArchiveError, isDamage } from '../errors.ts';
import { decodeDocument } from '../format/documents.ts';
import { isNotFound, readWhole } from '../store/store-port.ts';
import { damageOf } from '../store/unreadable-parts.ts';
import type { Archive } from './archive.ts';

const BYTES_MAX = 8 * 1024 * 1024;

/** Has neither field if the document is absent. */
export interface SideDocument<T> {
  readonly document?: T;
  readonly damage?: ArchiveError;
}

/** Reads a document that no restore needs, so that its damage stops nothing. Rejects if the store fails. */
export async function readSideDocument<T>(
  { store }: Pick<Archive, 'store'>,
  key: string,
  schema: z.ZodType<T>,
  signal: AbortSignal,
): Promise<SideDocument<T>> {
  try {
    const bytes = await readWhole(store, key, { bytesMax: BYTES_MAX, signal });
    return { document: decodeDocument(schema, key, bytes) };
  } catch (error) {
    if (isNotFound(error)) return {};
    return { damage: isDamage(error) ? error : await damageOf(store, error, signal) };
  }
}
