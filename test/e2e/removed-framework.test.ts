import { afterEach, beforeEach, expect, test } from 'vitest';
import { isNameTaskId } from '../../src/protocol/identifiers.ts';
import { createHttpTransport } from '../../src/runtime/http/http-transport.ts';
import { skipWithout } from '../needs.ts';
import {
  expectSameMembers,
  PHASE_MS_MAX,
  type SettledCluster,
  startTrial,
  type Trial,
} from '../production/trial.ts';
import type { Writer } from '../production/writer.ts';
import { until } from '../wait.ts';
import { etcdProcesses, tasksOfMaster } from './etcd-on-mesos.ts';

/*
 * Tests recovery after Mesos removes the framework and kills all its tasks. Only the role's reservations and volumes
 * remain, and the volumes hold the only copy of the data.
 */

let trial: Trial;

beforeEach(async (context) => {
  skipWithout(context, 'etcd', 'setpriv');
  trial = await startTrial('removed-framework', 4);
});
afterEach(async ({ task }) => await trial?.end(task.result?.state === 'fail'));

async function expectRestored(before: SettledCluster, writer: Writer): Promise<void> {
  const after = await trial.settled(
    'the members of another framework ID',
    ({ framework, seats }) =>
      ![null, before.record.framework.id].includes(framework.id) &&
      seats.every(({ task }) => before.record.seats.every((seat) => seat.task !== task)),
  );
  expectSameMembers(before, after);
  const { cluster, seats } = after.record;
  expect(
    etcdProcesses(cluster)
      .map(({ seat }) => seat)
      .toSorted(),
  ).toEqual(seats.map(({ id }) => id).toSorted());
  const transport = createHttpTransport();
  const tasks = await tasksOfMaster(trial.mesos, transport).finally(() => transport.close());
  // Ignore name tasks, which are launched later as each member becomes healthy.
  const members = [...tasks.keys()].filter((task) => !isNameTaskId(task));
  expect(members.toSorted()).toEqual(seats.map(({ task }) => task).toSorted());
  await writer.awaitWrite();
  await trial.expectAllWrites(after, writer.ledger);
}

test('a framework that an operator tore down is restored with the same members and all data', async () => {
  trial.start();
  const before = await trial.settled('three members');
  const writer = await trial.startWriter();
  await trial.callMaster({
    type: 'TEARDOWN',
    teardown: { framework_id: { value: before.record.framework.id } },
  });
  await expectRestored(before, writer);
});

test('a framework that was removed while no scheduler ran is restored by the next scheduler', async () => {
  const first = trial.start('--failover-timeout', '2s');
  const before = await trial.settled('three members');
  const writer = await trial.startWriter();
  expect(await first.stop()).toBe(0);
  await until('every etcd to exit', PHASE_MS_MAX, () => etcdProcesses(before.record.cluster).length === 0);
  trial.start();
  await expectRestored(before, writer);
});
