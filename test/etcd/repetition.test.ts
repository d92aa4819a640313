import { once } from 'node:events';
import { constants, createServer, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { describe, expect, onTestFinished, test } from 'vitest';
import { openChannel } from '../../src/etcd/client.ts';
import type { UnaryMethod } from '../../src/etcd/messages.ts';
import { createSystemClock } from '../../src/runtime/machine/clock.ts';

/* gRPC may repeat a call that no server has processed, and no other. */

type Reaction = (stream: ServerHttp2Stream, request: Buffer) => void;

const HEAD = { ':status': 200, 'content-type': 'application/grpc' };
const UNAVAILABLE = '14';
const ECHO: UnaryMethod<Buffer, Buffer> = {
  path: '/test/Echo',
  encode: (bytes) => bytes,
  decode: (bytes) => Buffer.from(bytes),
};

const echo: Reaction = (stream, request) => {
  stream.respond(HEAD, { waitForTrailers: true });
  stream.once('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
  stream.end(request);
};
const refuse: Reaction = (stream) => stream.close(constants.NGHTTP2_REFUSED_STREAM);

const AFTER_PROCESSING: Readonly<Record<string, Reaction>> = {
  'an error': (stream) => stream.respond({ ...HEAD, 'grpc-status': UNAVAILABLE }, { endStream: true }),
  'a reset': (stream) => stream.close(constants.NGHTTP2_INTERNAL_ERROR),
  'a lost connection': (stream) => stream.session?.destroy(),
};

/** Connects to a server that has these reactions to its first calls, and echoes the rest. */
async function channelTo(...reactions: readonly Reaction[]) {
  const seen = { calls: 0 };
  const server = createServer().on('stream', (stream: ServerHttp2Stream) => {
    const react = reactions[seen.calls] ?? echo;
    seen.calls += 1;

    const parts: Buffer[] = [];
    stream.on('data', (part: Buffer) => parts.push(part));
    stream.on('end', () => react(stream, Buffer.concat(parts)));
    stream.on('error', () => undefined);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');

  const { port } = server.address() as AddressInfo;
  const channel = openChannel({ url: `http://127.0.0.1:${port}` }, createSystemClock());
  onTestFinished(() => {
    channel.close();
    server.close();
  });
  return { channel, seen };
}

type Send = (channel: ReturnType<typeof openChannel>, request: Buffer) => Promise<Buffer>;

const SENDERS: Readonly<Record<string, Send>> = {
  call: (channel, request) => channel.call(ECHO, request, new AbortController().signal),
  stream: (channel, request) => {
    const stream = channel.client().makeBidiStreamRequest(ECHO.path, ECHO.encode, ECHO.decode);
    return buffer(stream.end(request));
  },
};

describe.for(Object.entries(SENDERS))('a %s', ([, send]) => {
  const request = Buffer.from('request');

  test('that the server has refused is repeated, also with the largest value of etcd', async () => {
    const { channel, seen } = await channelTo(refuse);
    const large = Buffer.alloc(1.5 * 1024 ** 2, 'x');

    expect(large.equals(await send(channel, large))).toBe(true);
    expect(seen.calls).toBe(2);
  });

  test('is repeated only once', async () => {
    const { channel, seen } = await channelTo(refuse, refuse);

    await expect(send(channel, request)).rejects.toThrow(/refused/);
    expect(seen.calls).toBe(2);
  });

  test.for(Object.entries(AFTER_PROCESSING))('is not repeated after %s', async ([, reaction]) => {
    const { channel, seen } = await channelTo(reaction);

    await expect(send(channel, request)).rejects.toThrow(/./);
    expect(seen.calls).toBe(1);
  });
});
