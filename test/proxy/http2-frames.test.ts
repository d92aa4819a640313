import fc from 'fast-check';
import { expect, test } from 'vitest';
import { FrameTracker } from '../../src/proxy/gateway/http2-frames.ts';

function frame(type: number, flags: number, size: number): Buffer {
  const bytes = Buffer.alloc(9 + size, 0xff).fill(0, 0, 9);
  bytes.writeUIntBE(size, 0, 3);
  bytes.set([type, flags], 3);
  return bytes;
}

const size = fc.oneof(fc.nat(20), fc.nat(70_000));
/** Bytes that nothing may be inserted into: one frame, or a header block that spans three. */
const unit = fc.oneof(
  size.map((bytes) => frame(0, 0, bytes)),
  size.map((bytes) => frame(1, 4, bytes)),
  size.map((bytes) => Buffer.concat([frame(1, 0, bytes), frame(9, 0, 3), frame(9, 4, 0)])),
);

test('finds the next place for a frame, however the stream is cut', () => {
  fc.assert(
    fc.property(fc.array(unit), fc.nat(), fc.integer({ min: 1, max: 20_000 }), (units, cut, chunkSize) => {
      const parts = [frame(4, 0, 6), ...units];
      const stream = Buffer.concat(parts);
      const ends = parts.map((_, at) => parts.slice(0, at + 1).reduce((sum, { length }) => sum + length, 0));
      const seen = cut % stream.length;
      const tracker = new FrameTracker();
      for (let at = 0; at < seen; at += chunkSize)
        tracker.consume(stream.subarray(at, Math.min(seen, at + chunkSize)));
      const boundary = seen + tracker.consume(stream.subarray(seen), true);
      expect([boundary, tracker.isAtBoundary]).toEqual([ends.find((end) => end >= seen), true]);
    }),
  );
});

test('notices the server’s own GOAWAY', () => {
  const tracker = new FrameTracker();
  tracker.consume(Buffer.concat([frame(4, 0, 6), frame(0, 0, 7)]));
  expect(tracker.hasGoAway).toBe(false);
  tracker.consume(Buffer.concat([frame(7, 0, 8), frame(0, 0, 3)]));
  expect(tracker.hasGoAway).toBe(true);
});

test.for([
  ['HTTP/1.1', Buffer.from('HTTP/1.1 200 OK\r\n\r\n')],
  ['a TLS handshake of 1,030 bytes', Buffer.from('16030304060200000000000000', 'hex')],
] as const)('never offers a place in %s', ([, bytes]) => {
  const tracker = new FrameTracker();
  expect(tracker.consume(bytes, true)).toBe(bytes.length);
  expect([tracker.protocol, tracker.isAtBoundary]).toEqual(['other', false]);
});
