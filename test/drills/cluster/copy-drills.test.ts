import { expect, test } from 'vitest';
import { DRILLS } from '../../../src/drills/catalog.ts';
import { startLoneCopy } from './lone-copy.ts';
import { OPERATOR_KEYS, operatorData } from './operator-data.ts';

test('every drill passes on a copy with data, and leaves the data unchanged', async (context) => {
  const names = DRILLS.map(({ name }) => name);
  const reports = await startLoneCopy(context, ...names, ...(await operatorData(context))).reports(0);
  const data = { keys: OPERATOR_KEYS, intact: true };
  expect(reports).toMatchObject(names.map((name) => ({ name, outcome: 'passed', data })));
  for (const [at, { name, writes, recovery }] of reports.entries()) {
    const hasNewEpoch = ['new-epoch', 'restore'].includes(DRILLS[at]?.repair ?? '');
    expect(recovery?.truthful ?? null, name).toBe(hasNewEpoch || null);
    if (!hasNewEpoch) expect(writes?.missing, name).toBe(0);
  }
});

test('a copy with one member runs the drills that fit it', async (context) => {
  const command = startLoneCopy(context, 'all', '--size=1');
  await command.says(/too small for kill-follower/);
  const fitting = DRILLS.filter(({ sizeMin }) => sizeMin === 1);
  expect(await command.reports(0)).toMatchObject(fitting.map(({ name }) => ({ name, size: 1 })));
});

test('a copy with five members loses and regains its majority', async (context) => {
  const reports = await startLoneCopy(context, 'stop-majority', 'lagging-survivor', '--size=5').reports(0);
  expect(reports).toMatchObject([{ size: 5 }, { recovery: { truthful: true } }]);
});

test('missed objectives fail a drill that would otherwise pass', async (context) => {
  const command = startLoneCopy(context, 'delete-everything', '--size=1', '--max-pause=50ms', '--max-loss=0');
  const problems = [
    expect.stringContaining('--max-pause is 50ms'),
    expect.stringContaining('--max-loss is 0s'),
  ];
  expect(await command.reports(1)).toMatchObject([
    { outcome: 'failed', problems, writes: { unaccounted: 0 } },
  ]);
});

test('Ctrl-C after the fault reports an aborted drill, and runs no further one', async (context) => {
  const command = startLoneCopy(context, 'freeze-member', 'kill-leader');
  await command.says(/sent SIGSTOP/);
  command.kill('SIGINT');
  await command.says(/not run: kill-leader/);
  const fault: unknown = expect.stringContaining('SIGSTOP');
  expect(await command.reports(130)).toMatchObject([{ outcome: 'aborted', fault, writes: null }]);
});
