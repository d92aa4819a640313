import { execFile } from 'node:child_process';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { expect, type TestContext } from 'vitest';
import { createEtcdClient } from '../../../src/etcd/client.ts';
import type { EtcdStatus } from '../../../src/etcd/port.ts';
import { clientUrlOf } from '../../../src/protocol/launch.ts';
import type { Seat } from '../../../src/protocol/record/seat.ts';
import { endpointAt } from '../../member-access.ts';
import { skipWithout } from '../../needs.ts';
import { releaseFrom } from '../../operations/releases.ts';
import { PHASE_MS_MAX } from '../../production/trial.ts';
import { type RecoveryTrial, startRecoveryTrial } from '../../recovery/trial.ts';
import { clock, until } from '../../wait.ts';
import type { ProxyProcess } from '../proxy-process.ts';
import { buildGoClients, type GoClients, startGoClients } from './go-clients.ts';
import { startLoad } from './load.ts';
import { checkSwaps } from './swap-history.ts';

/** With `closed` the proxy speaks TLS for its clients. With `passed through` they speak it themselves. */
export type Kind = 'open' | 'closed' | 'passed through';

export interface SwapWorld {
  readonly trial: RecoveryTrial;
  /** The scheduler's options. */
  readonly options: readonly string[];
  readonly proxy: ProxyProcess;
  readonly clients: GoClients;
  urls(): string[];
  /** Runs etcdctl against the members. */
  etcdctl(line: string): Promise<string>;
  /** Waits until all members and writers are served, and returns the leader. */
  awaitCalm(): Promise<Seat>;
}

/** Three members, a proxy, and eight writers. Four of them share their connection with a watcher and a lease. */
export async function startSwapWorld(context: TestContext, kind: Kind): Promise<SwapWorld> {
  skipWithout(context, 'go');
  const [etcd, program] = [releaseFrom(context, 5), await buildGoClients()];
  const isOpen = kind === 'open';
  const trial = await startRecoveryTrial(context, { agents: 4, isOpen });
  const options = [`--etcd-binary=${etcd.path}`];
  trial.start(...options);
  await trial.inStage(isOpen ? 'open' : 'closed');
  const proxy = await trial.startProxy();
  const urls = () => trial.record().seats.map(clientUrlOf);
  await proxy.awaitServing(urls());
  const tls = isOpen ? [] : (await trial.issue('checker')).flags;
  const way =
    kind === 'passed through'
      ? [`-endpoints=https://127.0.0.1:${proxy.port}`, ...tls]
      : [`-endpoints=${proxy.url}`];
  const clients = startGoClients(program, 8, [...way, '-name=swap', '-swap', '-watch', '-rest=40ms']);
  context.onTestFinished(clients.close);
  await clients.awaitRenewal();
  await clients.awaitWrites();
  const etcdctl = async (line: string): Promise<string> => {
    const args = [`--endpoints=${urls().join()}`, '--command-timeout=2m', ...tls, ...line.split(' ')];
    return (await promisify(execFile)(join(dirname(etcd.path), 'etcdctl'), args, { maxBuffer: 2 ** 30 }))
      .stdout;
  };
  const awaitCalm = async (): Promise<Seat> => {
    await trial.settled('three members');
    await proxy.awaitServing(urls());
    await clients.awaitWrites();
    return (await trial.members())[0];
  };
  return { trial, options, proxy, urls, clients, etcdctl, awaitCalm };
}

/** How long a lost leader held up the slowest writer, and how long the other members took to elect the next. */
export interface LeaderLoss {
  readonly pauseMs: number;
  readonly electionMs: number;
}

/** Kills and freezes the leader `rounds` times each, and checks that no request is applied twice or after its refusal. */
export async function loseLeaders(
  context: TestContext,
  kind: Kind,
  rounds: number,
): Promise<Readonly<Record<'killed' | 'frozen', readonly LeaderLoss[]>>> {
  const { trial, clients, etcdctl, awaitCalm } = await startSwapWorld(context, kind);
  const losses = { killed: [] as LeaderLoss[], frozen: [] as LeaderLoss[] };
  for (let round = 0; round < rounds; round += 1) {
    for (const how of ['killed', 'frozen'] as const) {
      const leader = await awaitCalm();
      const elected = await watchElection(trial.record().seats.filter(({ id }) => id !== leader.id));
      if (how === 'frozen') trial.hosts.freeze(leader);
      else trial.hosts.signalEtcd('SIGKILL', leader);
      const fromMs = Date.now();
      const [electedMs] = await Promise.all([elected(), clients.awaitWrites()]).finally(
        () => how === 'frozen' && trial.hosts.thaw(leader),
      );
      losses[how].push({
        pauseMs: clients.longestPauseMs(fromMs, Date.now()),
        electionMs: electedMs - fromMs,
      });
    }
  }
  await awaitCalm();
  console.log(JSON.stringify(losses));
  expect(await checkSwaps(clients, etcdctl), 'the requests that were in flight').not.toEqual([]);
  return losses;
}

/** Returns a function that asks etcd itself, and resolves with the time at which it names a leader of a later term. */
async function watchElection(survivors: readonly Seat[]): Promise<() => Promise<number>> {
  const members = survivors.map((seat) => createEtcdClient(endpointAt(clientUrlOf(seat)), clock));
  const statuses = (): Promise<EtcdStatus[]> =>
    Promise.all(members.map((member) => member.status(AbortSignal.timeout(PHASE_MS_MAX))));
  const term = Math.max(...(await statuses()).map(({ raftTerm }) => Number(raftTerm)));
  return async () =>
    await until('an election', PHASE_MS_MAX, async () => {
      const isElected = (await statuses()).some(
        ({ raftTerm, leaderId }) => Number(raftTerm) > term && leaderId !== null,
      );
      return isElected && Date.now();
    }).finally(() => members.map((member) => member.close()));
}

/** Rolls out `count` updates in a row, and checks that no request fails and no event is lost. */
export async function updateRepeatedly(context: TestContext, kind: Kind, count: number): Promise<void> {
  const { trial, options, proxy, clients, etcdctl, awaitCalm } = await startSwapWorld(context, kind);
  const load = startLoad(context, proxy.url, 2, 40);
  for (let round = 0; round < count; round += 1) {
    const [fromMs, before] = [Date.now(), trial.record().seats.map(({ task }) => task)];
    await trial.scheduler().stop();
    trial.start(...options, `--snapshot-count=${20_000 + round}`);
    await trial.settled(
      'the update',
      ({ rollout, seats }) => rollout === null && seats.every(({ task }) => !before.includes(task)),
    );
    await awaitCalm();
    console.log(`the longest pause: ${clients.longestPauseMs(fromMs, Date.now())} ms`);
  }
  await load.stop();
  expect([...(await checkSwaps(clients, etcdctl)), ...load.failures]).toEqual([]);
}
