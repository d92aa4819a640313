import { writeSync } from 'node:fs';
import type { Socket } from 'node:net';

/**
 * Writes to the socket's non-blocking file descriptor, and returns the number of bytes that the kernel accepted. Unlike
 * `socket.write`, this function keeps no reference to the bytes, so the caller can reuse the buffer at once.
 *
 * Node.js has no public way to get the descriptor. If the descriptor is unavailable or the write fails, this function
 * returns 0. The caller then uses `socket.write`, which also reports any error.
 */
export function writeNow(socket: Socket, bytes: Uint8Array): number {
  const fd = (socket as { _handle?: { fd?: number } | null })._handle?.fd ?? -1;
  try {
    return fd < 0 ? 0 : writeSync(fd, bytes);
  } catch {
    return 0;
  }
}
