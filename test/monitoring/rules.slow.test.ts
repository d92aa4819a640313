import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { FOLLOWER_SERIES } from '../../src/follower/follower-metrics.ts';
import { createMetrics } from '../../src/framework/view/metrics.ts';
import type { FollowerStatus } from '../../src/protocol/api/follower-status.ts';
import { createRegistry } from '../../src/protocol/api/metric-series.ts';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import { EVERY_PROBLEM } from '../assessment/every-problem.ts';
import { AWAY, END_PIN, STANDBY, sampleFollower } from '../follower/sample-follower.ts';
import { provenPage } from '../framework/page/sample-page.ts';
import { emptySlot, sampleArchive } from '../framework/sample-view.ts';
import { lacks } from '../needs.ts';
import { pathOf, RULES, textOf } from './shipped-files.ts';

/* Runs the rules with their real durations in promtool, on the metrics that the scheduler renders for a status. */

/**
 * What a scheduler or follower shows for some minutes, or a proxy's sample. `down`: the scrape fails. `removed`: the target is
 * not configured.
 */
type Phase = readonly [
  minutes: number,
  state: Partial<PublishedView> | FollowerStatus | `etcd_mesos_proxy_${string}` | 'down' | 'removed',
];
/** The keys are target labels. */
type Targets = Readonly<Record<string, readonly Phase[]>>;

const A = 'job="any",instance="a"';
const B = 'job="any",instance="b"';
const FOLLOWER_A = 'job="etcd-mesos-follower",instance="a"';
const FOLLOWER_B = 'job="etcd-mesos-follower",instance="b"';
const BASE = provenPage({ cluster: 'one' }).view;
const OTHER = { cluster: 'two', framework: { ...BASE.framework, name: 'events' } };
const NEXT = { framework: { ...BASE.framework, generation: BASE.framework.generation + 1 } };
const withHealthy = (healthyVoters: number) => ({ health: { ...BASE.health, healthyVoters } });
const LOST = { ...withHealthy(2), members: BASE.members.with(2, emptySlot('etcd-2')) };
const warning = (code: string) => ({ warnings: [{ code, message: '' }] });
const verified = (problems: string[] | null) => ({
  archive: sampleArchive({
    lastVerification: problems && { atMs: 1, revision: '1', proofsCompared: 1, problems },
  }),
});

async function render(state: Phase[1]): Promise<string> {
  if (typeof state === 'string') return state;
  if ('endPins' in state) return await createRegistry(FOLLOWER_SERIES).render(state);
  return await createMetrics().render({ ...BASE, ...state });
}

async function seriesOf(target: string, phases: readonly Phase[]) {
  const scrapes: Map<string, string>[] = [];
  for (const [minutes, state] of phases) {
    const text = await render(state);
    const samples = [...text.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)].map(
      ([, name, labels = '', value = '']) => [`${name}{${target},${labels}}`, value] as const,
    );
    const scrape = new Map<string, string>(samples);
    if (state !== 'removed') scrape.set(`up{${target}}`, state === 'down' ? '0' : '1');
    scrapes.push(...Array.from({ length: minutes }, () => scrape));
  }
  return [...new Set(scrapes.flatMap((scrape) => [...scrape.keys()]))].map((series) => ({
    series,
    values: scrapes.map((scrape) => scrape.get(series) ?? 'stale').join(' '),
  }));
}

/** @param firing for some minutes, the alerts that fire then, as `Name` or `Name/framework`, and no others */
async function expectFiring(targets: Targets, firing: Readonly<Record<number, readonly string[]>>) {
  const checks = Object.entries(firing).map(([minute, alerts]) => ({
    expr: 'count by (alertname, framework) (ALERTS{alertstate="firing"})',
    eval_time: `${minute}m`,
    exp_samples: alerts.map((alert) => {
      const [name, framework = 'etcd'] = alert.split(/\/(.*)/);
      const labels = `alertname="EtcdMesos${name}"${framework === '' ? '' : `,framework="${framework}"`}`;
      return { labels: `{${labels}}`, value: 1 };
    }),
  }));
  const series = await Promise.all(Object.entries(targets).map((target) => seriesOf(...target)));
  runRules(series.flat(), checks);
}

function runRules(series: readonly object[], checks: readonly object[]): void {
  const directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-rules-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = join(directory, 'test.yml');
  const tests = [{ interval: '1m', input_series: series, promql_expr_test: checks }];
  // Evaluating a whole day would take many seconds.
  writeFileSync(join(directory, 'alerts.yml'), textOf('monitoring/alerts.yml').replace('[1d]', '[40m]'));
  writeFileSync(file, JSON.stringify({ rule_files: ['alerts.yml'], tests }));
  promtool('test', 'rules', file);
}

/** Returns the output, and fails unless the exit code is 0. */
function promtool(...args: readonly string[]): string {
  const { status, stdout, stderr } = spawnSync('promtool', args, { encoding: 'utf8' });
  expect(status, stdout + stderr).toBe(0);
  return stdout;
}

const during = (from: number, to: number, ...alerts: readonly string[]) =>
  Object.fromEntries(Array.from({ length: to - from + 1 }, (_, at) => [from + at, alerts]));

describe.skipIf(lacks('promtool'))('the rules', { timeout: 120_000 }, () => {
  test('pass promtool, with the example configuration', () => {
    const stdout = promtool('check', 'config', '--lint=all', pathOf('monitoring/prometheus.yml'));
    expect(stdout).toContain(`${RULES.length} rules found`);
  });

  test('fire nothing for a failover, a dead standby, a slow restart or an uninstall', async () => {
    const disruption = {
      id: '',
      kind: 'update',
      slot: 'etcd-2',
      by: '',
      reason: '',
      step: '',
      openedAtMs: 0,
      forced: false,
    };
    const uninstall = { confirmed: true, done: false, skipped: [] };
    const restarting = { ...NEXT, ...LOST, disruption };
    await expectFiring(
      {
        [A]: [
          [3, {}],
          [22, 'down'],
        ],
        [B]: [
          [3, {}],
          [2, 'down'],
          [1, { ...NEXT, ...withHealthy(0) }],
          [9, restarting],
          [3, { ...NEXT, ...withHealthy(0), uninstall }],
          [7, 'down'],
        ],
      },
      during(0, 24),
    );
  });

  test('fire once for a lost member, and go on without a scheduler until the next one has looked', async () => {
    const phases: Phase[] = [
      [8, LOST],
      [10, 'down'],
      [6, NEXT],
    ];
    await expectFiring(
      { [A]: phases, [B]: phases },
      {
        ...during(0, 4),
        ...during(5, 10, 'MemberDown'),
        ...during(11, 17, 'MemberDown', 'SchedulerAbsent'),
        ...during(18, 19, 'MemberDown'),
        ...during(20, 23),
      },
    );
  });

  test('tell clusters apart, also by the same name or address', async () => {
    await expectFiring(
      {
        [A]: [
          [2, OTHER],
          [8, 'removed'],
        ],
        [B]: [[10, withHealthy(1)]],
        'job="any",instance="c"': [
          [2, { cluster: 'three' }],
          [8, 'down'],
        ],
        'job="any",instance="b",path="x"': [[10, { cluster: 'four' }]],
        'job="etcd-mesos-scheduler-new",instance="d"': [[10, 'down']],
      },
      { 9: ['SchedulerAbsent/events', 'NoQuorum', 'SchedulerAbsent', 'SchedulerAbsent/'] },
    );
  });

  test('miss a scheduler for as long as its target is down, and for a while once it is removed', async () => {
    await expectFiring(
      {
        [A]: [
          [2, {}],
          [48, 'down'],
        ],
        'job="other",instance="b"': [
          [2, OTHER],
          [48, 'removed'],
        ],
      },
      { 39: ['SchedulerAbsent', 'SchedulerAbsent/events'], 49: ['SchedulerAbsent'] },
    );
  });

  test('notice that nothing is scraped', async () => {
    await expectFiring({ [A]: [[5, 'down']] }, { 4: ['SchedulerAbsent/'] });
  });

  test('remember a failed test restore and differing data until they are checked again', async () => {
    const compared = (...differing: string[]) => ({ comparison: { atMs: 1, revision: '1', differing } });
    const phases: Phase[] = [
      [7, { ...verified(['damaged']), ...compared('etcd-0') }],
      [8, { ...NEXT, ...verified(null), comparison: null }],
      [2, { ...NEXT, ...verified([]), ...compared() }],
    ];
    await expectFiring({ [A]: phases }, { ...during(5, 14, 'TestRestoreFailed', 'MembersDiffer'), 15: [] });
  });

  test('fire for a notice after an hour', async () => {
    const notices = [{ code: 'cluster-open', message: '' }];
    const state = { wanted: 'off', isChanging: false, servesPlain: true, servesTls: false } as const;
    const tls = { ...state, notices, authorities: [], members: [], issued: [] };
    await expectFiring({ [A]: [[62, { tls }]] }, { 59: [], 61: ['Notice'] });
  });

  test('give the verdict of the other surfaces for every problem', async () => {
    const series = await Promise.all(
      EVERY_PROBLEM.map(({ code, data }) =>
        seriesOf(`job="${code}"`, [[62, { ...data.view, cluster: code }]]),
      ),
    );
    // An uninstall ends all alerts.
    const unsafe = EVERY_PROBLEM.filter(({ code, verdict }) => verdict !== 'yes' && code !== 'uninstalling');
    const check = {
      expr: 'count by (job, verdict) (ALERTS{alertname="EtcdMesosDataNotSafe",alertstate="firing"})',
      eval_time: '61m',
      exp_samples: unsafe.map(({ code, verdict }) => ({
        labels: `{job="${code}",verdict="${verdict}"}`,
        value: 1,
      })),
    };
    runRules(
      series.flat().filter((one) => /_(data_safe|cluster_installed)\{/.test(one.series)),
      [check],
    );
  });

  test('notice a proxy that no scheduler hears, from its own metrics', async () => {
    const proxy: Phase[] = [
      [4, 'etcd_mesos_proxy_ready 0'],
      [2, 'etcd_mesos_proxy_ready 1'],
    ];
    await expectFiring(
      { [A]: [[6, {}]], 'job="proxies",instance="p"': proxy },
      { 0: [], 2: ['ProxyCutOff/'], 5: [] },
    );
  });

  test('fire while no follower of a job archives, for whichever reason', async () => {
    const storeAway = sampleFollower({ archive: sampleArchive({ state: 'away' }) });
    const second: Phase[] = [
      [3, sampleFollower(STANDBY)],
      [7, sampleFollower()],
      [6, 'down'],
      [1, sampleFollower({ endpoints: [AWAY] })],
      [1, sampleFollower({ archive: sampleArchive({ lagMs: 61_000 }) })],
      [2, sampleFollower()],
    ];
    await expectFiring(
      {
        [FOLLOWER_A]: [
          [2, sampleFollower()],
          [18, storeAway],
        ],
        [FOLLOWER_B]: second,
      },
      { ...during(0, 14), ...during(15, 17, 'ArchiveStalled/'), 18: [] },
    );
  });

  test('fire for a standby that is down or cut off while another follower archives', async () => {
    for (const state of ['down', sampleFollower({ ...STANDBY, endpoints: [AWAY] })] as const) {
      await expectFiring(
        { [FOLLOWER_A]: [[17, sampleFollower()]], [FOLLOWER_B]: [[17, state]] },
        { 14: [], 16: ['StandbyDown/'] },
      );
    }
  });

  test('fire if a follower refuses the archive that another writes', async () => {
    const refusing = sampleFollower({ role: 'starting', archive: sampleArchive({ state: 'refused' }) });
    await expectFiring(
      { [FOLLOWER_A]: [[7, sampleFollower()]], [FOLLOWER_B]: [[7, refusing]] },
      { 4: [], 6: ['ArchiveStalled/'] },
    );
  });

  test('fire for a follower’s failed test until it passes, and once for an end pin', async () => {
    const endPins = [END_PIN];
    await expectFiring(
      {
        [FOLLOWER_A]: [
          [3, sampleFollower({ ...verified(['damaged']), endPins })],
          [14, sampleFollower({ endPins })],
        ],
        [FOLLOWER_B]: [[17, sampleFollower({ ...STANDBY, endPins })]],
      },
      { 2: ['TestRestoreFailed//mnt/archive'], 4: [], 16: ['Warning//mnt/archive'] },
    );
  });

  test('fire the other alerts for their causes', async () => {
    const drill = { name: 'kill-leader', place: 'copy', outcome: 'failed', startedAtMs: 1 } as const;
    const causes: Record<string, Partial<PublishedView>> = {
      EtcdAlarm: {
        members: BASE.members.map((one) => ({ ...one, alarms: [{ memberId: '1', alarm: 'NOSPACE' }] })),
      },
      ArchiveStalled: { ...warning('archive-behind'), archive: sampleArchive({ lagMs: 61_000 }) },
      NoUsableBackup: warning('archive-full-old'),
      WritesMayBeLost: warning('loss-possible'),
      MoveNeedsOperator: warning('old-cluster-writable'),
      CopyStalled: warning('archive-copy-stalled'),
      DiskNearlyFull: warning('disk-nearly-full'),
      SlowDisk: warning('slow-disk'),
      SchedulerStuck: warning('state-not-stored'),
      ProxyCutOff: warning('proxy-cut-off'),
      MesosUnreachable: { mesos: { ...BASE.mesos, subscribed: false } },
      DrillFailed: { drills: { running: null, latest: [drill] } },
      Warning: warning('a-code-of-a-later-release'),
      Blocked: { blocked: [{ code: 'waits-for-offers', slot: null, message: '' }] },
    };
    const targets = Object.entries(causes).map(([name, cause]): [string, Phase[]] => [
      `job="any",instance="${name}"`,
      [[32, { ...cause, cluster: name, framework: { ...BASE.framework, name } }]],
    ]);
    const restarts = Array.from(
      { length: 16 },
      (_, at): Phase => [2, { framework: { ...BASE.framework, generation: at + 1 } }],
    );
    await expectFiring(
      { ...Object.fromEntries(targets), [A]: restarts },
      { 0: [], 31: [...Object.keys(causes).map((name) => `${name}/${name}`), 'SchedulerRestarting'] },
    );
  });
});
