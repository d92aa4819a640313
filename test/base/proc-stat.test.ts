import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { parseProcStat } from '../../src/base/proc-stat.ts';

const FIELDS = '1 7 9 0 -1 4194304 0 0 55 0 0 0 0 0 20 0 1 0 123456 1000 10';

test.for(['(sh)', '(a b)', '() S 1)', '((()', '(größe)'])(
  'the status of a process with the name %s is parsed',
  (name) => {
    expect(parseProcStat(`42 ${name} Z ${FIELDS}`)).toEqual({
      state: 'Z',
      parentPid: 1,
      groupId: 7,
      sessionId: 9,
      majorFaults: 55,
      startTicks: 123456,
    });
  },
);

test('the status of this process is parsed', () => {
  const own = parseProcStat(readFileSync('/proc/self/stat', 'latin1'));
  expect(own.parentPid).toBe(process.ppid);
  expect(own.startTicks).toBeGreaterThan(0);
});
