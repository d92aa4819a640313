import { expect, test } from 'vitest';
import { END_HEADERS, END_STREAM, TYPE } from '../../src/proxy/gateway/http2-frames.ts';
import { OpenStreams } from '../../src/proxy/gateway/http2-streams.ts';

test.for([
  ['no answer', false],
  ['a part of its answer', true],
])('a call that has %s counts as waiting only once it is old', ([, isAnswered]) => {
  const requests = new OpenStreams();
  const frame = (type: number, flags: number) => ({ type, flags, length: 100, stream: 1 });
  requests.noteClientFrame(frame(TYPE.headers, END_HEADERS), 5_000);
  requests.noteClientFrame(frame(TYPE.data, END_STREAM), 5_000);
  if (isAnswered) {
    requests.noteMemberFrame(frame(TYPE.headers, END_HEADERS));
    requests.noteMemberFrame(frame(TYPE.data, 0));
  }
  expect(requests.countLong(4_999)).toEqual({ waitingCalls: 0, streams: 0 });
  expect(requests.countLong(5_000)).toEqual({ waitingCalls: 1, streams: 0 });
});
