import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import type { Clock } from '../../base/ports.ts';

/*
 * Waking up costs this process more than handling one small message does. So after a read, the next bytes are left in
 * the kernel for a moment.
 *
 * etcd must not notice. It calls a watch slow once the kernel's buffers are full and 128 more responses wait. Between
 * two ends on one host, Linux buffers over 2 MB from the start, so a burst would need 40 MB/s to fill them during a
 * pause. Across a network it begins with a tenth of that, so such a connection never pauses.
 */

export const READ_PAUSE_MS = 50;

/** Node.js reads this much at once. After a read of this size, more is waiting. */
const READ_BYTES_MAX = 64 * 1024;
/** A connection does not pause while it has had more than this within the current or the last period. */
const PERIOD_BYTES_MAX = 2 * 1024 * 1024;
const PERIOD_MS = 1_000;

/** `Socket.pause` goes on reading into a buffer, and so on waking up. Only the socket's handle can stop that. */
interface Handle {
  /** Whether the socket itself wants to read. */
  readonly reading: boolean;
  readStart(): void;
  readStop(): void;
}

/** Returns a stream with the same bytes. While few arrive, they come every {@link READ_PAUSE_MS}. */
export function batchReads(socket: Socket, clock: Clock): Duplex {
  if (socket.localAddress !== socket.remoteAddress) return socket;

  const stream = forward(socket);
  const isBusy = createTrafficMeter(clock);

  socket.on('data', (chunk: Buffer) => {
    if (!isBusy(chunk.length) && chunk.length < READ_BYTES_MAX) void pauseReads(socket, clock);
    if (!stream.push(chunk)) socket.pause();
  });
  return stream;
}

/** TLS and HTTP/2 take over the handle of a real socket, so they get a stream in front of it. */
function forward(socket: Socket): Duplex {
  const stream = new Duplex({
    allowHalfOpen: false,
    read: () => socket.resume(),
    write: (chunk: Buffer, _encoding, done) => socket.write(chunk, done),
    final: (done) => socket.end(done),
    destroy: (error, done) => {
      socket.destroy();
      done(error);
    },
  });

  socket.on('end', () => stream.push(null));
  socket.on('error', (error) => stream.destroy(error));
  // gRPC cannot reach the socket to do this itself.
  socket.unref();
  return stream;
}

/** Returns a function that counts bytes, and tells whether there are many. */
function createTrafficMeter(clock: Clock): (sizeBytes: number) => boolean {
  let periodStartMs = clock.monotonicMs();
  let periodBytes = 0;
  // A new connection has its handshakes and perhaps a backlog before it.
  let wasBusy = true;

  return (sizeBytes) => {
    const nowMs = clock.monotonicMs();
    if (nowMs - periodStartMs >= PERIOD_MS) {
      wasBusy = periodBytes > PERIOD_BYTES_MAX;
      periodStartMs = nowMs;
      periodBytes = 0;
    }

    periodBytes += sizeBytes;
    return wasBusy || periodBytes > PERIOD_BYTES_MAX;
  };
}

async function pauseReads(socket: Socket, clock: Clock): Promise<void> {
  const { _handle: handle } = socket as unknown as { readonly _handle: Handle | null };

  handle?.readStop();
  await clock.sleep(READ_PAUSE_MS);
  if (handle?.reading === true && !socket.destroyed) handle.readStart();
}
