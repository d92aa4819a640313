import { expect, test } from 'vitest';
import { ResponseTracker } from '../../src/proxy/gateway/http1-responses.ts';

const REQUEST = Buffer.from('POST /v3/kv/put HTTP/1.1\r\n\r\n');
const OK = 'HTTP/1.1 200 OK\r\n';
const SIZED = `${OK}Content-Length: 4\r\nX: ${'x'.repeat(200)}\r\n\r\n\r\n\r\n`;
/** Its chunk looks like the end of a response. */
const WATCH = `${OK}Transfer-Encoding: chunked\r\n\r\nA\r\nabc\r\n0\r\n\r\n\r\n`;

/** Returns the numbers of bytes after which the connection is idle. */
function idleAfter(responses: string): number[] {
  const tracker = new ResponseTracker();
  return [...Buffer.from(responses)].flatMap((byte, at) => {
    tracker.noteMemberBytes(Uint8Array.of(byte));
    return tracker.beginsAnew(REQUEST) ? [at + 1] : [];
  });
}

test.for([
  ['a length', SIZED],
  ['no body', `${OK}content-length: 0\r\n\r\n`],
  ['chunks', `${WATCH}0\r\n\r\n`],
  ['trailers', `${WATCH}0\r\nGrpc-Trailer-Content-Type: application/grpc\r\n\r\n`],
  ['100 Continue', `HTTP/1.1 100 Continue\r\n\r\n${SIZED}`],
] as const)('a response with %s ends at its last byte', ([, response]) => {
  expect(idleAfter(response + response)).toEqual([response.length, 2 * response.length]);
});

test.for([
  ['a watch', WATCH],
  ['a WebSocket', `HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\n\r\n${SIZED}`],
  ['a body that ends with the connection', `HTTP/1.0 200 OK\r\n\r\n${SIZED}`],
  ['a malformed chunk', `${WATCH}-1\r\n0\r\n\r\n`],
  ['another protocol', `hello\r\n${SIZED}`],
] as const)('%s never counts as idle', ([, response]) => {
  expect(idleAfter(response)).toEqual([]);
});

test.for([1, 7, 65_536])('requests that were sent ahead, in pieces of %i, must all be answered', (size) => {
  const tracker = new ResponseTracker();
  const requests = Buffer.concat([REQUEST, REQUEST]);
  for (let at = 0; at < requests.length; at += size)
    tracker.noteClientBytes(requests.subarray(at, at + size));
  tracker.noteMemberBytes(Buffer.from(SIZED));
  expect(tracker.beginsAnew(REQUEST)).toBe(false);
  tracker.noteMemberBytes(Buffer.from(SIZED));
  expect(tracker.beginsAnew(REQUEST)).toBe(true);
  expect(tracker.beginsAnew(Buffer.from('"the rest of a body"}'))).toBe(false);
});
