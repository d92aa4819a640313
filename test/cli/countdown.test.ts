import { PassThrough } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { agreesUnlessStopped } from '../../src/cli/common/countdown.ts';
import { createSystemClock } from '../../src/runtime/machine/clock.ts';

test.for<[typed: string, isAgreed: boolean, seconds: number]>([
  ['', true, 30],
  ['\0', true, 30],
  ['yes\n', true, 1],
  ['n', false, 1],
  ['\r', false, 1],
  ['\x03', false, 1],
])('after %j the answer is %s, within %i s', async ([typed, isAgreed, seconds]) => {
  const modes: boolean[] = [];
  const keys = Object.assign(new PassThrough(), { setRawMode: (isRaw: boolean) => modes.push(isRaw) });
  const screen = new PassThrough();
  const clock = { ...createSystemClock(), sleep: () => setImmediate() };
  keys.write(typed);

  expect(await agreesUnlessStopped('Revoke?', { keys, screen }, clock)).toBe(isAgreed);
  expect(String(screen.read()).match(/Yes in \d+s/g)).toHaveLength(seconds);
  expect(modes).toEqual([true, false]);
});
