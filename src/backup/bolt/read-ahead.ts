import type { ReadableFile } from './file-port.ts';

const CHUNK_BYTES = 1024 * 1024;

/**
 * Yields a file's content. Another thread reads the next chunk while the caller works on the current one. Each chunk is
 * valid only until the next one is requested.
 */
export async function* readAhead(file: ReadableFile): AsyncGenerator<Buffer, void, undefined> {
  const { sizeBytes } = file;
  const buffers = [0, 1].map(() => Buffer.allocUnsafe(Math.min(CHUNK_BYTES, sizeBytes)));
  const read = async (offset: number): Promise<Buffer> => {
    const target = (buffers.reverse()[0] as Buffer).subarray(0, sizeBytes - offset);
    return target.length === 0 ? target : target.subarray(0, await file.readAt(target, offset));
  };
  let chunk = await read(0);
  for (let offset = chunk.length; chunk.length > 0; offset += chunk.length) {
    const next = read(offset);
    // The `await` below throws the error, unless the caller has stopped.
    next.catch(() => undefined);
    yield chunk;
    chunk = await next;
  }
}
