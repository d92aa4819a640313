import { afterEach, beforeEach, expect, test } from 'vitest';
import { skipWithout } from '../needs.ts';
import { expectOthersUnchanged, fixedPartsOf, seatOf, startTrial, type Trial } from './trial.ts';

/*
 * Hosts reboot or are rebuilt and an agent is shut down, one after the other, while a client writes steadily.
 */

let trial: Trial;

beforeEach(async (context) => {
  skipWithout(context, 'etcd', 'setpriv');
  trial = await startTrial('hosts', 4);
});
afterEach(async ({ task }) => await trial?.end(task.result?.state === 'fail'));

test('a cluster keeps serving while hosts reboot or are rebuilt, and agents are shut down', {
  timeout: 480_000,
}, async () => {
  const { mesos: cluster, settled, agentOf } = trial;
  trial.start();
  const formed = await settled('three members');
  const { ledger, awaitWrite } = await trial.startWriter();

  // After a reboot with intact disks, the same member restarts on the same volume.
  const rebooted = seatOf(formed, 'etcd-0');
  await cluster.killHost(agentOf(rebooted));
  await cluster.restartAgent(agentOf(rebooted));
  const afterReboot = await settled('the relaunch after the reboot', ({ seats }) =>
    seats.some(({ slot, task }) => slot === 'etcd-0' && task !== rebooted.task),
  );
  expect(fixedPartsOf(seatOf(afterReboot, 'etcd-0'))).toEqual(fixedPartsOf(rebooted));
  expect(afterReboot.voters).toEqual(formed.voters);
  expectOthersUnchanged(formed, afterReboot, 'etcd-0');
  await awaitWrite();

  // Rebuilding a host at the same address wipes its disk, so the member is replaced.
  const rebuilt = seatOf(afterReboot, 'etcd-1');
  await cluster.rebuildAgent(agentOf(rebuilt));
  const replaced = await settled('the replacement after the rebuild', ({ seats }) =>
    seats.some(({ slot, id }) => slot === 'etcd-1' && id !== rebuilt.id),
  );
  expect(replaced.voters.get('etcd-1')).not.toBe(afterReboot.voters.get('etcd-1'));
  expectOthersUnchanged(afterReboot, replaced, 'etcd-1');
  await awaitWrite();

  // SIGUSR1 makes the agent kill its task and unregister. The agent keeps its ID when it restarts.
  const shutDown = seatOf(replaced, 'etcd-2');
  const agent = agentOf(shutDown);
  await cluster.shutDownAgent(agent);
  await cluster.restartAgent(agent);
  const afterShutdown = await settled('the relaunch after the agent shutdown', ({ seats }) =>
    seats.some(({ slot, task }) => slot === 'etcd-2' && task !== shutDown.task),
  );
  // The disk is intact, so the same member restarts on the same volume.
  expect(fixedPartsOf(seatOf(afterShutdown, 'etcd-2'))).toEqual(fixedPartsOf(shutDown));
  expect(afterShutdown.voters).toEqual(replaced.voters);
  expectOthersUnchanged(replaced, afterShutdown, 'etcd-2');
  await awaitWrite();

  await trial.expectAllWrites(afterShutdown, ledger);
});
