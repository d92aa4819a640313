import { expect, test } from 'vitest';
import { startLoneCopy } from '../drills/cluster/lone-copy.ts';

test('a drill destroys the majority of a copy, and accounts for every write', async (context) => {
  const [report] = await startLoneCopy(context, 'lose-majority').reports(0);
  const time: unknown = expect.any(Number);
  expect(report).toMatchObject({
    outcome: 'passed',
    times: { detectMs: time, actMs: time, firstWriteMs: time, fullStrengthMs: time },
    writes: { unaccounted: 0 },
    recovery: { loss: 'possible', truthful: true },
    watcher: { relists: 1, missed: 0, revisionWentBack: false },
    timeouts: [{ option: 'reseed-timeout', drillMs: 0, productionMs: 240_000 }],
  });
  expect(report?.writes?.acknowledged).toBeGreaterThan(100);
});
