import { setTimeout as sleep } from 'node:timers/promises';
import { createHandCluster } from './by-hand.ts';
import { createScheduledCluster, type Setup } from './by-scheduler.ts';
import { type Benchmark, type Comparison, median, summarise } from './harness.ts';
import type { Scenario, TimedCluster } from './timed-cluster.ts';
import { timeline } from './timeline.ts';

/* Compares the scheduler's deployment and repair times with running the same etcd manually. */

export const COMPARISONS: Readonly<Record<Scenario, Comparison>> = {
  deploy: { name: 'scheduler start to three healthy voters', unit: 's', aim: 1.5 },
  etcd: { name: 'etcd SIGKILL to healthy', unit: 's', aim: 1.3 },
  supervisor: { name: 'supervisor SIGKILL to healthy', unit: 's', aim: 1.5 },
  agent: { name: 'agent marked gone to three voters', unit: 's', aim: 1.5 },
};
/** A first deployment from a tarball includes packing and three downloads, so its aim is a time. */
const FIRST_DEPLOYMENT: Comparison = { ...COMPARISONS.deploy, aim: 4, judged: 'value' };
const REPAIRS: readonly Scenario[] = ['etcd', 'supervisor', 'agent'];
/** These cannot be faster than Mesos launches a task, so their baseline includes the launch of an empty one. */
const WITH_LAUNCH: readonly Scenario[] = ['deploy', 'supervisor', 'agent'];

/**
 * etcd rejects membership changes until its members have been connected for five seconds. Waiting beforehand keeps that
 * delay out of the measurements.
 */
const SETTLE_MS = 5_500;
/** Lets Mesos finish starting before the first deployment is timed. */
const QUIET_MS = 1_000;

export const deploy: Benchmark = benchmarkOf(['deploy']);
export const repair: Benchmark = benchmarkOf(REPAIRS);
export const deployRepair: Benchmark = benchmarkOf(['deploy', ...REPAIRS]);

/** Runs every scenario once, and prints when each step happened. */
export const profile: Benchmark = async (_repeats, note) => {
  for (const setup of setups(note)) {
    const cluster = await createScheduledCluster(setup);
    await runScenarios(cluster, ['deploy', ...REPAIRS], async (scenario, seconds) => {
      const endMs = Date.now();
      const steps = await timeline(cluster.directory, endMs - Math.round(seconds * 1000), endMs);
      note([`${setup.name}: ${COMPARISONS[scenario].name}`, ...steps, ''].join('\n'));
    });
  }
  return [];
};

export function setups(note: (line: string) => void): readonly Setup[] {
  const local: Setup = { name: 'local Mesos', home: null, artifact: 'checkout' };
  const [home = ''] = (process.env['MESOS_DIR'] ?? '').split(':');
  if (home !== '') return [local, { name: 'Apache Mesos', home, artifact: 'serve' }];
  note('Apache Mesos is skipped, because MESOS_DIR is not set');
  return [local];
}

function benchmarkOf(scenarios: readonly Scenario[]): Benchmark {
  return async (repeats, note) => {
    const chosen = setups(note);
    const timings: { setup: Setup | null; what: Scenario | 'launch'; seconds: number }[] = [];
    for (let repeat = 1; repeat <= repeats; repeat += 1) {
      note(`repeat ${repeat} of ${repeats}`);
      await runScenarios(await createHandCluster(), scenarios, (what, seconds) =>
        timings.push({ setup: null, what, seconds }),
      );
      for (const setup of chosen) {
        const cluster = await createScheduledCluster(setup);
        await runScenarios(cluster, scenarios, async (what, seconds) => {
          timings.push({ setup, what, seconds });
          if (what !== scenarios.at(-1)) return;
          await sleep(QUIET_MS);
          timings.push({ setup, what: 'launch', seconds: await cluster.launchEmptyTask() });
        });
      }
    }
    const secondsOf = (setup: Setup | null, what: Scenario | 'launch'): number[] =>
      timings.filter((one) => one.setup === setup && one.what === what).map(({ seconds }) => seconds);
    for (const setup of chosen)
      note(`${setup.name} launches an empty task in ${median(secondsOf(setup, 'launch')).toFixed(3)} s`);
    return chosen.flatMap((setup) =>
      scenarios.map((scenario) => {
        const comparison =
          setup.artifact === 'serve' && scenario === 'deploy' ? FIRST_DEPLOYMENT : COMPARISONS[scenario];
        const name = setup.home === null ? comparison.name : `${setup.name}: ${comparison.name}`;
        const launches = WITH_LAUNCH.includes(scenario) ? secondsOf(setup, 'launch') : [];
        const floors = secondsOf(null, scenario).map((byHand, repeat) => byHand + (launches[repeat] ?? 0));
        return summarise({ ...comparison, name }, secondsOf(setup, scenario), floors);
      }),
    );
  };
}

/** Deploys the cluster, runs the scenarios in order, and closes the cluster. */
export async function runScenarios(
  cluster: TimedCluster,
  scenarios: readonly Scenario[],
  onTimed: (scenario: Scenario, seconds: number) => unknown,
): Promise<void> {
  try {
    for (const scenario of new Set(['deploy' as const, ...scenarios])) {
      await sleep(scenario === 'deploy' ? QUIET_MS : SETTLE_MS);
      const work = await cluster[scenario]();
      const startMs = performance.now();
      await work();
      await onTimed(scenario, (performance.now() - startMs) / 1000);
    }
  } finally {
    await cluster.close();
  }
}
