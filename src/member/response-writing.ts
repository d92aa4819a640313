import type { ServerResponse } from 'node:http';

/** Resolves once the kernel has taken the chunk, or the connection has closed. */
export function written(outgoing: ServerResponse, chunk: Uint8Array): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      outgoing.off('close', done);
      resolve();
    };
    outgoing.once('close', done).write(chunk, done);
  });
}
