import { RECORD_BYTES_MAX } from '../../protocol/record/stored-record.ts';
import { isDamage } from '../errors.ts';
import { TLS_KEY } from '../format/object-keys.ts';
import { type ArchiveStore, ArchiveStoreError, readWhole } from '../store/store-port.ts';

/** The format byte and the nonce, with which `tls/keys` begins. */
const HEAD_BYTES = 13;

/**
 * Copies the CAs' keys if they have changed. Returns why it has not, or `null`.
 * @param opens checks them with the order key, if that is at hand
 */
export async function copyKeys(
  { from, to }: { readonly from: ArchiveStore; readonly to: ArchiveStore },
  opens: ((bytes: Uint8Array) => Promise<boolean>) | undefined,
  signal: AbortSignal,
): Promise<string | null> {
  const keys = await keysIn(from, signal);
  if (keys === null) return null;
  const copied = await keysIn(to, signal);
  if (keys.byteLength > 0 && copied?.equals(keys) === true) return null;
  const isSound = keys[0] === 1 && (await (opens?.(keys) ?? isOtherVersion(keys, copied)));
  if (!isSound) return `${TLS_KEY} is damaged`;
  await to.put(TLS_KEY, keys, { ifAbsent: false, signal });
  return null;
}

/** Each version is encrypted with a new nonce, so only a damaged one begins or ends like the one before. */
function isOtherVersion(keys: Buffer, copied: Buffer | null): boolean {
  const shares = (start: number, end?: number): boolean =>
    copied?.subarray(start, end).equals(keys.subarray(start, end)) === true;
  return keys.byteLength > 2 * HEAD_BYTES && !shares(0, HEAD_BYTES) && !shares(-HEAD_BYTES);
}

/** Returns no bytes if the archive's encryption shows that they are damaged. */
async function keysIn(store: ArchiveStore, signal: AbortSignal): Promise<Buffer | null> {
  try {
    return await readWhole(store, TLS_KEY, { bytesMax: 2 * RECORD_BYTES_MAX, signal });
  } catch (error) {
    if (isDamage(error)) return Buffer.alloc(0);
    if (error instanceof ArchiveStoreError && error.code === 'not-found') return null;
    throw error;
  }
}
