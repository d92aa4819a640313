import { describe, expect, test } from 'vitest';
import type { LocalClusterOptions } from '../../src/local/cluster/local-cluster.ts';
import { runLocalCheck } from '../../src/runtime/trial/local-check.ts';
import { type LocalTrial, startLocalTrial } from '../../src/runtime/trial/local-up.ts';
import { processesIn } from '../e2e/processes.ts';
import { MESOS_HOMES, startMesos } from '../mesos-under-test.ts';
import { lacks } from '../needs.ts';

const [newest = '', ...older] = MESOS_HOMES;

async function startTrial(home: string, signal: AbortSignal): Promise<LocalTrial> {
  const options = { directory: null, keep: false, size: 3, agents: 5, port: 0 };
  const start = (mesos: LocalClusterOptions) => startMesos(mesos, undefined, home);
  return await startLocalTrial({ ...options, schedulerArgs: ['--unreachable-timeout', '5s'] }, signal, start);
}

describe.skipIf(lacks('etcd', 'setpriv'))('on Apache Mesos', () => {
  // Runs the same check that `./scripts/up --check` runs on the local Mesos.
  test('a cluster recovers from four failures without losing an acknowledged write', async ({ signal }) => {
    const trial = await startTrial(newest, signal);
    try {
      const report = await runLocalCheck(trial, { note: (line) => console.log(line), signal });
      expect(report).toMatchObject({ ok: true, missingWrites: [] });
      expect(report.acknowledgedWrites).toBeGreaterThan(100);
    } finally {
      await trial.close();
    }
    expect(processesIn(trial.directory)).toEqual([]);
  });

  for (const home of older) {
    test(`a cluster is deployed, and a member is replaced when its host is lost: ${home}`, async ({
      signal,
    }) => {
      const trial = await startTrial(home, signal);
      try {
        await trial.follow(({ health }) => health.state === 'healthy' && health.healthyVoters === 3, signal);
        const [lost] = (await trial.api.view()).members;
        await trial.cluster.killHost(
          trial.cluster.agents.findIndex(({ hostname }) => hostname === lost?.hostname),
        );
        await trial.follow(
          ({ health, members }) =>
            health.healthyVoters === 3 && members.every(({ hostname }) => hostname !== lost?.hostname),
          signal,
        );
      } finally {
        await trial.close();
      }
    });
  }
});
