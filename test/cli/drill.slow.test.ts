import { describe, expect, it } from 'vitest';
import { plain } from '../../src/cli/common/colours.ts';
import { textOf } from '../../src/cli/common/text-layout.ts';
import { renderDrillReport } from '../../src/cli/drill/drill-report.ts';
import { renderHistory, renderSummary } from '../../src/cli/drill/drill-tables.ts';
import { DRILLS } from '../../src/drills/catalog.ts';
import { SAFE_DRILLS } from '../../src/drills/member-drills.ts';
import {
  DRILL_PREFIX,
  type DrillReport,
  NOT_MEASURED,
  withRecoveryFigures,
} from '../../src/protocol/api/drill-report.ts';
import { LIVE_DRILLS } from '../../src/protocol/live-drill.ts';
import { expectOneScreen, verbosely } from './one-screen.ts';
import { runCli } from './run-cli.ts';

const NOW_MS = Date.parse('2026-03-03T09:30:00Z');
const WRITES = { acknowledged: 1204, missing: 2, unaccounted: 0, lossMs: 31, named: [] };
const PASSED: DrillReport = {
  id: '97c4b11e',
  name: 'interrupt-recovery',
  place: 'copy',
  startedAtMs: NOW_MS - 60_000,
  outcome: 'passed',
  size: 3,
  etcdVersion: '3.6.18',
  source: 'the archive s3://backups/etcd at revision 3512 (1.0 GiB)',
  fault: 'destroyed 2 hosts with all data: agent-4, agent-2',
  times: { detectMs: 420, actMs: 4_300, firstWriteMs: 114_200, fullStrengthMs: 114_500 },
  origin: { cluster: 'etcd', release: '0.10.0 (3f2a9c41d7b0)', operator: 'root@ops-1' },
  longestPauseMs: 114_000,
  writes: WRITES,
  watcher: { events: 1200, relists: 1, missed: 0, revisionWentBack: false },
  recovery: { id: 'r', loss: 'possible', boundMs: 1_600, revision: '3637', truthful: true },
  data: { keys: 250_000, bytes: 2 ** 30, intact: true },
  timeouts: [{ option: 'volume-timeout', drillMs: 10_000, productionMs: 900_000 }],
  notes: ['Real hosts must boot first.'],
  problems: [],
};
const FAILED: DrillReport = {
  ...PASSED,
  id: '2b0d6cb5',
  startedAtMs: NOW_MS - 7 * 86_400_000,
  outcome: 'failed',
  writes: {
    ...WRITES,
    unaccounted: 2,
    named: [{ key: `${DRILL_PREFIX}2b0d6cb5/ledger/0000000010`, revision: '1000003755' }],
  },
  watcher: { events: 1200, relists: 0, missed: 2, revisionWentBack: true },
  recovery: { id: 'r', loss: 'complete', boundMs: null, revision: '3637', truthful: false },
  data: { keys: 250_000, bytes: 2 ** 30, intact: false },
  problems: ['the cluster has lost 2 acknowledged writes (revisions 1000003755 to 1000003756)'],
};
const ABORTED: DrillReport = {
  ...PASSED,
  ...NOT_MEASURED,
  id: '5e0ae457',
  name: 'kill-leader',
  place: 'live',
  etcdVersion: '3.7.0',
  outcome: 'aborted',
  problems: ['the command was \u001b[2Jinterrupted'],
};

it('a drill on no keys says so', () => {
  const lines = renderDrillReport({ ...PASSED, data: { keys: 0, bytes: 0, intact: true } }, null, plain);
  expect(lines).toContain('  your data       none: this drill proves nothing about your keys');
});

it.for([PASSED, FAILED, ABORTED])('the report of a drill that has $outcome fits one screen', (report) => {
  const text = textOf(renderDrillReport(report, FAILED, plain));

  expectOneScreen(text);
  for (const problem of report.problems) expect(text).toContain(problem.slice(0, 15));
});

it('JSON has the recovery time and the recovery point under those names', () => {
  expect(withRecoveryFigures(PASSED)).toMatchObject({ recoveryTimeMs: 114_000, recoveryPointMs: 31 });
  expect(withRecoveryFigures(ABORTED)).toMatchObject({ recoveryTimeMs: null, recoveryPointMs: null });
});

it('reports, the summary and the history fit 80 columns', async () => {
  const all = [FAILED, PASSED, ABORTED];
  const lines = verbosely(() => [
    renderDrillReport(PASSED, FAILED, plain),
    renderDrillReport(FAILED, null, plain),
    renderDrillReport(ABORTED, null, plain),
    renderSummary(all, plain),
    renderHistory(all, NOW_MS, plain),
  ]).flatMap((section) => [...section, '-'.repeat(80)]);
  expect(lines.filter((line) => line.length > 80)).toEqual([]);
  await expect(textOf(lines)).toMatchFileSnapshot('golden/drill-reports.txt');
});

it('drill list names every drill on one line, and those that the scheduler allows', async () => {
  const { stdout } = await runCli(['drill', 'list']);
  for (const { name, breaks } of DRILLS) expect(stdout).toMatch(new RegExp(`^  ${name} +${breaks}$`, 'm'));
  expect(SAFE_DRILLS.map(({ name }) => name)).toEqual(LIVE_DRILLS);
});

describe('drill run exits with 2 before it starts anything', () => {
  it.for([
    [['kill-everyone'], "there is no drill 'kill-everyone'"],
    [['kill-leader', '--max-loss', '5'], 'a duration with a unit'],
    [['kill-leader', '--empty', '--snapshot', 'a.db'], '--snapshot and --empty cannot be used together'],
    [['kill-leader', '--live'], '--no-scheduler cannot be used with --live'],
  ] as const)('%s', async ([args, message]) => {
    const { code, stdout, stderr } = await runCli(['drill', 'run', '--no-scheduler', ...args]);
    expect({ code, stdout }).toEqual({ code: 2, stdout: '' });
    expect(stderr).toContain(message);
  });
});
