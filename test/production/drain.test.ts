import { afterEach, beforeEach, expect, test } from 'vitest';
import { skipWithout } from '../needs.ts';
import { clock, until } from '../wait.ts';
import {
  expectOthersUnchanged,
  expectSameMembers,
  fixedPartsOf,
  PHASE_MS_MAX,
  type SettledCluster,
  seatOf,
  startTrial,
  type Trial,
} from './trial.ts';

/*
 * When an operator drains an agent, Mesos kills its tasks at once. Until the agent is reactivated, Mesos
 * offers none of its resources, not even the existing volumes.
 */

/** How long the test checks that no member is removed. */
const OBSERVE_MS = 3_000;

let trial: Trial;

const startMesosWith = async (agents: number): Promise<void> => {
  trial = await startTrial('drain', agents);
};
beforeEach((context) => skipWithout(context, 'etcd', 'setpriv'));
afterEach(async ({ task }) => await trial?.end(task.result?.state === 'fail'));

/** Reactivates an agent. Retries because Mesos rejects the request until the drain has finished. */
const reactivate = async (agent: number): Promise<boolean> =>
  await until('the agent is reactivated', PHASE_MS_MAX, async () => {
    await trial.mesos.reactivateAgent(agent);
    return true;
  });

const blocksOf = async (scheduler: { view(): Promise<{ blocked: readonly { code: string }[] }> }) =>
  (await scheduler.view()).blocked.map(({ code }) => code);

test('a member returns to its drained agent only if the agent is reactivated in time', async () => {
  await startMesosWith(5);
  const { agentOf, mesos } = trial;
  const first = trial.start();
  const formed = await trial.settled('three members');
  const writer = await trial.startWriter();

  // If the agent is reactivated in time, the member restarts on its volume.
  const drained = seatOf(formed, 'etcd-0');
  await mesos.drainAgent(agentOf(drained));
  await until('the status reports that the agent is being drained', PHASE_MS_MAX, async () =>
    (await blocksOf(first)).includes('agent-draining'),
  );
  await writer.awaitWrite();
  await reactivate(agentOf(drained));
  const back = await trial.settled('the drained member to be relaunched', ({ seats }) =>
    seats.some(({ slot, task }) => slot === 'etcd-0' && task !== drained.task),
  );
  expectSameMembers(formed, back);
  expectOthersUnchanged(formed, back, 'etcd-0');

  // If the agent is drained and marked gone, the member is replaced without waiting for a timeout.
  const gone = seatOf(back, 'etcd-1');
  await mesos.drainAgent(agentOf(gone), { markGone: true });
  const replaced = await trial.settled('the lost member to be replaced', ({ seats }) =>
    seats.some(({ slot, id }) => slot === 'etcd-1' && id !== gone.id),
  );
  expect(replaced.voters.get('etcd-1')).not.toBe(back.voters.get('etcd-1'));
  expectOthersUnchanged(back, replaced, 'etcd-1');
  await writer.awaitWrite();

  // If the agent is reactivated too late, the member is replaced. The old seat is released when Mesos offers it.
  expect(await first.stop()).toBe(0);
  const second = trial.start('--volume-timeout', '5s');
  const overdue = seatOf(replaced, 'etcd-2');
  await trial.settled('three members under the second scheduler');
  await mesos.drainAgent(agentOf(overdue));
  await until('a healthy replacement', PHASE_MS_MAX, async () => {
    const { health, members } = await second.view();
    const successor = members.find(({ slot, seat }) => slot === 'etcd-2' && seat !== overdue.id);
    return successor?.role === 'voter' && health.state === 'healthy' && health.voters === 3;
  });
  await reactivate(agentOf(overdue));
  const end = await trial.settled('three members, and the seat of the replaced member is released');
  expect(fixedPartsOf(seatOf(end, 'etcd-2'))).not.toEqual(fixedPartsOf(overdue));
  expectOthersUnchanged(replaced, end, 'etcd-2');
  await writer.awaitWrite();
  await trial.expectAllWrites(end, writer.ledger);
});

/** Drains the agents of two of three members at once. Returns the agents. */
async function drainTwo(formed: SettledCluster): Promise<readonly number[]> {
  const agents = [seatOf(formed, 'etcd-0'), seatOf(formed, 'etcd-1')].map(trial.agentOf);
  await Promise.all(agents.map((agent) => trial.mesos.drainAgent(agent)));
  return agents;
}

test('the quorum is lost when two agents are drained at once, and restored when they are reactivated', async () => {
  await startMesosWith(4);
  const scheduler = trial.start();
  const formed = await trial.settled('three members');
  const writer = await trial.startWriter();
  const agents = await drainTwo(formed);
  const lost = await until(
    'the status reports the lost quorum and the drained agents',
    PHASE_MS_MAX,
    async () => {
      const view = await scheduler.view();
      const drained = view.blocked.filter(({ code }) => code === 'agent-draining');
      return view.health.state === 'quorum-lost' && drained.length === 2 && view;
    },
  );
  expect(lost.intent).toBeNull();
  await Promise.all(agents.map(reactivate));
  const after = await trial.settled('three members again');
  expectSameMembers(formed, after);
  await writer.awaitWrite();
  await trial.expectAllWrites(after, writer.ledger);
});

test('without a quorum, no member is removed when its timeout expires', async () => {
  await startMesosWith(4);
  const timeoutMs = 10_000;
  const scheduler = trial.start('--volume-timeout', `${timeoutMs / 1000}s`, '--auto-reseed=false');
  const formed = await trial.settled('three members');
  const writer = await trial.startWriter();
  const agents = await drainTwo(formed);
  await until('both members to exceed the volume timeout', PHASE_MS_MAX, async () => {
    const { health } = await scheduler.view();
    const { seats } = trial.record();
    return (
      health.state === 'quorum-lost' && seats.filter(({ absentMs }) => absentMs >= timeoutMs).length === 2
    );
  });
  await clock.sleep(OBSERVE_MS);
  expect((await scheduler.view()).intent).toBeNull();
  expect(trial.record().seats.map(({ lost }) => lost)).toEqual([null, null, null]);
  expect(trial.story().filter((text) => text.startsWith('remove member'))).toEqual([]);
  const { number, attempt, clusterId } = formed.record.epoch;
  expect(trial.record().epoch).toMatchObject({ number, attempt, clusterId });
  await Promise.all(agents.map(reactivate));
  // The members restore the quorum from their volumes. The volume timeout then restarts, so on a busy machine one
  // member may still time out and be replaced.
  const after = await trial.settled('three members again');
  expectOthersUnchanged(formed, after, 'etcd-0', 'etcd-1');
  expect(after.record.epoch).toMatchObject({ number, attempt, clusterId });
  await writer.awaitWrite();
  await trial.expectAllWrites(after, writer.ledger);
});
