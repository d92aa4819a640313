import { expect, it } from 'vitest';
import { taskLabels } from '../../../src/framework/mesos/labels.ts';
import { createPortHistoryWatch, portHistoryOf } from '../../../src/framework/placement/port-history.ts';
import type { OperatorTask, OperatorTasks } from '../../../src/mesos/operator-types.ts';
import { silentLogger } from '../../silent-logger.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { seat } from '../fixtures.ts';

function task(
  agent: string,
  ports: readonly [number, number],
  more: Partial<OperatorTask> = {},
): OperatorTask {
  const [begin, end] = ports;
  return {
    task_id: { value: 'web.1' },
    framework_id: { value: 'marathon' },
    agent_id: { value: agent },
    state: 'TASK_FINISHED',
    resources: [
      { name: 'cpus', type: 'SCALAR', scalar: { value: 1 } },
      { name: 'ports', type: 'RANGES', ranges: { range: [{ begin, end }] } },
    ],
    ...more,
  };
}
const endedAt = (timestamp: number): Partial<OperatorTask> => ({
  statuses: [
    { task_id: { value: 'web.1' }, state: 'TASK_RUNNING', timestamp: 1 },
    { task_id: { value: 'web.1' }, state: 'TASK_FINISHED', timestamp },
  ],
});
const ofCluster = (cluster: string): Partial<OperatorTask> => ({
  labels: taskLabels({ framework: 'etcd', cluster, slot: 'etcd-0', epoch: 1, seat: 'one' }, seat()),
});

it('the port history has the time when another service last used each port', () => {
  const history = portHistoryOf(
    {
      tasks: [task('S2', [9, 9])],
      unreachable_tasks: [],
      orphan_tasks: [],
      completed_tasks: [
        task('S1', [1, 3], endedAt(200)),
        task('S1', [3, 4], endedAt(100)),
        task('S1', [5, 5], ofCluster('another')),
        task('S1', [6, 6], ofCluster('ours')),
      ],
    },
    'ours',
  );
  expect(history).toEqual(
    new Map([
      ['S2', new Map([[9, Number.POSITIVE_INFINITY]])],
      [
        'S1',
        new Map([
          [1, 200],
          [2, 200],
          [3, 200],
          [4, 100],
          [5, 0],
        ]),
      ],
    ]),
  );
});

const { signal } = new AbortController();
const NO_TASKS: OperatorTasks = { tasks: [], unreachable_tasks: [], completed_tasks: [], orphan_tasks: [] };

function watchOf(getTasks: (signal: AbortSignal) => Promise<OperatorTasks>) {
  const clock = createVirtualClock();
  const asked = { times: 0, changes: 0 };
  const client = {
    getTasks: async (within: AbortSignal) => {
      asked.times += 1;
      return await getTasks(within);
    },
  };
  const onChange = (): void => {
    asked.changes += 1;
  };
  return { clock, asked, watch: createPortHistoryWatch({ client, clock, log: silentLogger, onChange }) };
}

it('members that are placed within a minute share one cached port history', async () => {
  const { clock, asked, watch } = watchOf(() => Promise.resolve(NO_TASKS));
  expect(watch.current()).toBeNull();
  watch.ask('cluster', signal);
  watch.ask('cluster', signal);
  await clock.settle();
  expect(asked).toEqual({ times: 1, changes: 1 });
  await clock.advance(59_000);
  expect(watch.current()).toEqual(new Map());
  await clock.advance(2_000);
  expect(watch.current()).toBeNull();
});

it('a member is placed without the port history if the master does not respond within two seconds', async () => {
  const { clock, watch } = watchOf(
    async (within) =>
      await new Promise((_resolve, reject) => {
        within.addEventListener('abort', () => reject(within.reason as Error));
      }),
  );
  watch.ask('cluster', signal);
  await clock.advance(1_900);
  expect(watch.current()).toBeNull();
  await clock.advance(200);
  expect(watch.current()).toEqual(new Map());
});
