import { createServer, type Server } from 'node:net';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { skipWithout } from '../needs.ts';
import { clock, until } from '../wait.ts';
import { expectOthersUnchanged, PHASE_MS_MAX, seatOf, startTrial, type Trial } from './trial.ts';

/* A process outside of Mesos listens on a port that is reserved for a member. */

let trial: Trial;
const holders: Server[] = [];

beforeEach((context) => skipWithout(context, 'etcd', 'setpriv'));
afterEach(async ({ task }) => {
  for (const holder of holders.splice(0)) holder.close();
  await trial?.end(task.result?.state === 'fail');
});

/** Kills the member's task and binds one of its ports as soon as the port is free. */
async function takePort(seat: Seat, name: keyof Seat['ports']): Promise<Server> {
  const tasks = trial.mesos.tasks(trial.agentOf(seat));
  const pid = tasks.find(({ taskId }) => taskId === seat.task)?.taskPid;
  if (pid == null) throw new Error(`${seat.slot} has no process`);
  process.kill(pid, 'SIGKILL');
  return await until(`port ${seat.ports[name]} to become free`, PHASE_MS_MAX, async () => {
    const server = createServer();
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject);
      server.listen(seat.ports[name], '0.0.0.0', resolve);
    });
    holders.push(server);
    return server;
  });
}

const launchesOn = ({ slot, hostname }: Seat): number =>
  trial
    .story()
    .filter(
      (text) => text === `launched again on ${hostname}` || text === `${slot}: launched again on ${hostname}`,
    ).length;

test('a member whose port is in use by another process moves to a free agent after a few failures', {
  timeout: 600_000,
}, async () => {
  trial = await startTrial('held-port', 5);
  trial.start();
  let before = await trial.settled('three members');
  const writer = await trial.startWriter();
  // If the supervisor port is in use, the supervisor exits. If an etcd port is in use, only etcd fails.
  for (const [slot, port] of [
    ['etcd-0', 'supervisor'],

    ['etcd-2', 'peer'],
  ] as const) {
    const old = seatOf(before, slot);
    const sinceMs = clock.monotonicMs();
    await takePort(old, port);
    const after = await trial.settled(`${slot} on another agent`, ({ seats }) =>
      seats.every(({ id }) => id !== old.id),
    );
    const launches = launchesOn(old);
    console.log(
      `${port} port held: moved in ${Math.round((clock.monotonicMs() - sinceMs) / 1000)} s, ${launches} launches`,
    );
    expect(seatOf(after, slot).hostname).not.toBe(old.hostname);
    expect(launches).toBeLessThanOrEqual(5);
    expectOthersUnchanged(before, after, slot);
    await writer.awaitWrite();
    before = after;
  }
  await writer.stop();
  await trial.expectAllWrites(before, writer.ledger);
});

test('without a free agent, a member is relaunched with backoff until its port is free, and the status shows why', {
  timeout: 600_000,
}, async () => {
  // Each agent has capacity for only one member, so a replacement cannot be placed.
  trial = await startTrial('held-port', 3);
  const scheduler = trial.start('--cpus', '0.6');
  const formed = await trial.settled('three members');
  const old = seatOf(formed, 'etcd-0');
  const holder = await takePort(old, 'supervisor');
  const reported = await until('the status reports the backoff', 300_000, async () => {
    const { blocked } = await scheduler.view();
    return blocked.find(
      ({ code, message }) => code === 'launch-backs-off' && /retrying in [3-9]\d s/.test(message),
    );
  });
  expect(reported.message).toMatch(
    /a reserved port is already in use.*; retrying in \d+ s; retries continue until another host has capacity for the member/,
  );
  expect(launchesOn(old)).toBeLessThanOrEqual(10);
  holder.close();
  const back = await trial.settled('the member to restart on the same seat');
  expect(seatOf(back, 'etcd-0').id).toBe(old.id);
  expect(back.voters).toEqual(formed.voters);
});
