import { X509Certificate } from 'node:crypto';
import { globSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { etcdProcesses } from '../e2e/etcd-on-mesos.ts';
import { stateOf } from '../e2e/scheduler-process.ts';
import { releaseFrom } from '../operations/releases.ts';
import { followStatus } from '../production/advice.ts';
import { expectSameMembers, PHASE_MS_MAX } from '../production/trial.ts';
import { keysOf } from '../recovery/clients.ts';
import { startClosedCluster } from '../recovery/trial.ts';
import { clock, until } from '../wait.ts';

/** The timeouts are short, so that a scheduler that mistakes the expiry for a failure acts on it. */
const OPTIONS = ['--tls-lifetime=15s', '--unreachable-timeout=10s', '--volume-timeout=10s'];

test('certificates are renewed without a restart, and also after all have expired, even without the CA’s key', async (context) => {
  const options = [...OPTIONS, '--etcd-binary', releaseFrom(context, 5).path];
  const trial = await startClosedCluster(context, ...options);
  const before = await trial.inStage('closed');
  const { cluster, seats } = before.record;
  const writer = await trial.startWriter();
  const pids = (): number[] => etcdProcesses(cluster).map(({ pid }) => pid);
  const endOf = (seat: Seat): number =>
    new X509Certificate(readFileSync(join(trial.volumeOf(seat), 'tls/peer.pem'))).validToDate.getTime();
  const lastEndMs = (): number => Math.max(...seats.map(endOf));

  const [firstPids, firstEndMs] = [pids(), lastEndMs()];
  await until('the first certificates to expire', PHASE_MS_MAX, () => clock.wallMs() > firstEndMs);
  await Promise.all(seats.map(keysOf));
  expect(pids()).toEqual(firstPids);

  const expireAll = async (): Promise<number[]> => {
    await trial.scheduler().kill();
    await until('all certificates to expire', PHASE_MS_MAX, () => clock.wallMs() > lastEndMs() + 1_000);
    const oldPids = pids();
    for (const pid of oldPids) process.kill(pid, 'SIGKILL');
    const newPids = await until('the supervisors to restart etcd', PHASE_MS_MAX, () => {
      const running = pids().filter((pid) => !oldPids.includes(pid));
      return running.length === seats.length && running;
    });
    for (const seat of seats) await expect(keysOf(seat)).rejects.toThrow();
    return newPids;
  };
  const restarted = await expireAll();
  trial.start(...options);
  await trial.members();
  await writer.awaitWrite();
  expect(pids()).toEqual(restarted);

  await expireAll();
  for (const file of globSync(join(stateOf(trial.directory), 'ca-*'))) rmSync(file);
  trial.start(...options);
  await followStatus(trial, 'Otherwise replace the CA');
  await trial.members();
  await trial.settled('the new CA', ({ tls }) => tls?.change === null);
  await writer.awaitWrite();
  await writer.stop();
  const after = await trial.inStage('closed');
  expectSameMembers(before, after);
  expect(after.record.recoveries).toEqual([]);
  await trial.expectAllWrites(after, writer.ledger);
});
