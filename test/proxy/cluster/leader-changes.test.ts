import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { expect, type TestContext, test } from 'vitest';
import { clientUrlOf } from '../../../src/protocol/launch.ts';
import type { Seat } from '../../../src/protocol/record/seat.ts';
import { skipWithout } from '../../needs.ts';
import { releaseOf } from '../../operations/releases.ts';
import { startTlsTrial } from '../../tls/closed-cluster.ts';
import { proxyRoles } from '../../tls/proxy-users.ts';
import { startProxy, temporaryDirectory } from '../proxy-process.ts';
import { buildGoClients, DROPPED_WRITE_MS, startGoClients } from './go-clients.ts';
import { startLoad } from './load.ts';
import { checkSwaps } from './swap-history.ts';

const TOKEN = 'the-token-of-the-proxy-in-this-test';
const ROUNDS = Number(process.env['PROXY_ROUNDS'] ?? Number.POSITIVE_INFINITY);
const TIMEOUT = { timeout: 3_600_000 };

/** With `closed` the proxy speaks TLS for its clients. With `passed through` they speak it themselves. */
type Kind = 'open' | 'closed' | 'passed through';

/** Three members, a proxy, and eight writers. Four of them share their connection with a watcher and a lease. */
async function world(context: TestContext, kind: Kind) {
  skipWithout(context, 'go');
  const [etcd, program] = [releaseOf(context, 6), await buildGoClients()];
  const trial = await startTlsTrial(context, { agents: 4 });
  const isOpen = kind === 'open';
  const options = [
    `--etcd-binary=${etcd.path}`,
    ...(isOpen ? [] : ['--tls=required', proxyRoles(trial.directory, { app: TOKEN })]),
  ];
  trial.start(...options);
  await trial.inStage(isOpen ? 'open' : 'closed');
  const tokenFile = join(temporaryDirectory(context), 'token');
  writeFileSync(tokenFile, TOKEN);
  const startOne = () =>
    startProxy(context, [
      `--master=${trial.mesos.masterAddress}`,
      ...(isOpen ? [] : [`--proxy-token-file=${tokenFile}`]),
    ]);
  const proxy = await startOne();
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
  return { trial, options, proxy, startOne, urls, clients, etcdctl, awaitCalm };
}

test.for<readonly [Kind, number]>([
  ['open', 50],
  ['closed', 10],
  ['passed through', 4],
])(
  '%s: through %i lost leaders no request is applied twice, or after its refusal',
  TIMEOUT,
  async ([kind, count], context) => {
    const { trial, clients, etcdctl, awaitCalm } = await world(context, kind);
    const pausesMs: number[] = [];
    for (let round = 0; round < Math.min(count, ROUNDS); round += 1) {
      const leader = await awaitCalm();
      const [fromMs, isFrozen] = [Date.now(), round % 2 === 1];
      if (isFrozen) trial.hosts.freeze(leader);
      else trial.hosts.signalEtcd('SIGKILL', leader);
      await clients.awaitWrites().finally(() => isFrozen && trial.hosts.thaw(leader));
      pausesMs.push(clients.longestPauseMs(fromMs, Date.now()));
    }
    await awaitCalm();
    console.log(`pauses in ms: ${pausesMs.join(', ')}`);
    expect(await checkSwaps(clients, etcdctl)).not.toEqual([]);
    expect(pausesMs.filter((pauseMs) => pauseMs >= DROPPED_WRITE_MS).length).toBeLessThan(
      pausesMs.length / 2,
    );
  },
);

test.for<readonly [Kind, number]>([
  ['open', 10],
  ['closed', 2],
])(
  '%s: %i rolling updates in a row fail no request and lose no event',
  TIMEOUT,
  async ([kind, count], context) => {
    const { trial, options, proxy, clients, etcdctl, awaitCalm } = await world(context, kind);
    const load = startLoad(context, proxy.url, 2, 40);
    const pausesMs: number[] = [];
    for (let round = 0; round < Math.min(count, ROUNDS); round += 1) {
      const [fromMs, before] = [Date.now(), trial.record().seats.map(({ task }) => task)];
      await trial.scheduler().stop();
      trial.start(...options, `--snapshot-count=${20_000 + round}`);
      await trial.settled(
        'the update',
        ({ rollout, seats }) => rollout === null && seats.every(({ task }) => !before.includes(task)),
      );
      await awaitCalm();
      pausesMs.push(clients.longestPauseMs(fromMs, Date.now()));
    }
    await load.stop();
    console.log(`pauses in ms: ${pausesMs.join(', ')}`);
    expect([...(await checkSwaps(clients, etcdctl)), ...load.failures]).toEqual([]);
  },
);

test.for<Kind>(['open', 'closed', 'passed through'])(
  '%s: moving the leader fails no request, even beside a frozen proxy',
  async (kind, context) => {
    const { trial, startOne, urls, clients, etcdctl, awaitCalm } = await world(context, kind);
    const other = await startOne();
    const pausesMs: number[] = [];
    for (let round = 0; round < 6; round += 1) {
      const before = await awaitCalm();
      if (round === 5) {
        await other.awaitServing(urls());
        process.kill(other.pid, 'SIGSTOP');
      }
      const fromMs = Date.now();
      await trial.command('leader', 'move');
      expect((await awaitCalm()).id).not.toBe(before.id);
      pausesMs.push(clients.longestPauseMs(fromMs, Date.now()));
    }
    console.log(`pauses in ms: ${pausesMs.join(', ')}`);
    expect(await checkSwaps(clients, etcdctl)).toEqual([]);
  },
);

test.for<Kind>(['open', 'closed'])(
  '%s: restarting, defragmenting and replacing the leader fail no request',
  async (kind, context) => {
    const { trial, clients, etcdctl, awaitCalm } = await world(context, kind);
    for (const command of [['pod', 'restart'], ['defragment'], ['pod', 'replace']]) {
      const [{ slot }, fromMs] = [await awaitCalm(), Date.now()];
      await trial.command(...command, slot);
      await awaitCalm();
      console.log(`${command.join(' ')}: ${clients.longestPauseMs(fromMs, Date.now())} ms`);
    }
    expect(await checkSwaps(clients, etcdctl)).toEqual([]);
  },
);
