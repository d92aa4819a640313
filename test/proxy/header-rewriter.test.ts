import { once } from 'node:events';
import { type ClientHttp2Session, connect, createServer } from 'node:http2';
import { duplexPair } from 'node:stream';
import { text } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { HeaderRewriter } from '../../src/proxy/gateway/header-rewriter.ts';

function rewritten(
  bytes: Buffer,
  pieceBytes: number,
  rewriter = new HeaderRewriter({ replacesAuthority: false }),
): Buffer {
  const copy = Buffer.from(bytes);
  for (let at = 0; at < copy.length; at += pieceBytes) rewriter.rewrite(copy.subarray(at, at + pieceBytes));
  return copy;
}

/** Connects to a real server, which answers with what it has received. */
function sessionThrough(rewriter: HeaderRewriter, pieceBytes: number): ClientHttp2Session {
  const [client, nearClient] = duplexPair();
  const [server, nearServer] = duplexPair();
  nearClient.on('data', (bytes: Buffer) => nearServer.write(rewritten(bytes, pieceBytes, rewriter)));
  nearServer.pipe(nearClient);
  createServer((request, response) => {
    const { scheme, authority, url, headers } = request;
    void text(request).then((body) =>
      response.end(JSON.stringify([scheme, authority, url, headers['long'], body])),
    );
  }).emit('connection', server);
  return connect('http://etcd:1', { createConnection: () => client });
}

test.for([
  ['/var/lib/etcd-proxy-etcd/etcd.sock', 65_536],
  ['run/etcd.sock', 1],
  // Compression would lengthen this one.
  ['/{~}/{~}', 7],
] as const)('the path %s becomes a host name, and overflowing tables stay in step', async ([path, size]) => {
  const session = sessionThrough(new HeaderRewriter({ replacesAuthority: true }), size);
  for (let count = 0; count < 300; count += 1) {
    const long = String(count ** 2 % 101).padEnd(60, 'v');
    const seen: unknown = JSON.parse(await text(session.request({ ':authority': path, long })));
    expect(seen).toEqual(['https', expect.stringMatching(/^X+$/), '/', long, '']);
  }
  session.destroy();
});

test.for([1, 7, 65_536])(
  'a real server sees https and nothing else changed, in pieces of %i',
  async (size) => {
    const session = sessionThrough(new HeaderRewriter({ replacesAuthority: false }), size);
    // In UTF-8, this character ends with the byte that stands for the scheme.
    const body = '\u0086'.repeat(20_000);
    for (const [path, long] of [
      ['/a', 'x'],
      [`/${'~'.repeat(0x86 + 126)}`, '~'.repeat(30_000)],
      ['/a', 'x'],
    ]) {
      const stream = session.request({ ':path': path, ':method': 'POST', long }).end(body);
      await once(stream, 'response');
      expect(JSON.parse(await text(stream))).toEqual(['https', 'etcd:1', path, long, body]);
    }
    session.destroy();
  },
);

const frame = (type: number, flags: number, ...payload: number[]): number[] => [
  ...[0, payload.length >> 8, payload.length & 0xff, type, flags, 0, 0, 0, 0x86],
  ...payload,
];

test('only the scheme is changed, not the same byte in other places', () => {
  const stream = (scheme: number): Buffer =>
    Buffer.from([
      ...Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'),
      // Padding and priority, a table size, a large index, and a new name. Its value is split between two frames.
      ...frame(
        1,
        0x28,
        1,
        0x86,
        0,
        0,
        0,
        0x86,
        0x3f,
        0x86,
        1,
        0xff,
        0x86,
        0,
        0x40,
        1,
        0x86,
        0x82,
        0x86,
        0x86,
      ),
      ...frame(9, 0x4, 0x86, scheme, 0x01, 1, 0x86),
      ...frame(0, 0, 0x86),
      // Trailers have no scheme.
      ...frame(1, 0x0d, 2, 0xbe, 0x86, 0x86),
      ...frame(4, 0),
      ...frame(1, 0x24, 0x86, 0, 0, 0, 0x86, 0x04, 0x7f, 7, ...Array<number>(0x86).fill(0x86), scheme),
    ]);
  for (const size of [1, 2, 5, 1000]) expect(rewritten(stream(0x86), size)).toEqual(stream(0x87));
});
