import { expect, onTestFinished, test } from 'vitest';
import { describeError } from '../../src/base/errors.ts';
import { votersOf } from '../e2e/etcd-on-mesos.ts';
import { endpointAt } from '../member-access.ts';
import { skipWithout } from '../needs.ts';
import { createKvClient } from '../real-etcd/kv-client.ts';
import { clock, runUntilStopped, until } from '../wait.ts';
import { drainingMachine, isAccepted } from './machines.ts';
import { PHASE_MS_MAX, startTrial, type Trial } from './trial.ts';

const HOUR_MS = 3_600_000;
/** Long enough for a busy machine. A write that etcd has dropped fails sooner, with etcd's own timeout. */
const WRITE_MS_MAX = 30_000;
const WRITE_EVERY_MS = 50;

/** Replaces the schedule. Each agent's turn comes an hour after that of the one before. */
async function schedule(trial: Trial, order: readonly number[], done: number, fromMs: number): Promise<void> {
  const windows = order.map((index, turn) => {
    const { hostname, ip } = trial.mesos.agents[index] ?? expect.unreachable();
    const start = { nanoseconds: (fromMs + (turn + 1) * HOUR_MS) * 1e6 };
    return {
      machine_ids: [{ hostname, ip }],
      unavailability: { start, duration: { nanoseconds: (HOUR_MS / 2) * 1e6 } },
    };
  });
  await trial.callMaster({
    type: 'UPDATE_MAINTENANCE_SCHEDULE',
    update_maintenance_schedule: { schedule: { windows: windows.slice(done) } },
  });
}

/** Unlike the trial's writer, this one keeps its failures. */
async function startStrictWriter(
  trial: Trial,
): Promise<() => Promise<{ writes: number; failures: string[] }>> {
  const client = createKvClient(endpointAt((await trial.startProxy()).url), clock);
  const write = (): Promise<unknown> => client.put('key', 'value', AbortSignal.timeout(WRITE_MS_MAX));
  await until('the first write', PHASE_MS_MAX, write);

  const result = { writes: 0, failures: [] as string[] };
  const stop = runUntilStopped(async (signal) => {
    for (; !signal.aborted; await clock.sleep(WRITE_EVERY_MS, signal)) {
      await write().catch((error: unknown) => result.failures.push(describeError(error)));
      result.writes += 1;
    }
    client.close();
  });
  onTestFinished(stop);
  return () => stop().then(() => result);
}

test('four agents are taken down in turn without a failed write, each while three members vote', async (context) => {
  skipWithout(context, 'etcd', 'setpriv');
  const trial = await startTrial('rolling', 4);
  onTestFinished(({ task }) => trial.end(task.result?.state === 'fail'));
  trial.start();
  const { record } = await trial.settled('three members');
  const stopWriter = await startStrictWriter(trial);

  // The spare comes last, so the first member has nowhere to go but to an agent with a window.
  const used = record.seats.map(trial.agentOf);
  const order = [...used, ...[0, 1, 2, 3].filter((index) => !used.includes(index))];
  const fromMs = clock.wallMs();

  for (const [turn, index] of order.entries()) {
    const { hostname } = trial.mesos.agents[index] ?? expect.unreachable();
    await schedule(trial, order, turn, fromMs);
    await until(`the framework has left ${hostname}`, PHASE_MS_MAX, async () =>
      isAccepted(await drainingMachine(trial, hostname)),
    );

    const { seats } = trial.record();
    expect(seats.map((seat) => seat.hostname)).not.toContain(hostname);
    expect((await votersOf(trial.record())).size).toBe(3);

    await trial.mesos.shutDownAgent(index);
    await trial.mesos.restartAgent(index);
  }

  await schedule(trial, order, order.length, fromMs);
  await trial.settled('three members again');
  const { writes, failures } = await stopWriter();
  expect(failures).toEqual([]);
  expect(writes).toBeGreaterThan(order.length);
});
