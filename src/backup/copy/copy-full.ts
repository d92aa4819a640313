import { createHash } from 'node:crypto';
import { enterFull } from '../catalogue/stored-catalogue.ts';
import { ArchiveError, isDamage } from '../errors.ts';
import { encodeDocument, type FullDocument } from '../format/documents.ts';
import { fullDataKey, fullKey } from '../format/object-keys.ts';
import { type Archive, type Epoch, lineageOf } from '../log/archive.ts';
import { type Full, markThinned, readFull, verifyFull } from '../log/full.ts';
import { putData } from '../log/full-data.ts';
import { sizeOf } from '../log/log-segments.ts';
import { formatToWrite } from '../log/written-format.ts';
import { ArchiveStoreError } from '../store/store-port.ts';

/**
 * Copies a full backup with its name and times, and reads it back before it counts. Returns why the original is unusable,
 * or `null`. Safe to repeat, and to run twice at once.
 */
export async function copyFull(
  { name, document: original, isThinned }: Full,
  places: {
    readonly from: Archive;
    readonly to: Archive;
    /** The epoch in `to`. */
    readonly epoch: Epoch;
    readonly onProgress: (sizeBytes: number) => void;
  },
  signal: AbortSignal,
): Promise<string | null> {
  const { from, to, epoch, onProgress } = places;
  const key = fullDataKey(original.epoch, name);
  const data = async function* (): AsyncGenerator<Uint8Array, void, undefined> {
    let sizeBytes = 0;
    for await (const part of readFull(from, { name, document: original }, signal)) {
      sizeBytes += part.byteLength;
      onProgress(sizeBytes);
      yield part;
    }
  };
  let put: Pick<FullDocument, 'compressed'> | null = null;
  try {
    // An object is stored whole or not at all, so what an interrupted copier has left can be used.
    if ((await sizeOf(to, key, signal)) === null) put = await unlessExists(putData(to, key, data(), signal));
  } catch (error) {
    if (isDamage(error) || (error instanceof ArchiveError && error.code === 'missing')) return error.message;
    throw error;
  }
  try {
    const document: FullDocument = {
      ...original,
      compressed: put?.compressed ?? (await digestOf(to.store.read(key, { signal }))),
      version: formatToWrite(to),
      lineage: lineageOf(to, epoch),
    };
    await verifyFull(to, { name, document }, signal);
    if (isThinned) await markThinned(to, original.epoch, name, signal);
    const options = { ifAbsent: true, signal };
    await unlessExists(to.store.put(fullKey(original.epoch, name), encodeDocument(document), options));
    await enterFull(to, { name, document }, signal);
    return null;
  } catch (error) {
    if (!isDamage(error)) throw error;
    await to.store.remove(key, signal);
    throw new ArchiveError(
      'corrupt',
      `${to.store.place} has not kept a full backup intact: ${error.message}`,
    );
  }
}

async function unlessExists<T>(put: Promise<T>): Promise<T | null> {
  try {
    return await put;
  } catch (error) {
    if (!(error instanceof ArchiveStoreError && error.code === 'exists')) throw error;
    return null;
  }
}

async function digestOf(parts: AsyncIterable<Uint8Array>): Promise<NonNullable<FullDocument['compressed']>> {
  const hash = createHash('sha256');
  let sizeBytes = 0;
  for await (const part of parts) {
    hash.update(part);
    sizeBytes += part.byteLength;
  }
  return { sizeBytes, sha256: hash.digest('hex') };
}
