import { type AddressInfo, createConnection, createServer, type Socket } from 'node:net';

/** A proxy on loopback that can cut a connection after a number of bytes from the server. */
export interface CuttingProxy {
  readonly port: number;
  /** Cuts the next connection after this many bytes from the server. Later connections are not cut. */
  cutNextAfter(bytes: number): void;
  /**
   * Cuts the next connection at an offset from the end of an HTTP/2 frame. `frame` is a zero-based index, and
   * `offsetBytes` may be negative.
   */
  cutNextAtFrame(frame: number, offsetBytes: number): void;
  /** The number of bytes forwarded from the server on the most recent connection. */
  readonly passedBytes: number;
  /** The end offset of each HTTP/2 frame that the server sent on the most recent connection. */
  readonly frameEnds: readonly number[];
  close(): Promise<void>;
}

/** Returns the byte offset at which to cut, or infinity if the target frame has not arrived yet. */
type Cut = (frameEnds: readonly number[]) => number;
const NEVER: Cut = () => Number.POSITIVE_INFINITY;

export async function startCuttingProxy(targetPort: number): Promise<CuttingProxy> {
  let nextCut = NEVER;
  let passedBytes = 0;
  let frameEnds: readonly number[] = [];
  const open = new Set<Socket>();
  const server = createServer((client) => {
    const cut = nextCut;
    nextCut = NEVER;
    let passed = 0;
    const frames = createFrameMeter();
    frameEnds = frames.ends;
    const upstream = createConnection({ host: '127.0.0.1', port: targetPort });
    for (const socket of [client, upstream]) {
      open.add(socket);
      socket.on('error', () => undefined);
      socket.on('close', () => {
        open.delete(socket);
        client.destroy();
        upstream.destroy();
      });
    }
    client.on('data', (chunk) => upstream.write(chunk));
    upstream.on('data', (chunk: Buffer) => {
      frames.push(chunk);
      const left = Math.max(0, cut(frames.ends) - passed);
      const passing = chunk.subarray(0, Math.min(left, chunk.byteLength));
      passed += passing.byteLength;
      passedBytes = passed;
      // Close gracefully, so that the client receives every byte before the cut.
      if (left <= chunk.byteLength) client.end(passing, () => upstream.destroy());
      else client.write(passing);
    });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return {
    port: (server.address() as AddressInfo).port,
    cutNextAfter: (bytes) => {
      nextCut = () => bytes;
    },
    cutNextAtFrame: (frame, offsetBytes) => {
      nextCut = (ends) => (ends[frame] ?? Number.POSITIVE_INFINITY) + offsetBytes;
    },
    get passedBytes() {
      return passedBytes;
    },
    get frameEnds() {
      return frameEnds;
    },
    close: async () => {
      for (const socket of open) socket.destroy();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

const FRAME_HEAD_BYTES = 9;

/** Tracks HTTP/2 frame boundaries. Each frame has a 9-byte header that starts with a 3-byte payload length. */
function createFrameMeter() {
  const ends: number[] = [];
  let buffered = Buffer.alloc(0);
  /** The stream offset of the first byte in `buffered`. */
  let offset = 0;
  return {
    ends,
    push: (chunk: Buffer): void => {
      buffered = Buffer.concat([buffered, chunk]);
      for (;;) {
        const end = ends.at(-1) ?? 0;
        const skipped = Math.min(end - offset, buffered.byteLength);
        buffered = buffered.subarray(skipped);
        offset += skipped;
        if (offset < end || buffered.byteLength < FRAME_HEAD_BYTES) return;
        ends.push(offset + FRAME_HEAD_BYTES + buffered.readUIntBE(0, 3));
      }
    },
  };
}
