import { createCipheriv, randomBytes } from 'node:crypto';
import type { ReadableFile } from '../bolt/file-port.ts';
import type { WorkFile } from '../restore/work-directory.ts';

type NamelessFile = Pick<WorkFile, 'readAt' | 'writeAt' | 'remove'>;

/** Creates a file on the local disk that no crash leaves behind. Rejects if the disk cannot spare `sizeBytes`. */
export type CreateSnapshotFile = (sizeBytes: number) => Promise<NamelessFile>;

const BLOCK_BYTES = 16;
const KEY_BYTES = 32;

/**
 * A snapshot, or its rest, on the local disk. It is encrypted with a key that only this object has. The cipher detects
 * no damage, so whoever reads it must check the snapshot's own hash.
 */
export class LocalSnapshot implements ReadableFile {
  sizeBytes = 0;
  readonly #file: NamelessFile;
  readonly #key = randomBytes(KEY_BYTES);

  constructor(file: NamelessFile) {
    this.#file = file;
  }

  /** After a failure, the earlier bytes can still be read, but nothing more may be appended. */
  async append(bytes: Uint8Array): Promise<void> {
    await this.#file.writeAt(this.#transform(bytes, this.sizeBytes), this.sizeBytes);
    this.sizeBytes += bytes.byteLength;
  }

  async readAt(target: Uint8Array, offset: number): Promise<number> {
    const wanted = target.subarray(0, Math.max(0, this.sizeBytes - offset));
    const length = await this.#file.readAt(wanted, offset);

    target.set(this.#transform(wanted.subarray(0, length), offset));
    return length;
  }

  /** Never rejects. */
  async remove(): Promise<void> {
    await this.#file.remove().catch(() => undefined);
  }

  /** In counter mode, encrypting and decrypting are the same, and can begin at any offset. */
  #transform(bytes: Uint8Array, offset: number): Buffer {
    const counter = Buffer.alloc(BLOCK_BYTES);
    counter.writeBigUInt64BE(BigInt(Math.floor(offset / BLOCK_BYTES)), BLOCK_BYTES / 2);

    const cipher = createCipheriv('aes-256-ctr', this.#key, counter);
    cipher.update(Buffer.alloc(offset % BLOCK_BYTES));
    return cipher.update(bytes);
  }
}
