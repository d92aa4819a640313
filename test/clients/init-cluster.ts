import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { PROGRAM } from '../built-program.ts';
import type { Cleanup } from '../cleanups.ts';
import { runCli } from '../cli/run-cli.ts';
import { type SchedulerProcess, stateOf, watchScheduler } from '../e2e/scheduler-process.ts';
import { agentNames } from '../e2e/small-agents.ts';
import { spawnInOwnSession } from '../own-session.ts';
import { outputOf, startTrial } from '../production/trial.ts';
import { startProxyByName } from '../proxy/proxy-process.ts';
import { hostsOf } from '../recovery/hosts.ts';
import { until } from '../wait.ts';
import { keysAt } from './keys.ts';

export const STEP_MS_MAX = 360_000;

export type Cluster = Awaited<ReturnType<typeof startInitCluster>>;

/**
 * Runs the scheduler and the proxy from a directory of `init`, with three members and a spare agent.
 * @param home gets the proxy's socket, and the certificate for direct clients
 */
export async function startInitCluster(cleanup: Cleanup, home: string) {
  const agents = agentNames(4).map((hostname) => ({ hostname, cpus: 4, memMb: 8192, diskMb: 20_480 }));
  const trial = await startTrial('clients', agents);
  cleanup.onTestFinished(({ task }) => trial.end(task.result?.state === 'fail'));
  const config = join(trial.directory, 'etcd');
  const command = async (...words: readonly string[]): Promise<string> =>
    outputOf(await runCli([...words, '--config', config], {}, null, STEP_MS_MAX));
  await command(
    'init',
    '--no-check',
    `--master=${trial.mesos.masterUrl}`,
    `--archive=${join(trial.directory, 'archive')}`,
    `--state-dir=${stateOf(trial.directory)}`,
    '--listen=127.0.0.1',
    `--port=${new URL(trial.apiUrl).port}`,
    '--artifact=checkout',
    '--user=root',
  );
  const startScheduler = (): SchedulerProcess =>
    watchScheduler(
      spawnInOwnSession([process.execPath, PROGRAM, 'scheduler', '--config', config], process.env),
      trial.directory,
    );
  let scheduler = startScheduler();
  cleanup.onTestFinished(() => scheduler.stop());
  const awaitView = (what: string, condition: (view: PublishedView) => boolean): Promise<PublishedView> =>
    until(what, STEP_MS_MAX, async () => {
      const view = await scheduler.view();
      if (condition(view)) return view;
      throw new Error(JSON.stringify([view.health, view.blocked, view.story.slice(-5)]));
    });
  await awaitView('a first backup', ({ archive }) => archive?.lastFull != null);

  const socket = `unix://${home}/etcd.sock`;
  const proxy = await startProxyByName(cleanup, 'etcd', [
    `--config=${join(config, 'proxy')}`,
    `--listen-client-urls=http://127.0.0.1:0,${socket}`,
  ]);
  const issueCertificate = (): Promise<string> =>
    command('tls', 'issue', 'app', '--overwrite', '--out', home);
  await issueCertificate();
  return {
    home,
    addresses: { socket, loopback: proxy.url },
    keys: keysAt(proxy.url),
    hosts: hostsOf(trial),
    awaitView,
    command,
    issueCertificate,
    async changeOptions(values: object): Promise<void> {
      const file = join(config, 'options.json');
      writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), ...values }));
      await scheduler.stop();
      scheduler = startScheduler();
    },
    /** Waits until the cluster is at rest, and the proxy uses all of it. */
    async members(): Promise<readonly Member[]> {
      const { members } = await awaitView('a cluster at rest', isAtRest);
      const { seats } = trial.record();
      await proxy.awaitServing(seats.map(clientUrlOf));
      return seats.map((seat) => {
        const { memberId, leader } =
          members.find((member) => member.seat === seat.id) ?? expect.unreachable();
        return { seat, id: BigInt(`0x${memberId}`), url: clientUrlOf(seat), isLeader: leader };
      });
    },
  };
}

export interface Member {
  readonly seat: Seat;
  readonly id: bigint;
  readonly url: string;
  readonly isLeader: boolean;
}

const isAtRest = ({ health, intent, disruption, plans }: PublishedView): boolean =>
  health.state === 'healthy' &&
  intent === null &&
  disruption === null &&
  plans.every(({ status }) => status === 'COMPLETE');
