import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { batchReads, READ_PAUSE_MS } from '../../../src/runtime/http/batch-reads.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { until } from '../../wait.ts';

const WAIT_MS = 10_000;
const MIB = 1024 * 1024;

/** A pause on this connection lasts until the test advances the clock. */
async function openConnection(localAddress = '127.0.0.1') {
  const server = createServer({ noDelay: true }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;

  const socket = connect({ host: '127.0.0.1', port, localAddress });
  const [[peer]] = await Promise.all([
    once(server, 'connection') as Promise<[Socket]>,
    once(socket, 'connect'),
  ]);
  const clock = createVirtualClock();
  const stream = batchReads(socket, clock);
  onTestFinished(() => {
    stream.destroy();
    peer.destroy();
    server.close();
  });

  const chunks: Buffer[] = [];
  stream.on('data', (chunk: Buffer) => chunks.push(chunk));

  const send = (bytes: string | Buffer) => new Promise((resolve) => peer.write(bytes, resolve));
  const receive = (sizeBytes: number) =>
    until(`${sizeBytes} bytes`, WAIT_MS, () => socket.bytesRead === sizeBytes);
  return { clock, socket, peer, stream, chunks, send, receive };
}

async function openPausedConnection() {
  const connection = await openConnection();
  await connection.clock.advance(1_000);
  await connection.send('a');
  await connection.receive(1);
  return connection;
}

test('a new connection does not pause', async () => {
  const { send, receive } = await openConnection();

  for (let count = 1; count <= 3; count += 1) {
    await send('a');
    await receive(count);
  }
});

test('what arrives during a pause stays in the kernel, and comes in one read', async () => {
  const { clock, socket, peer, stream, chunks, send, receive } = await openPausedConnection();

  await send('b');
  await send('c');
  // The round trip gives a socket that reads the time to do so.
  stream.write('ping');
  await once(peer, 'data');
  expect(socket.bytesRead).toBe(1);

  await clock.advance(READ_PAUSE_MS);
  await receive(3);
  expect(chunks.map(String)).toEqual(['a', 'bc']);
});

test('a busy connection does not pause until a quiet second has passed', async () => {
  const { clock, socket, peer, stream, send, receive } = await openConnection();
  await send(Buffer.alloc(3 * MIB));
  await receive(3 * MIB);

  await clock.advance(1_000);
  for (let count = 1; count <= 3; count += 1) {
    await send('a');
    await receive(3 * MIB + count);
  }

  await clock.advance(1_000);
  await send('a');
  await receive(3 * MIB + 4);
  await send('a');
  stream.write('ping');
  await once(peer, 'data');
  expect(socket.bytesRead).toBe(3 * MIB + 4);
});

test('a connection between two addresses is left as it is', async () => {
  const { socket, stream } = await openConnection('127.0.0.2');

  expect(stream).toBe(socket);
});

test('the last bytes of a peer that closes during a pause arrive before the end', async () => {
  const { clock, peer, stream, chunks, receive } = await openPausedConnection();
  const closed = once(stream, 'close');

  await new Promise<void>((resolve) => peer.end('b', resolve));
  await clock.advance(READ_PAUSE_MS);
  await receive(2);
  await clock.advance(READ_PAUSE_MS);

  await closed;
  expect(chunks.join('')).toBe('ab');
});

test('a reset during a pause fails the stream', async () => {
  const { clock, peer, stream } = await openPausedConnection();
  const failed = once(stream, 'error');

  peer.resetAndDestroy();
  await clock.advance(READ_PAUSE_MS);

  expect(await failed).toMatchObject([{ code: 'ECONNRESET' }]);
});

test('closing the stream during a pause closes the socket', async () => {
  const { clock, socket, peer, stream } = await openPausedConnection();
  const ended = once(peer.resume(), 'end');

  stream.destroy();
  await clock.advance(READ_PAUSE_MS);

  await ended;
  expect(socket.destroyed).toBe(true);
});
