import type { WritableFile } from './file-port.ts';

/** Smaller chunks are collected into writes of this size, because each write has a fixed cost. */
const WRITE_BYTES = 512 * 1024;
/** A chunk of this size is written as it is. */
const LARGE_BYTES = 2 * WRITE_BYTES;

/**
 * Streams a database into an empty file. Another thread writes while `chunks` receives, unpacks and checks what follows,
 * so it must not change a chunk that it has yielded. No write is under way once this has settled.
 */
export async function fillFile(
  file: WritableFile,
  chunks: AsyncIterable<Uint8Array>,
  onWritten?: (doneBytes: number) => void,
): Promise<void> {
  let doneBytes = 0;
  const write = async (bytes: Uint8Array): Promise<void> => {
    await file.writeAt(bytes, doneBytes);
    doneBytes += bytes.length;
    onWritten?.(doneBytes);
  };
  let writing = Promise.resolve();
  try {
    for await (const bytes of collected(chunks)) {
      await writing;
      writing = write(bytes);
      // The next `await writing` throws the error.
      writing.catch(() => undefined);
    }
  } finally {
    await writing;
  }
}

/** Two buffers take turns, so a result stays valid while the next one is made. */
async function* collected(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void, undefined> {
  const buffers = Buffer.allocUnsafe(2 * WRITE_BYTES);
  let start = 0;
  let filled = 0;
  for await (const chunk of chunks) {
    for (let rest = chunk; rest.length > 0; ) {
      if (filled === 0 && rest.length >= LARGE_BYTES) {
        yield rest;
        break;
      }
      const part = rest.subarray(0, WRITE_BYTES - filled);
      buffers.set(part, start + filled);
      filled += part.length;
      rest = rest.subarray(part.length);
      if (filled < WRITE_BYTES) continue;
      yield buffers.subarray(start, start + filled);
      start = WRITE_BYTES - start;
      filled = 0;
    }
  }
  if (filled > 0) yield buffers.subarray(start, start + filled);
}
