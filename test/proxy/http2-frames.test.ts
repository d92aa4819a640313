import fc from 'fast-check';
import { expect, test } from 'vitest';
import { beginsHttp2, FrameTracker } from '../../src/proxy/gateway/http2-frames.ts';

const PREFACE = Buffer.from('505249202a20485454502f322e300d0a0d0a534d0d0a0d0a', 'hex');
const INSERTED = Buffer.from('inserted');

function frame(type: number, flags: number, size: number, stream = 0): Buffer {
  const bytes = Buffer.alloc(9 + size, 0xff);
  bytes.writeUIntBE(size, 0, 3);
  bytes.set([type, flags], 3);
  bytes.writeUInt32BE(stream, 5);
  return bytes;
}

function track(sender: 'client' | 'server') {
  const forwarded: Uint8Array[] = [];
  const streams: number[] = [];
  const tracker = new FrameTracker(sender, {
    onFrame: ({ type, stream }) => type < 2 && streams.push(stream),
    forward: (bytes) => forwarded.push(bytes),
  });
  return { tracker, streams, output: () => Buffer.concat(forwarded) };
}

const size = fc.oneof(fc.nat(20), fc.nat(70_000));
/** Bytes that nothing may be inserted into: one frame, or a header block that spans three. */
const unit = fc
  .tuple(size, fc.nat(), fc.nat(2))
  .map(([bytes, id, kind]) =>
    kind < 2
      ? frame(kind, kind * 4, bytes, id)
      : Buffer.concat([frame(1, 0, bytes, id), frame(9, 0, 3, id), frame(9, 4, 0, id)]),
  );

test.for(['client', 'server'] as const)(
  'inserts at the next possible place and sees every frame, however the %s’s stream is cut',
  (sender) => {
    const first = Buffer.concat([...(sender === 'client' ? [PREFACE] : []), frame(4, 0, 6)]);
    fc.assert(
      fc.property(fc.array(unit), fc.nat(), fc.integer({ min: 1, max: 20_000 }), (units, cut, chunkSize) => {
        const parts = [first, ...units];
        const stream = Buffer.concat(parts);
        const ends = parts.map((_, at) =>
          parts.slice(0, at + 1).reduce((sum, { length }) => sum + length, 0),
        );
        const seen = cut % stream.length;
        const { tracker, streams, output } = track(sender);
        for (let at = 0; at < seen; at += chunkSize)
          tracker.pass(stream.subarray(at, Math.min(seen, at + chunkSize)));
        tracker.insert(() => INSERTED);
        tracker.pass(stream.subarray(seen));
        const place = ends.find((end) => end >= seen);
        const expected = Buffer.concat([stream.subarray(0, place), INSERTED, stream.subarray(place)]);
        expect(output().equals(expected)).toBe(true);
        expect(streams).toEqual(units.map((bytes) => bytes.readUInt32BE(5)));
      }),
    );
  },
);

test('notices the server’s own GOAWAY', () => {
  const { tracker } = track('server');
  tracker.pass(Buffer.concat([frame(4, 0, 6), frame(0, 0, 7)]));
  expect(tracker.hasGoAway).toBe(false);
  tracker.pass(Buffer.concat([frame(7, 0, 8), frame(0, 0, 3)]));
  expect(tracker.hasGoAway).toBe(true);
});

const HANDSHAKE = Buffer.from('16030304060200000000000000', 'hex');

test.for([
  ['server', 'HTTP/1.1', Buffer.from('HTTP/1.1 200 OK\r\n\r\n')],
  ['server', 'TLS handshake of 1,030 bytes', HANDSHAKE],
  ['client', 'HTTP/1.1', Buffer.from('POST /v3/kv/put HTTP/1.1\r\nhost: etcd\r\n\r\n')],
  ['client', 'TLS handshake', HANDSHAKE],
] as const)('never inserts into a %s’s %s', ([sender, , bytes]) => {
  const { tracker, output } = track(sender);
  tracker.insert(() => INSERTED);
  tracker.pass(bytes);
  expect([tracker.protocol, output()]).toEqual(['other', bytes]);
});

test('a client speaks HTTP/2 once it has sent the preface and the header of a SETTINGS frame', () => {
  const opening = Buffer.concat([PREFACE, frame(4, 0, 6)]);
  const answers = [1, 24, 32, 33, 39].map((length) => beginsHttp2(opening.subarray(0, length)));
  expect(answers).toEqual([null, null, null, true, true]);

  const others = [Buffer.from('PO'), HANDSHAKE, Buffer.concat([PREFACE, frame(0, 0, 6)])];
  expect(others.map(beginsHttp2)).toEqual([false, false, false]);
});
