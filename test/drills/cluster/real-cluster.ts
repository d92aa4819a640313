import { expect, type TestContext } from 'vitest';
import { readAll } from '../../../src/drills/ledger.ts';
import { DRILL_PREFIX, type DrillReport } from '../../../src/protocol/api/drill-report.ts';
import type { Seat } from '../../../src/protocol/record/seat.ts';
import { PHASE_MS_MAX, type SettledCluster } from '../../production/trial.ts';
import { withClient } from '../../recovery/clients.ts';
import { type RecoveryTrial, startRecoveryTrial } from '../../recovery/trial.ts';
import { until } from '../../wait.ts';
import { type DrillCommand, startDrill } from './drill-process.ts';

/** The operator's cluster, with three members, a spare agent and an API token. */
export interface RealCluster extends RecoveryTrial {
  /** Kills the scheduler, if there is one, and starts another at the same address. Waits for its first status. */
  replaceScheduler(...args: readonly string[]): Promise<void>;
  /** Starts `drill run` against this cluster, with the token. */
  drill(args: readonly string[], environment?: NodeJS.ProcessEnv): DrillCommand;
  history(): Promise<readonly DrillReport[]>;
  drillKeys(): Promise<number>;
  /** Writes `count` keys, and waits until they are archived. */
  write(count: number): Promise<void>;
  /** Waits until the cluster is healthy, and neither the record nor etcd holds anything of a drill. */
  atRest(): Promise<SettledCluster>;
}

export async function startRealCluster(
  context: TestContext,
  ...args: readonly string[]
): Promise<RealCluster> {
  const trial = await startRecoveryTrial(context, { agents: 4 });

  const seat = (): Seat => trial.record().seats.find(({ lost, taskEnd }) => !lost && !taskEnd) as Seat;
  let written = 0;
  const start = async (options: readonly string[]): Promise<void> => {
    const expanded = options.map((option) => option.replace('ARCHIVE', trial.archive));
    const scheduler = trial.start(...expanded);
    await until('the scheduler’s status', PHASE_MS_MAX, async () => (await scheduler.view()).members[0]);
  };
  const cluster: RealCluster = {
    ...trial,
    replaceScheduler: async (...options) => {
      await trial.scheduler().kill();
      await start(options);
    },
    drill: (words, environment) =>
      startDrill([...words, `--scheduler=${trial.apiUrl}`, `--token-file=${trial.tokenFile}`], environment),
    history: async () =>
      (JSON.parse(await trial.command('drill', 'history', '--json')) as { reports: DrillReport[] }).reports,
    drillKeys: async () =>
      (await withClient(seat(), (client, signal) => readAll(client, DRILL_PREFIX, signal))).size,
    write: async (count) => {
      const { revision } = await withClient(seat(), async (client, signal) => {
        for (const end = written + count - 1; written < end; written += 1)
          await client.put(`/registry/secrets/${written}`, 'a secret', signal);
        return await client.put(`/registry/secrets/${written++}`, 'a secret', signal);
      });
      await trial.awaitArchived(BigInt(revision));
    },
    atRest: async () => {
      const settled = await trial.settled('the drill to be wound up', ({ drill }) => drill === undefined);
      await until(
        'a healthy cluster',
        PHASE_MS_MAX,
        async () => (await trial.scheduler().view()).health.state === 'healthy',
      );
      await until('the drill’s keys to go', PHASE_MS_MAX, async () => (await cluster.drillKeys()) === 0);
      expect(settled.record.epoch.number).toBe(1);
      return settled;
    },
  };
  await start(args);
  await cluster.atRest();
  return cluster;
}
