import { createHash } from 'node:crypto';
import { RECORD_BYTES_MAX } from '../../protocol/record/stored-record.ts';
import { isDamage } from '../errors.ts';
import { TLS_KEY } from '../format/object-keys.ts';
import { type ArchiveStore, ArchiveStoreError, readWhole } from '../store/store-port.ts';

/** The format byte and the nonce, with which `tls/keys` begins. */
const HEAD_BYTES = 13;

/**
 * Copies the CAs' keys if they have changed. Returns why it has not, or `null`. Without the order key, nothing shows
 * which version is the newer one, so the copy's own is kept too.
 */
export async function copyKeys(
  { from, to }: { readonly from: ArchiveStore; readonly to: ArchiveStore },
  signal: AbortSignal,
): Promise<string | null> {
  for await (const { key } of from.list(`${TLS_KEY}-`, { signal })) {
    if ((await to.head(key, signal)) === null)
      await setKeysAside(to, await keysIn(from, signal, key), signal);
  }
  const keys = await keysIn(from, signal);
  if (keys === null) return null;
  const copied = await keysIn(to, signal);
  if (keys.byteLength > 0 && copied?.equals(keys) === true) return null;
  if (keys[0] !== 1 || !isOtherVersion(keys, copied)) return `${TLS_KEY} is damaged`;
  await setKeysAside(to, copied, signal);
  await to.put(TLS_KEY, keys, { ifAbsent: false, signal });
  return null;
}

/** Keeps a version of the keys under a name that no other version has. */
export async function setKeysAside(
  store: ArchiveStore,
  keys: Buffer | null,
  signal: AbortSignal,
): Promise<void> {
  if (keys === null || keys.byteLength === 0) return;
  const key = `${TLS_KEY}-${createHash('sha256').update(keys).digest('hex').slice(0, 16)}`;
  await store.put(key, keys, { ifAbsent: false, signal });
}

/** Each version is encrypted with a new nonce, so only a damaged one begins or ends like the one before. */
function isOtherVersion(keys: Buffer, copied: Buffer | null): boolean {
  const shares = (start: number, end?: number): boolean =>
    copied?.subarray(start, end).equals(keys.subarray(start, end)) === true;
  return keys.byteLength > 2 * HEAD_BYTES && !shares(0, HEAD_BYTES) && !shares(-HEAD_BYTES);
}

/** Returns no bytes if the archive's encryption shows that they are damaged. */
export async function keysIn(
  store: ArchiveStore,
  signal: AbortSignal,
  key = TLS_KEY,
): Promise<Buffer | null> {
  try {
    return await readWhole(store, key, { bytesMax: 2 * RECORD_BYTES_MAX, signal });
  } catch (error) {
    if (isDamage(error)) return Buffer.alloc(0);
    if (error instanceof ArchiveStoreError && error.code === 'not-found') return null;
    throw error;
  }
}
