import { expect, test } from 'vitest';
import { OriginCheck } from '../../src/proxy/gateway/origin-check.ts';

const ALLOWED = 'https://admin.example';
const put = (...headers: readonly string[]): string =>
  ['POST /v3/kv/put HTTP/1.1', 'Host: etcd', ...headers, 'Content-Length: 2', '', '{}'].join('\r\n');

/** Returns what etcd would receive if the text arrived in packets of this size. */
function forwarded(text: string, packetBytes: number, allowed: readonly string[] = [ALLOWED]): string {
  const check = new OriginCheck(allowed);
  for (let at = 0; at < text.length; at += packetBytes) {
    if (!check.permits(Buffer.from(text.slice(at, at + packetBytes), 'latin1'))) return text.slice(0, at);
  }
  return text;
}

const PACKET_SIZES = [...Array.from({ length: 100 }, (_, index) => index + 1), 1500, 65_536];

test.for([
  ['another page', put('Origin: http://page.example')],
  ['a sandboxed page', put('origin:null')],
  ['an empty origin', put('ORIGIN:')],
  ['a longer host name', put(`Origin: ${ALLOWED}.page.example`)],
  ['a very long value', put(`Origin: ${'x'.repeat(5000)}${ALLOWED}`)],
  ['a second header', put(`Origin: ${ALLOWED}`, 'Origin: null')],
  ['a header after a very long one', put(`Cookie: ${'x'.repeat(5000)}`, 'Origin: null')],
  ['lines that end without a carriage return', put('Origin: null').replaceAll('\r', '')],
  ['a WebSocket', 'GET /v3/watch HTTP/1.1\r\nUpgrade: websocket\r\nOrigin: null\r\n\r\n'],
  ['a method that looks like HTTP/2', 'PRI /v3/kv/put HTTP/1.1\r\nOrigin: null\r\n\r\n'],
] as const)('the headers never reach etcd whole: %s', ([, request]) => {
  for (const earlier of ['', put(), `${put()}PRI * HTTP/2.0\r\n`]) {
    for (const size of PACKET_SIZES)
      expect(forwarded(earlier + request, size).slice(earlier.length)).not.toMatch(/\n\r?\n/);
  }
});

test.for([
  ['no origin', put('X-Origin: null', 'Referer: http://page.example/origin:')],
  ['an allowed origin', put(`Origin: ${ALLOWED}`).repeat(2)],
  ['gRPC', 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n a value with\nOrigin: null\n'],
  ['TLS', '\x16\x03\x01\nOrigin: null\n'],
] as const)('everything is forwarded: %s', ([, text]) => {
  for (const size of PACKET_SIZES) expect(forwarded(text, size)).toBe(text);
});

test('* allows every origin', () => {
  expect(forwarded(put('Origin: null'), 10, ['*'])).toBe(put('Origin: null'));
});
