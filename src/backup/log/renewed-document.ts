import * as z from 'zod';
import { HOUR_MS } from '../../base/duration.ts';
import { encodeDocument } from '../format/documents.ts';
import { periodKey } from '../format/object-keys.ts';
import { type ArchiveStore, throwIfAborted } from '../store/store-port.ts';
import { readSideDocument } from './side-document.ts';

/*
 * Some documents are written every 20 s. A bucket with versions keeps every write, a lock forbids their deletion, and
 * MinIO advises at most 10,000 for one key. So there, such a document moves to a new key in each period, and its usual key
 * holds a pointer. Whoever writes to the usual key last decides, so readers compare no clocks (rule H2).
 */

const FORMAT = 'etcd-mesos pointer';
/** A period's key gets 720 versions, and the usual key as many in four months. */
const PERIOD_MS = 4 * HOUR_MS;

const pointerSchema = z.strictObject({
  format: z.literal(FORMAT),
  version: z.literal(1),
  period: z.number().int().min(0),
});
type Pointer = z.infer<typeof pointerSchema>;

interface Document {
  readonly format: string;
}

export interface RenewOptions {
  /** The time that chooses the period. Without it, the document goes to its usual key, where release 0.10 finds it. */
  readonly movesAtMs?: number | undefined;
  readonly signal: AbortSignal;
}

export const orPointer = <T>(schema: z.ZodType<T>): z.ZodType<T | Pointer> =>
  z.union([schema, pointerSchema]);

const isPointer = (document: Document | null): document is Pointer => document?.format === FORMAT;

/** @param read decodes one object with a schema from {@link orPointer}, and returns `null` if there is none */
export async function readRenewed<T extends Document>(
  key: string,
  read: (key: string) => Promise<T | Pointer | null>,
): Promise<Exclude<T, Pointer> | null> {
  const first = await read(key);
  const found = isPointer(first) ? await read(periodKey(key, first.period)) : first;

  return isPointer(found) ? null : (found as Exclude<T, Pointer> | null);
}

/** Returns `null` if the document is absent or damaged. */
export async function readRenewedSide<T extends Document>(
  store: ArchiveStore,
  key: string,
  schema: z.ZodType<T>,
  signal: AbortSignal,
): Promise<Exclude<T, Pointer> | null> {
  return await readRenewed<T>(key, async (name) => {
    const { document } = await readSideDocument({ store }, name, orPointer(schema), signal);
    return document ?? null;
  });
}

export async function putRenewed(
  store: ArchiveStore,
  key: string,
  document: object,
  { movesAtMs, signal }: RenewOptions,
): Promise<void> {
  const put = async (name: string, content: object): Promise<void> => {
    await store.put(name, encodeDocument(content), { ifAbsent: false, signal });
  };
  if (movesAtMs === undefined || !store.capabilities.keepsVersions) return await put(key, document);

  const period = Math.floor(movesAtMs / PERIOD_MS);
  await put(periodKey(key, period), document);

  // Another writer may have used the usual key meanwhile.
  const { document: pointer } = await readSideDocument({ store }, key, pointerSchema, signal);
  if (pointer?.period === period) return;

  await put(key, { format: FORMAT, version: 1, period });
  // A reader may just have read the former pointer.
  await removeOtherPeriods(store, key, [period, pointer?.period ?? period], signal);
}

/** What cannot be removed is tried again in the next period. */
async function removeOtherPeriods(
  store: ArchiveStore,
  key: string,
  periods: readonly number[],
  signal: AbortSignal,
): Promise<void> {
  const kept = new Set(periods.map((period) => periodKey(key, period)));

  try {
    for await (const object of store.list(`${key}-`, { signal })) {
      if (!kept.has(object.key)) await store.remove(object.key, signal);
    }
  } catch {
    throwIfAborted(signal);
  }
}
