import { constants, type Stats } from 'node:fs';
import { type FileHandle, open, stat } from 'node:fs/promises';
import {
  assertWithin,
  type PutOptions,
  type ReadOptions,
  throwIfAborted,
} from '../../backup/store/store-port.ts';

/** Reads and writes the files that store an archive's objects. File system errors are passed on unchanged. */

const FILE_MODE = 0o600;
const READ_BYTES = 256 * 1024;
/** Small chunks are buffered until they reach this size, and then written together. */
const WRITE_BYTES = 1024 * 1024;
/** Bytes written between syncs. One large sync could stall other writers on the same disk, such as etcd. */
const SYNC_BYTES = 16 * 1024 * 1024;

/** Writes a new file, syncs it to disk and returns its size. */
export async function writeNewFile(
  path: string,
  content: AsyncIterable<Uint8Array>,
  { signal, onSent }: Pick<PutOptions, 'signal' | 'onSent'>,
): Promise<number> {
  const file = new NewFile(await open(path, 'wx', FILE_MODE));
  let sizeBytes = 0;
  try {
    for await (const part of content) {
      throwIfAborted(signal);
      sizeBytes += part.byteLength;
      for (let at = 0; at < part.byteLength; at += WRITE_BYTES) {
        await file.write(part.subarray(at, at + WRITE_BYTES));
        onSent?.();
      }
    }
    throwIfAborted(signal);
    await file.finish();
  } finally {
    await file.close();
  }
  return sizeBytes;
}

/** Writes a file in the background while more data arrives. If a write fails, a later method call throws the error. */
class NewFile {
  readonly #file: FileHandle;
  #parts: Uint8Array[] = [];
  #partsBytes = 0;
  #writing: Promise<void> = Promise.resolve();
  #syncing: Promise<void> = Promise.resolve();
  #isSyncing = false;
  #unsyncedBytes = 0;

  constructor(file: FileHandle) {
    this.#file = file;
  }

  async write(part: Uint8Array): Promise<void> {
    this.#parts.push(part);
    this.#partsBytes += part.byteLength;
    if (this.#partsBytes < WRITE_BYTES) return;
    this.#unsyncedBytes += this.#partsBytes;
    await this.#writeParts();
    if (this.#unsyncedBytes >= SYNC_BYTES && !this.#isSyncing) await this.#syncWritten();
  }

  async finish(): Promise<void> {
    await this.#writeParts();
    await this.#writing;
    await this.#syncing;
    await this.#file.sync();
  }

  async close(): Promise<void> {
    await Promise.allSettled([this.#writing, this.#syncing]);
    await this.#file.close();
  }

  async #writeParts(): Promise<void> {
    await this.#writing;
    this.#writing = writeParts(this.#file, this.#parts);
    this.#writing.catch(() => undefined);
    [this.#parts, this.#partsBytes] = [[], 0];
  }

  async #syncWritten(): Promise<void> {
    await this.#syncing;
    [this.#isSyncing, this.#unsyncedBytes] = [true, 0];
    this.#syncing = this.#file.datasync().finally(() => {
      this.#isSyncing = false;
    });
    this.#syncing.catch(() => undefined);
  }
}

async function writeParts(file: FileHandle, parts: readonly Uint8Array[]): Promise<void> {
  if (parts.length === 0) return;
  let { bytesWritten: left } = await file.writev(parts);
  for (const part of parts) {
    const written = Math.min(left, part.byteLength);
    left -= written;
    if (written < part.byteLength) await file.writeFile(part.subarray(written));
  }
}

/** An append-only file. */
export class GrowingFile {
  readonly #path: string;
  readonly #file: FileHandle;
  #opened: Stats | undefined;
  #state: 'open' | 'broken' | 'closed' = 'open';

  private constructor(path: string, file: FileHandle) {
    this.#path = path;
    this.#file = file;
  }

  static async open(path: string): Promise<GrowingFile> {
    // With O_DSYNC a write also syncs. Each call that is saved is a trip to another thread.
    return new GrowingFile(
      path,
      await open(path, constants.O_WRONLY | constants.O_APPEND | constants.O_DSYNC),
    );
  }

  /** Appends the bytes and syncs them to disk. After one failure, all later calls reject. */
  async append(bytes: Uint8Array): Promise<void> {
    if (this.#state !== 'open') throw new Error(`the file is ${this.#state}`);
    try {
      // `writeFile` would write, and so sync, every 512 KiB.
      await writeParts(this.#file, [bytes]);
      await this.#assertSameFile();
    } catch (error) {
      this.#state = 'broken';
      throw error;
    }
  }

  async close(): Promise<void> {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    await this.#file.close();
  }

  /** Throws if the path no longer refers to the open file, because further appends would be lost. */
  async #assertSameFile(): Promise<void> {
    this.#opened ??= await this.#file.stat();
    const [opened, onDisk] = [this.#opened, await stat(this.#path)];
    if (opened.ino === onDisk.ino && opened.dev === onDisk.dev) return;
    throw new Error(`${this.#path} was replaced by another file`);
  }
}

/** @param key the object's key, for error messages */
export async function* readFileParts(
  path: string,
  key: string,
  { range, signal }: ReadOptions,
): AsyncGenerator<Uint8Array, void, undefined> {
  throwIfAborted(signal);
  const file = await open(path, 'r');
  try {
    const sizeBytes = (await file.stat()).size;
    assertWithin(key, range, sizeBytes);
    let offset = range?.offset ?? 0;
    const end = range === undefined ? sizeBytes : offset + range.length;
    while (offset < end) {
      throwIfAborted(signal);
      const buffer = Buffer.allocUnsafe(Math.min(READ_BYTES, end - offset));
      const { bytesRead } = await file.read(buffer, 0, buffer.byteLength, offset);
      if (bytesRead === 0) throw new Error(`unexpected end of file at byte ${offset} of ${end}`);
      offset += bytesRead;
      yield buffer.subarray(0, bytesRead);
    }
  } finally {
    await file.close();
  }
}
