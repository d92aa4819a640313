import { expect, test } from 'vitest';
import { ResponseTracker } from '../../src/proxy/gateway/http1-responses.ts';

const REQUEST = Buffer.from('POST /v3/kv/put HTTP/1.1\r\n\r\n');
const OK = 'HTTP/1.1 200 OK\r\n';
const SIZED = `${OK}Content-Length: 4\r\nX: ${'x'.repeat(200)}\r\n\r\n\r\n\r\n`;
/** Its chunk looks like the end of a response. */
const WATCH = `${OK}Transfer-Encoding: chunked\r\n\r\nA\r\nabc\r\n0\r\n\r\n\r\n`;

/** Returns the numbers of bytes after which the connection is idle. */
function idleAfter(responses: string, requests = ''): number[] {
  const tracker = new ResponseTracker();
  for (const byte of Buffer.from(requests)) tracker.noteClientBytes(Buffer.of(byte));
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
  ['the status 204', 'HTTP/1.1 204 No Content\r\n\r\n'],
  ['the status 304 and a length', 'HTTP/1.1 304 Not Modified\r\nContent-Length: 4\r\n\r\n'],
  ['103 Early Hints', `HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n${SIZED}`],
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

const HEAD = 'HEAD /health HTTP/1.1\r\n\r\n';

test.for([
  ['a length', `${OK}Content-Length: 4\r\n\r\n`],
  ['chunks', `${OK}Transfer-Encoding: chunked\r\n\r\n`],
  ['neither', `${OK}\r\n`],
] as const)('the response to HEAD has no body if it announces %s, and the next one has', ([, response]) => {
  const whole = response + SIZED;
  expect(idleAfter(response, HEAD)).toEqual([response.length]);
  expect(idleAfter(whole, HEAD + REQUEST)).toEqual([whole.length]);
  expect(idleAfter(SIZED + response, REQUEST + HEAD)).toEqual([whole.length]);
});

test('a body that mentions HEAD does not shorten the next response', () => {
  const requests = `${REQUEST}{"key": "HEAD /"}${REQUEST}`;
  expect(idleAfter(SIZED + SIZED, requests)).toEqual([2 * SIZED.length]);
});

test('a connection with more requests ahead than are remembered stays in place', () => {
  const count = 2_000;
  expect(idleAfter(`${OK}\r\n`.repeat(count), HEAD.repeat(count))).toEqual([]);
});
