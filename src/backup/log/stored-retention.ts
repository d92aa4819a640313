import * as z from 'zod';
import { command, sentences } from '../../base/message.ts';
import { NO_THINNING } from '../../protocol/options/thinning.ts';
import { readCatalogue } from '../catalogue/stored-catalogue.ts';
import { ArchiveError, isDamage } from '../errors.ts';
import { decodeDocument, encodeDocument, readDocument } from '../format/documents.ts';
import { RETENTION_PREFIX, retentionKey, retentionVersionOf } from '../format/object-keys.ts';
import { ArchiveStoreError, readWhole } from '../store/store-port.ts';
import { damageOf } from '../store/unreadable-parts.ts';
import { type Archive, reopenArchive } from './archive.ts';
import type { Full } from './full.ts';

/*
 * What every pruning of a place must keep. Schedulers, copiers and commands change it at the same time, so each change
 * creates the next version, and only one of two writers can. The earlier versions then get the same content, so that the
 * loss of the newest brings no shorter retention back.
 */

const FORMAT = 'etcd-mesos retention';
const BYTES_MAX = 1024 * 1024;
/** A writer that is this many changes behind could create a deleted version again. */
const VERSIONS_KEPT = 20;
const TRIES_MAX = 10;
const UNPINNED_MAX = 100;

const count = z.number().int().min(0);
const pinSchema = z.strictObject({ name: z.string(), epoch: count, full: z.string(), atMs: z.number() });
export type Pin = z.infer<typeof pinSchema>;

export const thinningSchema = z.strictObject({ daily: count, weekly: count, monthly: count });

/** Release 0.6 stops pruning at a field that it does not know, so anything new belongs in another document. */
const retentionSchema = z.strictObject({
  thinning: thinningSchema,
  /** Only release 0.6 raises it. Its copier shortens the rule of a copy whose value is lower than the original's. */
  confirmedAtMs: z.number(),
  /** What is kept with its log. */
  window: z.strictObject({ keepFulls: count.min(1), keepMs: count }).nullable(),
  pins: z.array(pinSchema).readonly(),
  /** The last pins that an operator has removed. A copy gives up no pin that is merely absent. */
  unpinned: z.array(pinSchema).readonly(),
});
export type Retention = z.infer<typeof retentionSchema>;

export interface StoredRetention extends Retention {
  /** 0 if nothing is stored. */
  readonly version: number;
}

const NOTHING: Retention = { thinning: NO_THINNING, confirmedAtMs: 0, window: null, pins: [], unpinned: [] };

const documentSchema = z.strictObject({
  format: z.literal(FORMAT),
  version: z.literal(1),
  retention: retentionSchema,
});

const encode = ({ version: _, ...retention }: StoredRetention): Buffer =>
  encodeDocument(documentSchema.parse({ format: FORMAT, version: 1, retention }));

/** Rejects with an {@link ArchiveError} (`corrupt`) if it is damaged or unreadable. It never takes an older version. */
export async function readRetention({ store }: Archive, signal: AbortSignal): Promise<StoredRetention> {
  try {
    const listed = await Array.fromAsync(store.list(RETENTION_PREFIX, { signal }));
    const newest = listed.findLast(({ key }) => retentionVersionOf(key) > 0);
    if (newest === undefined) return { ...NOTHING, version: 0 };
    const bytes = await readWhole(store, newest.key, {
      bytesMax: BYTES_MAX,
      version: newest.version,
      signal,
    });
    const { retention } = decodeDocument(documentSchema, newest.key, bytes);
    return { ...retention, version: retentionVersionOf(newest.key) };
  } catch (error) {
    const { message, hint } = isDamage(error) ? error : await damageOf(store, error, signal);
    const text = `nothing in ${store.place} is pruned, because its rule and pins cannot be read: ${message}`;
    throw new ArchiveError('corrupt', text, { ...(hint !== undefined && { hint }) });
  }
}

/** A thinned backup, or the catalogue, shows that the absence of this document is a loss (rule E7). */
export async function assertNotLost(
  archive: Archive,
  { version }: StoredRetention,
  fulls: readonly Full[],
  signal: AbortSignal,
): Promise<void> {
  if (version > 0) return;
  if (!fulls.some(({ isThinned }) => isThinned) && !(await readCatalogue(archive, signal)).catalogue.keepsOld)
    return;
  throw new ArchiveError(
    'corrupt',
    `nothing in ${archive.store.place} is pruned, because it has thinned or pinned backups, but its rule and pins are missing`,
    { hint: sentences`See what a new rule would delete: ${command('backup prune --keep-thinned RULE')}` },
  );
}

/** Applies `change` to the newest version, again if another writer was faster. Writes nothing if nothing changes. */
export async function changeRetention(
  archive: Archive,
  change: (stored: StoredRetention) => Partial<Retention> | Promise<Partial<Retention>>,
  signal: AbortSignal,
): Promise<StoredRetention> {
  for (let tries = 1; ; tries += 1) {
    const stored = await readRetention(archive, signal);
    const next = { ...stored, ...(await change(stored)), version: stored.version + 1 };
    if (encode(next).equals(encode(stored))) return stored;

    // The directory may have been emptied, or replaced by a different mount.
    await reopenArchive(archive, signal);
    try {
      await archive.store.put(retentionKey(next.version), encode(next), { ifAbsent: true, signal });
    } catch (error) {
      if (error instanceof ArchiveStoreError && error.code === 'exists' && tries < TRIES_MAX) continue;
      throw error;
    }
    if (next.version > VERSIONS_KEPT)
      await archive.store.remove(retentionKey(next.version - VERSIONS_KEPT), signal);
    await spreadToEarlier(archive, next, signal);
    return next;
  }
}

/** Brings the earlier versions up to date, and writes the newest again where objects may expire by their age. */
export async function renewRetention(
  archive: Archive,
  stored: StoredRetention,
  signal: AbortSignal,
): Promise<void> {
  const { store } = archive;
  await spreadToEarlier(archive, stored, signal);
  if (stored.version === 0 || !store.capabilities.mayExpire) return;
  await store.put(retentionKey(stored.version), encode(stored), { ifAbsent: false, signal });
}

async function spreadToEarlier(
  { store }: Archive,
  newest: StoredRetention,
  signal: AbortSignal,
): Promise<void> {
  if (newest.version <= 1) return;

  const bytes = encode(newest);
  try {
    for (const { key, version } of await Array.fromAsync(store.list(RETENTION_PREFIX, { signal }))) {
      if (retentionVersionOf(key) === 0 || retentionVersionOf(key) >= newest.version) continue;
      const found = await readDocument(store, key, signal, version);
      if (found !== null && !bytes.equals(found)) await store.put(key, bytes, { ifAbsent: false, signal });
    }
  } catch (error) {
    // The newest version holds, and the next renewal tries again.
    if (signal.aborted || !(error instanceof ArchiveStoreError || isDamage(error))) throw error;
  }
}

export const hasPin = (pins: readonly Pin[], { name, full, atMs }: Pin): boolean =>
  pins.some((pin) => pin.name === name && pin.full === full && pin.atMs === atMs);

export const isPinOf = (pin: Pin, { name, document }: Pick<Full, 'name' | 'document'>): boolean =>
  pin.full === name && pin.epoch === document.epoch;

export function withoutPins(
  { pins, unpinned }: Retention,
  isRemoved: (pin: Pin) => boolean,
): Pick<Retention, 'pins' | 'unpinned'> {
  return {
    pins: pins.filter((pin) => !isRemoved(pin)),
    unpinned: [...unpinned, ...pins.filter(isRemoved)].slice(-UNPINNED_MAX),
  };
}
