import { type FileHandle, open } from 'node:fs/promises';
import type { ServerResponse } from 'node:http';
import type { ReadableStreamBYOBReader } from 'node:stream/web';
import { describeError } from '../../base/errors.ts';
import { written } from '../../member/response-writing.ts';

/* Serves large files through one reused buffer. Allocating a buffer for each chunk takes four times the CPU time. */

const CHUNK_BYTES = 512 * 1024;

/** Creates a stream that reads into its reader's buffer. The file is opened on the first read. */
export function fileStream(path: string): ReadableStream<Uint8Array> {
  let opened: Promise<FileHandle> | null = null;
  const close = async (): Promise<void> => await (await opened)?.close();
  return new ReadableStream({
    type: 'bytes',
    autoAllocateChunkSize: CHUNK_BYTES,
    async pull(controller) {
      const request = controller.byobRequest;
      if (!(request?.view instanceof Uint8Array)) return;
      const { view } = request;
      opened ??= open(path);
      let bytesRead = 0;
      try {
        ({ bytesRead } = await (await opened).read(view));
      } finally {
        if (bytesRead === 0) await close();
      }
      if (bytesRead === 0) controller.close();
      request.respond(bytesRead);
    },
    cancel: close,
  });
}

/** Sends the response if its body is a {@link fileStream}. Otherwise, does nothing and returns `false`. */
export async function sendFileResponse(response: Response, outgoing: ServerResponse): Promise<boolean> {
  const reader = fileReaderOf(response);
  if (reader === null) return false;
  outgoing.statusCode = response.status;
  outgoing.setHeaders(response.headers);
  try {
    for (let buffer = new ArrayBuffer(CHUNK_BYTES); !outgoing.destroyed; ) {
      const { done, value } = await reader.read(new Uint8Array(buffer));
      if (done) break;
      await written(outgoing, value);
      buffer = value.buffer;
    }
    outgoing.end();
    await reader.cancel();
  } catch (error) {
    const text = `the file cannot be read: ${describeError(error)}\n`;
    if (outgoing.headersSent) outgoing.destroy();
    else
      outgoing
        .writeHead(500, { 'content-type': 'text/plain', 'content-length': Buffer.byteLength(text) })
        .end(text);
  }
  return true;
}

function fileReaderOf(response: Response): ReadableStreamBYOBReader | null {
  if (response.headers.get('content-type') !== 'application/octet-stream') return null;
  try {
    return response.body?.getReader({ mode: 'byob' }) ?? null;
  } catch {
    // The body is an ordinary stream without BYOB support. This happens when a standby scheduler relays the file.
    return null;
  }
}
