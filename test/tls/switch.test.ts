import { expect, test } from 'vitest';
import { urlOf } from '../../src/protocol/launch.ts';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import { stageOf, type TlsStage } from '../../src/protocol/tls/member-tls.ts';
import { LAST_RELEASE, releasedProgram } from '../compatibility/released-program.ts';
import { listMembers } from '../e2e/etcd-on-mesos.ts';
import { endpointAt } from '../member-access.ts';
import { releaseFrom } from '../operations/releases.ts';
import { expectSameMembers, PHASE_MS_MAX } from '../production/trial.ts';
import { createKvClient } from '../real-etcd/kv-client.ts';
import { type RecoveryTrial, startRecoveryTrial } from '../recovery/trial.ts';
import { clock, until } from '../wait.ts';

/** Eighteen restarts of etcd, and two or three of the scheduler for each. */
const TEST_MS_MAX = 1_800_000;

test('a cluster is switched to TLS and back under a writer, with the scheduler killed at each step', {
  timeout: TEST_MS_MAX,
}, async (context) => {
  const { path } = releaseFrom(context, 5);
  const off = ['--etcd-binary', path];
  const on = [...off, '--tls=required'];
  const released = await releasedProgram(context, LAST_RELEASE);
  const trial = await startRecoveryTrial(context, { isOpen: true });
  trial.startBuilt(released, ...off);
  const before = await trial.settled('three members are deployed');
  const writer = await trial.startWriter();

  await restart(trial, ...on);
  let kills = await crashUntil(trial, 'peers', ...on);
  expect(await servedBy(trial)).toEqual({ clients: ['http', 'https'], peers: ['https'] });
  expect(await trial.command('plan', 'show', 'tls')).toContain('etcd-mesos tls close');
  await trial.command('tls', 'close');
  kills += await crashUntil(trial, 'closed', ...on);
  expect(await servedBy(trial)).toEqual({ clients: ['https'], peers: ['https'] });
  expect((await trial.cli('tls', 'disable')).stderr).toContain('Remove --tls first');

  await restart(trial, ...off);
  expect(trial.record().tls, 'a forgotten option').toMatchObject({ wanted: 'required', change: null });
  await trial.command('tls', 'disable');
  kills += await crashUntil(trial, 'clients', ...off);
  expect(await servedBy(trial)).toEqual({ clients: ['http', 'https'], peers: ['http'] });
  await trial.command('tls', 'close');
  kills += await crashUntil(trial, 'open', ...off);
  expect(await servedBy(trial)).toEqual({ clients: ['http'], peers: ['http'] });
  expect(kills).toBeGreaterThanOrEqual(18);

  await trial.settled('the record has no TLS state', ({ tls }) => tls === undefined);
  await writer.awaitWrite();
  await writer.stop();
  const after = await trial.settled('the cluster is open again');
  expectSameMembers(before, after);
  await trial.expectAllWrites(after, writer.ledger);
});

async function restart(trial: RecoveryTrial, ...args: readonly string[]): Promise<void> {
  await trial.scheduler().kill();
  trial.start(...args);
  await trial.members();
}

/** Kills the scheduler whenever it has stored another step, until all members rest in the stage. Counts the kills. */
async function crashUntil(
  trial: RecoveryTrial,
  stage: TlsStage,
  ...args: readonly string[]
): Promise<number> {
  const stepOf = ({ seats, disruption }: ClusterRecord): string =>
    JSON.stringify([seats.map(stageOf), disruption?.kind === 'reconfigure' && disruption.slot]);
  const isReached = ({ seats, disruption, tls }: ClusterRecord): boolean =>
    seats.every((seat) => stageOf(seat) === stage) && disruption === null && tls?.change == null;
  let kills = 0;
  for (let last = trial.record(); !isReached(last); kills += 1) {
    const step = stepOf(last);
    last = await until(`the step after ${step}`, 2 * PHASE_MS_MAX, async () => {
      await trial.scheduler().view();
      const record = trial.record();
      return (stepOf(record) !== step || isReached(record)) && record;
    });
    await trial.scheduler().kill();
    trial.start(...args);
  }
  await trial.members();
  return kills;
}

/** Asks the members themselves. Fails unless they all agree. */
async function servedBy(trial: RecoveryTrial): Promise<{ clients: string[]; peers: string[] }> {
  const urlsAt = (scheme: 'http' | 'https'): string[] =>
    trial.record().seats.map(({ host, ports }) => urlOf({ scheme, host, port: ports.client }));
  const clients: ('http' | 'https')[] = [];
  for (const scheme of ['http', 'https'] as const) {
    const answers = new Set(await Promise.all(urlsAt(scheme).map(acceptsWrite)));
    expect(answers.size, `the members agree about ${scheme}`).toBe(1);
    if (answers.has(true)) clients.push(scheme);
  }
  const members = await listMembers(urlsAt(clients[0] ?? 'http')[0] ?? '');
  const schemes = members.flatMap(({ peerUrls }) => peerUrls.map((url) => url.slice(0, url.indexOf(':'))));
  return { clients, peers: [...new Set(schemes)] };
}

async function acceptsWrite(url: string): Promise<boolean> {
  const client = createKvClient(endpointAt(url), clock);
  const written = client.put('probe', url, AbortSignal.timeout(10_000));
  return await written.then(Boolean, () => false).finally(client.close);
}
