import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { etcdProcesses } from '../e2e/etcd-on-mesos.ts';
import { releaseFrom } from '../operations/releases.ts';
import { expectSameMembers, PHASE_MS_MAX } from '../production/trial.ts';
import { keysOf } from '../recovery/clients.ts';
import { startClosedCluster } from '../recovery/trial.ts';
import { clock, until } from '../wait.ts';

/** The timeouts are short, so that a scheduler that mistakes the expiry for a failure acts on it. */
const OPTIONS = ['--tls-lifetime=15s', '--unreachable-timeout=10s', '--volume-timeout=10s'];

test('certificates are renewed without a restart, and also after all have expired', async (context) => {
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

  await trial.scheduler().kill();
  await until('all certificates to expire', PHASE_MS_MAX, () => clock.wallMs() > lastEndMs() + 1_000);
  for (const pid of firstPids) process.kill(pid, 'SIGKILL');
  const restarted = await until('the supervisors to restart etcd', PHASE_MS_MAX, () => {
    const running = pids().filter((pid) => !firstPids.includes(pid));
    return running.length === seats.length && running;
  });
  for (const seat of seats) await expect(keysOf(seat)).rejects.toThrow();

  trial.start(...options);
  await trial.members();
  await writer.awaitWrite();
  await writer.stop();
  const after = await trial.inStage('closed');
  expectSameMembers(before, after);
  expect(after.record.recoveries).toEqual([]);
  expect(pids()).toEqual(restarted);
  await trial.expectAllWrites(after, writer.ledger);
});
