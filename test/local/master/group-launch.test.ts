import { describe, expect, it } from 'vitest';
import type { ExecutorInfo, Operation, TaskInfo } from '../../../src/mesos/wire.ts';
import { createMachines } from '../mesos-machines.ts';
import type { TestAgent } from '../test-agent.ts';
import { scalar, type TestScheduler } from '../test-scheduler.ts';

function subscribed() {
  const machines = createMachines();
  const [agent] = machines.agents as [TestAgent];
  const scheduler = machines.subscribe();
  return { machines, agent, scheduler };
}

const offerOf = (scheduler: TestScheduler) => {
  const offer = scheduler.offers().at(-1);
  if (offer === undefined) throw new Error('no offer');
  return offer;
};
const minimum = [scalar('cpus', 0.1), scalar('mem', 32), scalar('disk', 32)];

function group(
  scheduler: TestScheduler,
  tasks: Readonly<Record<string, Partial<TaskInfo>>>,
  executor: Partial<ExecutorInfo> = {},
): Operation {
  const { agent_id } = offerOf(scheduler);
  return {
    type: 'LAUNCH_GROUP',
    launch_group: {
      executor: {
        type: 'DEFAULT',
        executor_id: { value: 'pod' },
        framework_id: { value: scheduler.frameworkId },
        resources: minimum,
        ...executor,
      },
      task_group: {
        tasks: Object.entries(tasks).map(([id, given]) => ({
          name: id,
          task_id: { value: id },
          agent_id,
          resources: [scalar('cpus', 0.1), scalar('mem', 32)],
          command: { value: 'true' },
          ...given,
        })),
      },
    },
  };
}

const launch = (scheduler: TestScheduler, operation: Operation) =>
  scheduler.accept(offerOf(scheduler), [operation], 0);
const cpusOffered = (scheduler: TestScheduler) =>
  offerOf(scheduler)
    .resources.filter(({ name }) => name === 'cpus')
    .reduce((sum, { scalar: cpus }) => sum + (cpus?.value ?? 0), 0);

describe('a task group', () => {
  it('can share an executor, whose resources are counted once and freed when it exits', () => {
    const { machines, agent, scheduler } = subscribed();
    launch(scheduler, group(scheduler, { a: {} }));
    machines.advance(1000);
    expect(cpusOffered(scheduler)).toBeCloseTo(3.8);
    expect(offerOf(scheduler).executor_ids).toEqual([{ value: 'pod' }]);
    launch(scheduler, group(scheduler, { b: {} }));
    machines.advance(1000);
    expect(cpusOffered(scheduler)).toBeCloseTo(3.7);
    const [first, second] = agent.launchedGroups;
    expect(second?.containerId).toBe(first?.containerId);
    const containerId = first?.containerId ?? '';
    for (const { tasks } of agent.launchedGroups) {
      const exited = { kind: 'exited', code: 0, signal: null, killed: false } as const;
      agent.handle({ kind: 'container', containerId: tasks[0]?.containerId ?? '', event: exited });
    }
    agent.handle({ kind: 'container', containerId, event: { kind: 'executor-ended', status: 0 } });
    scheduler.acknowledgeAll();
    machines.advance(1000);
    expect(scheduler.states()).toEqual(['a TASK_FINISHED', 'b TASK_FINISHED']);
    expect(scheduler.events.filter(({ type }) => type === 'FAILURE')).toEqual([
      {
        type: 'FAILURE',
        failure: { agent_id: { value: agent.agentId() }, executor_id: { value: 'pod' }, status: 0 },
      },
    ]);
    const state = JSON.parse(machines.request({ path: '/state' }).body) as {
      slaves: { used_resources: { cpus: number } }[];
      frameworks: { executors: unknown[] }[];
    };
    expect(state.slaves[0]?.used_resources.cpus).toBe(0);
    expect(state.frameworks[0]?.executors).toEqual([]);
  });

  it('terminates when its executor exits', () => {
    const { agent, scheduler } = subscribed();
    launch(scheduler, group(scheduler, { a: {}, b: {} }));
    const containerId = agent.launchedGroups[0]?.containerId ?? '';
    agent.handle({ kind: 'container', containerId, event: { kind: 'executor-ended', status: 9 } });
    expect(scheduler.updates()).toMatchObject([
      { state: 'TASK_FAILED', source: 'SOURCE_AGENT', reason: 'REASON_EXECUTOR_TERMINATED' },
      { state: 'TASK_FAILED', executor_id: { value: 'pod' } },
    ]);
    const failures = scheduler.events.filter(({ type }) => type === 'FAILURE');
    expect(failures).toMatchObject([{ failure: { executor_id: { value: 'pod' }, status: 9 } }]);
  });

  it('survives a restart of the agent and the master', () => {
    const { machines, agent, scheduler } = subscribed();
    launch(scheduler, group(scheduler, { a: {} }));
    const task = agent.launchedGroups[0]?.tasks[0]?.containerId ?? '';
    agent.handle({
      kind: 'container',
      containerId: task,
      event: { kind: 'starting', executorPid: null },
    });
    agent.crash();
    machines.restartMaster();
    agent.start();
    const again = scheduler.failOver();
    machines.advance(1000);
    expect(offerOf(again).executor_ids).toEqual([{ value: 'pod' }]);
    expect(cpusOffered(again)).toBeCloseTo(3.8);
    const state = JSON.parse(machines.request({ path: '/state' }).body) as {
      frameworks: { tasks: { id: string; executor_id: string }[]; executors: { executor_id: string }[] }[];
    };
    expect(state.frameworks[0]?.tasks).toMatchObject([{ id: 'a', executor_id: 'pod' }]);
    expect(state.frameworks[0]?.executors).toMatchObject([{ executor_id: 'pod' }]);
    again.call({ type: 'TEARDOWN' });
    expect(agent.destroyed).toEqual([agent.launchedGroups[0]?.containerId]);
  });

  it.each<[string, Parameters<typeof group>[1], Partial<ExecutorInfo>]>([
    ['Task group cannot be empty', {}, {}],
    ["Task 'b/c' is invalid", { a: {}, 'b/c': {} }, {}],
    ["'ExecutorInfo.type' must be set", { a: {} }, { type: undefined } as unknown as Partial<ExecutorInfo>],
    ['contains invalid characters', { a: {} }, { executor_id: { value: 'a b' } }],
    ['DOCKER containers', { a: {} }, { container: { type: 'DOCKER' } }],
    ['are more than available', { a: { resources: [scalar('cpus', 4), scalar('mem', 32)] } }, {}],
    ['does not support TaskInfo.container', { a: { container: { type: 'MESOS', network_infos: [] } } }, {}],
  ])('is rejected with all its tasks: %s', (problem, tasks, executor) => {
    const { agent, scheduler } = subscribed();
    const operation = group(scheduler, tasks, executor);
    launch(scheduler, operation);
    expect(agent.launchedGroups).toEqual([]);
    for (const status of scheduler.updates()) {
      expect(status).toMatchObject({
        state: 'TASK_ERROR',
        source: 'SOURCE_MASTER',
        reason: 'REASON_TASK_GROUP_INVALID',
      });
      expect(status.message).toContain(problem);
    }
    expect(scheduler.updates()).toHaveLength(Object.keys(tasks).length);
  });

  it('is rejected if a task ID is in use', () => {
    const { machines, scheduler } = subscribed();
    launch(scheduler, group(scheduler, { a: {} }));
    machines.advance(1000);
    launch(scheduler, group(scheduler, { a: {} }));
    expect(scheduler.updates()).toMatchObject([{ message: "Task 'a' is invalid: Task has duplicate ID: a" }]);
  });

  it('is dropped if its offer is no longer valid', () => {
    const { machines, scheduler } = subscribed();
    const operation = group(scheduler, { a: {}, b: {} });
    const offer = offerOf(scheduler);
    scheduler.call({ type: 'DECLINE', decline: { offer_ids: [offer.id] } });
    scheduler.accept(offer, [operation]);
    machines.advance(0);
    expect(scheduler.states()).toEqual(['a TASK_DROPPED', 'b TASK_DROPPED']);
  });
});
