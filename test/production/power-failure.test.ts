import { closeSync, globSync, mkdirSync, openSync, writeFileSync, writeSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { etcdProcesses } from '../e2e/etcd-on-mesos.ts';
import { skipWithout } from '../needs.ts';
import { until } from '../wait.ts';
import { expectSameMembers, PHASE_MS_MAX, seatOf, startTrial, type Trial } from './trial.ts';

/*
 * All hosts lose power at once while etcd is starting. This leaves temporary files in the data directory that etcd
 * would have removed a moment later.
 */

let trial: Trial;

beforeEach(async (context) => {
  skipWithout(context, 'etcd', 'setpriv');
  trial = await startTrial('power', 4);
});
afterEach(async ({ task }) => await trial?.end(task.result?.state === 'fail'));

/** Stray files that etcd ignores in its data directory. They may come from etcd, the file system or an operator. */
const IGNORED_FILES = [
  '.touch',
  'member/snap/.touch',
  'member/snap/db.tmp.1234567',
  'member/snap/tmp1234567',
  'member/snap/0000000000000002-0000000000000005.snap.broken',
  'member/wal/0.tmp',
  'member/wal/0000000000000009-0000000000000009.wal.broken',
  'member/wal.tmp/0000000000000000-0000000000000000.wal',
  'member/wal.broken.20260102.150405.999999/0000000000000000-0000000000000000.wal',
  'lost+found/#12',
  '.nfs000000000000000100000001',
  'notes from the last outage.txt',
];

const dataOf = (seat: Seat): string => join(trial.volumeOf(seat), 'epoch-1', 'data');

async function cutPower(): Promise<void> {
  await Promise.all(trial.mesos.agents.map(async (_, agent) => await trial.mesos.killHost(agent)));
}

async function restorePower(): Promise<void> {
  await Promise.all(trial.mesos.agents.map(async (_, agent) => await trial.mesos.restartAgent(agent)));
}

test('the cluster recovers with all its data when three hosts lose power while etcd starts', {
  timeout: 480_000,
}, async () => {
  trial.start();
  const formed = await trial.settled('three members');
  const writer = await trial.startWriter();
  const { cluster } = formed.record;
  await cutPower();
  // First cut the power twice during startup, which leaves random stray files. Then create every known stray file.
  for (const starting of [1, 2]) {
    await restorePower();
    await until(`${starting} running etcds`, PHASE_MS_MAX, () => etcdProcesses(cluster).length >= starting);
    await cutPower();
  }
  for (const seat of formed.record.seats) {
    for (const name of IGNORED_FILES) {
      const path = join(dataOf(seat), name);
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, '');
    }
  }
  await restorePower();
  const restored = await trial.settled('the members to recover from the power failures');
  expectSameMembers(formed, restored);
  await writer.awaitWrite();
  await writer.stop();
  await trial.expectAllWrites(restored, writer.ledger);
});

test('the cluster still forms when three hosts lose power while etcd starts for the first time', {
  timeout: 480_000,
}, async () => {
  trial.start();
  await until('the first etcd starts', PHASE_MS_MAX, () => etcdProcesses(trial.record().cluster).length > 0);
  await cutPower();
  await restorePower();
  const formed = await trial.settled('three members');
  expect(formed.voters.size).toBe(3);
});

test('a member whose WAL was damaged by the power failure is replaced once the others are healthy', {
  timeout: 480_000,
}, async () => {
  trial.start('--volume-timeout', '20s');
  const formed = await trial.settled('three members');
  const writer = await trial.startWriter();
  const damaged = seatOf(formed, 'etcd-1');
  await cutPower();
  const [wal] = globSync(join(dataOf(damaged), 'member', 'wal', '*.wal'));
  if (wal === undefined) throw new Error('etcd-1 has no WAL');
  const file = openSync(wal, 'r+');
  writeSync(file, Buffer.alloc(4096, 0xff), 0, 4096, 64);
  closeSync(file);
  await restorePower();
  const after = await trial.settled('the new member', ({ seats }) =>
    seats.every(({ id }) => id !== damaged.id),
  );
  for (const slot of ['etcd-0', 'etcd-2']) expect(after.voters.get(slot)).toBe(formed.voters.get(slot));
  await writer.awaitWrite();
  await writer.stop();
  await trial.expectAllWrites(after, writer.ledger);
});
