import { describe, expect, it } from 'vitest';
import { type AgentInput, createAgentMachine } from '../../../src/local/agent/agent-machine.ts';
import type { Operation, Resource } from '../../../src/mesos/wire.ts';
import { describeAgent, subscribed } from '../mesos-machines.ts';
import { scalar, type TestScheduler } from '../test-scheduler.ts';

function launched(taskId = 't') {
  const { machines, agent, scheduler, offer } = subscribed();
  scheduler.launch(offer, taskId);
  return { machines, agent, scheduler };
}

const last = (scheduler: TestScheduler) => scheduler.updates().at(-1);

describe('a task', () => {
  it('reports each state change after the previous update is acknowledged', () => {
    const { agent, scheduler } = launched();
    agent.runContainer();
    agent.containerEvent({ kind: 'exited', code: 0, signal: null, killed: false });
    expect(scheduler.states()).toEqual(['t TASK_STARTING']);
    scheduler.acknowledgeAll();
    expect(scheduler.states()).toEqual(['t TASK_STARTING', 't TASK_RUNNING', 't TASK_FINISHED']);
    expect(agent.checkpoint()?.tasks).toEqual([]);
    expect(agent.checkpoint()?.frameworks).toEqual([]);
  });

  it.each([
    [{ code: 0, signal: null, killed: false }, 'TASK_FINISHED', 'Command exited with status 0'],
    [{ code: 3, signal: null, killed: false }, 'TASK_FAILED', 'Command exited with status 3'],
    [
      { code: null, signal: 'SIGSEGV', killed: false },
      'TASK_FAILED',
      'Command terminated with signal Segmentation fault',
    ],
    [
      { code: null, signal: 'SIGTERM', killed: true },
      'TASK_KILLED',
      'Command terminated with signal Terminated',
    ],
    [{ code: 0, signal: null, killed: true }, 'TASK_KILLED', 'Command exited with status 0'],
  ])('%j is %s', (exit, state, message) => {
    const { agent, scheduler } = launched();
    agent.runContainer();
    agent.containerEvent({ kind: 'exited', ...exit });
    scheduler.acknowledgeAll();
    expect(last(scheduler)).toMatchObject({ state, message, source: 'SOURCE_EXECUTOR' });
  });

  it('does not send duplicate updates for duplicate events', () => {
    const { agent, scheduler } = launched();
    agent.runContainer();
    agent.runContainer();
    agent.containerEvent({ kind: 'killing', becauseUnhealthy: false });
    agent.containerEvent({ kind: 'killing', becauseUnhealthy: false });
    agent.containerEvent({ kind: 'health', healthy: true });
    agent.containerEvent({ kind: 'exited', code: 1, signal: null, killed: true });
    agent.containerEvent({ kind: 'executor-terminated' });
    scheduler.acknowledgeAll();
    expect(scheduler.states()).toEqual([
      't TASK_STARTING',
      't TASK_RUNNING',
      't TASK_KILLING',
      't TASK_KILLED',
    ]);
  });

  it('is reported as killed by the agent if its executor had not started', () => {
    const { agent, scheduler } = launched();
    scheduler.call({ type: 'KILL', kill: { task_id: { value: 't' } } });
    expect(agent.kills).toMatchObject([{ graceMs: 3000 }]);
    agent.containerEvent({ kind: 'exited', code: null, signal: 'SIGTERM', killed: true });
    expect(last(scheduler)).toMatchObject({
      state: 'TASK_KILLED',
      source: 'SOURCE_AGENT',
      reason: 'REASON_TASK_KILLED_DURING_LAUNCH',
    });
  });

  it('uses the grace period of the KILL call, falling back to its kill policy and then to 3 s', () => {
    const { agent, scheduler, offer } = subscribed();
    scheduler.launch(offer, 't', { kill_policy: { grace_period: { nanoseconds: 5e9 } } });
    const kill = { task_id: { value: 't' } };
    scheduler.call({ type: 'KILL', kill });
    scheduler.call({ type: 'KILL', kill: { ...kill, kill_policy: { grace_period: { nanoseconds: 0 } } } });
    expect(agent.kills.map(({ graceMs }) => graceMs)).toEqual([5000, 0]);
    expect(agent.launched[0]?.killGraceMs).toBe(5000);
  });
});

describe('an agent', () => {
  it('resends an update after 10, 20 and 40 s', () => {
    const { machines, agent } = launched();
    const startMs = machines.nowMs();
    agent.containerEvent({ kind: 'starting', executorPid: 1 });
    machines.advance(80_000);
    const times = agent.sent.filter(({ kind }) => kind === 'update').map(({ atMs }) => atMs - startMs);
    expect(times).toEqual([0, 10_000, 30_000, 70_000]);
  });

  it('resends updates immediately after a scheduler failover', () => {
    const { machines, agent, scheduler } = launched();
    agent.runContainer();
    machines.advance(1000);
    const next = scheduler.failOver();
    expect(next.states()).toEqual(['t TASK_STARTING']);
    next.acknowledgeAll();
    expect(next.states()).toEqual(['t TASK_STARTING', 't TASK_RUNNING']);
  });

  it('frees the resources of a finished task before its last update is sent', () => {
    const { machines, agent, scheduler } = launched();
    agent.runContainer();
    machines.advance(1500);
    agent.containerEvent({ kind: 'exited', code: 0, signal: null, killed: false });
    machines.advance(10_500);
    expect(scheduler.states()).toEqual(['t TASK_STARTING', 't TASK_STARTING']);
    expect(scheduler.offers().at(-1)?.resources).toEqual([scalar('cpus', 1), scalar('mem', 64)]);
  });

  it('recovers its state from the work directory after a restart', () => {
    const { machines, agent, scheduler } = launched();
    agent.runContainer();
    const agentId = agent.agentId();
    agent.crash();
    machines.advance(1000);
    agent.start();
    agent.containerEvent({ kind: 'exited', code: 1, signal: null, killed: false });
    scheduler.acknowledgeAll();
    expect(agent.agentId()).toBe(agentId);
    expect(scheduler.states().slice(-2)).toEqual(['t TASK_RUNNING', 't TASK_FAILED']);
    expect(scheduler.events.some(({ type }) => type === 'FAILURE')).toBe(false);
  });

  it('remembers that an update was acknowledged', () => {
    const { agent, scheduler } = launched();
    agent.containerEvent({ kind: 'starting', executorPid: 1 });
    scheduler.acknowledgeAll();
    agent.crash();
    agent.start();
    expect(scheduler.states()).toEqual(['t TASK_STARTING']);
  });

  it('reports a launch that never arrived', () => {
    const { agent, scheduler, offer } = subscribed();
    agent.paused = true;
    scheduler.launch(offer, 't');
    // In-flight messages are lost when the agent crashes.
    agent.crash();
    agent.paused = false;
    agent.start();
    expect(last(scheduler)).toMatchObject({
      state: 'TASK_DROPPED',
      source: 'SOURCE_AGENT',
      reason: 'REASON_RECONCILIATION',
    });
    scheduler.acknowledgeAll();
    expect(agent.checkpoint()?.tasks).toEqual([]);
    expect(agent.launched).toEqual([]);
  });

  it('kills its tasks on shutdown, and recovers its ID and volumes on restart', () => {
    const { agent, scheduler } = launched();
    agent.runContainer();
    const agentId = agent.agentId();
    agent.handle({ kind: 'shutdown' });
    expect(agent.exited).toBe('the agent was shut down');
    expect(agent.destroyed).toEqual([agent.launched[0]?.containerId]);
    expect(last(scheduler)).toMatchObject({
      state: 'TASK_LOST',
      message: 'Agent agent-1 removed: the agent unregistered',
    });
    agent.start();
    expect(agent.agentId()).toBe(agentId);
    expect(scheduler.offers().at(-1)?.agent_id.value).toBe(agent.agentId());
  });

  it('re-registers when pings stop, and retries every second until the master responds', () => {
    const machine = createAgentMachine({
      description: describeAgent(1),
      workDirectory: '/srv/agent',
      ids: { uuid: () => '00000000-0000-4000-8000-000000000001' },
      recovered: null,
    });
    const at = (monotonicMs: number, input: AgentInput) =>
      machine
        .handle(input, { monotonicMs, wallMs: 0 })
        .flatMap((output) => (output.kind === 'send' ? [output.message.kind] : []));
    expect(at(0, { kind: 'link-up' })).toEqual(['register']);
    expect(machine.nextWakeMs()).toBe(1000);
    expect(at(1000, { kind: 'tick' })).toEqual(['register']);
    at(1500, { kind: 'message', message: { kind: 'registered', agentId: 'S0', pingTimeoutMs: 4000 } });
    expect(machine.nextWakeMs()).toBe(5500);
    expect(at(3000, { kind: 'message', message: { kind: 'ping' } })).toEqual(['pong']);
    expect(at(6999, { kind: 'tick' })).toEqual([]);
    expect(at(7000, { kind: 'tick' })).toEqual(['reregister']);
    expect(at(8000, { kind: 'tick' })).toEqual(['reregister']);
  });

  it('reports its tasks and their framework to a restarted master', () => {
    const { machines, agent, scheduler } = launched();
    agent.runContainer();
    scheduler.acknowledgeAll();
    machines.restartMaster();
    const next = scheduler.failOver();
    expect(next.frameworkId).toBe(scheduler.frameworkId);
    next.call({ type: 'RECONCILE', reconcile: { tasks: [] } });
    expect(next.states()).toEqual(['t TASK_RUNNING']);
    expect(next.offers().at(-1)?.resources).toContainEqual(scalar('cpus', 3));
  });
});

describe('reservations and volumes', () => {
  const held = (resource: Resource): Resource => ({
    ...resource,
    reservations: [{ type: 'DYNAMIC', role: 'etcd', labels: { labels: [{ key: 'id', value: 'r' }] } }],
  });
  const disk = held(scalar('disk', 100));
  const volume: Resource = {
    ...disk,
    disk: { persistence: { id: 'v1' }, volume: { mode: 'RW', container_path: 'data' } },
  };
  const reserve: Operation = {
    type: 'RESERVE',
    id: { value: 'op-1' },
    reserve: { resources: [held(scalar('cpus', 1)), held(scalar('mem', 64)), disk] },
  };
  const create: Operation = { type: 'CREATE', id: { value: 'op-2' }, create: { volumes: [volume] } };

  function reserved() {
    const { machines, agent, scheduler, offer } = subscribed();
    scheduler.accept(offer, [reserve, create]);
    return { machines, agent, scheduler };
  }

  it('are created on disk, acknowledged, and offered only to their role', () => {
    const { machines, agent, scheduler } = reserved();
    expect(scheduler.operations()).toMatchObject([
      { operation_id: { value: 'op-1' }, state: 'OPERATION_FINISHED' },
      { operation_id: { value: 'op-2' }, state: 'OPERATION_FINISHED' },
    ]);
    expect([...agent.volumes]).toEqual(['/srv/agent/volumes/roles/etcd/v1']);
    machines.advance(300);
    expect(scheduler.offers().at(-1)?.resources).toContainEqual(volume);
    scheduler.drop();
    const stranger = machines.subscribe({ roles: ['other'] });
    const names = stranger
      .offers()
      .flatMap(({ resources }) => resources.filter(({ reservations }) => reservations));
    expect(names).toEqual([]);
    expect(stranger.offers()[0]?.resources).toContainEqual(scalar('cpus', 3, 'other'));
  });

  it('survive restarts of the agent and the master, and are available to the task', () => {
    const { machines, agent, scheduler } = reserved();
    agent.volumes.clear();
    agent.crash();
    agent.start();
    expect([...agent.volumes]).toEqual(['/srv/agent/volumes/roles/etcd/v1']);
    machines.restartMaster();
    const next = scheduler.failOver();
    const offer = next.offers().at(-1);
    expect(offer?.resources).toContainEqual(volume);
    if (offer === undefined) throw new Error('no offer');
    next.launch(offer, 't', {
      resources: [held(scalar('cpus', 1)), held(scalar('mem', 64)), volume],
    });
    expect(agent.launched.at(-1)?.volumes).toEqual([
      { containerPath: 'data', hostPath: '/srv/agent/volumes/roles/etcd/v1' },
    ]);
  });

  it('are removed along with the volume directory', () => {
    const { machines, agent, scheduler } = reserved();
    machines.advance(300);
    const offer = scheduler.offers().at(-1);
    if (offer === undefined) throw new Error('no offer');
    scheduler.accept(offer, [
      { type: 'DESTROY', destroy: { volumes: [volume] } },
      {
        type: 'UNRESERVE',
        unreserve: { resources: [held(scalar('cpus', 1)), held(scalar('mem', 64)), disk] },
      },
    ]);
    expect(agent.volumes.size).toBe(0);
    expect(agent.checkpoint()?.totalResources).toHaveLength(4);
    machines.advance(300);
    expect(scheduler.offers().at(-1)?.resources).toEqual(
      expect.arrayContaining([scalar('cpus', 4), scalar('mem', 1024), scalar('disk', 1024)]),
    );
  });

  it('have their status updates resent until acknowledged', () => {
    const { machines, scheduler } = reserved();
    machines.advance(10_500);
    expect(scheduler.operations().map(({ operation_id }) => operation_id?.value)).toEqual([
      'op-1',
      'op-2',
      'op-1',
      'op-2',
    ]);
    for (const status of scheduler.operations().slice(0, 2)) {
      scheduler.call({
        type: 'ACKNOWLEDGE_OPERATION_STATUS',
        acknowledge_operation_status: {
          agent_id: status.agent_id,
          operation_id: status.operation_id,
          uuid: status.uuid?.value,
        },
      });
    }
    machines.advance(700_000);
    expect(scheduler.operations()).toHaveLength(4);
  });

  it('survive a shutdown of the agent', () => {
    const { machines, agent, scheduler } = reserved();
    agent.handle({ kind: 'shutdown' });
    agent.start();
    machines.advance(300);
    expect(scheduler.offers().at(-1)?.resources).toContainEqual(volume);
  });

  it('are not dropped if the agent re-registers while the operation is in flight', () => {
    const { machines, agent, scheduler, offer } = subscribed();
    agent.holding = true;
    scheduler.accept(offer, [reserve]);
    agent.handle({ kind: 'message', message: { kind: 'reregister-asked' } });
    expect(scheduler.operations()).toEqual([]);
    agent.holding = false;
    expect(scheduler.operations()).toMatchObject([{ state: 'OPERATION_FINISHED' }]);
    machines.advance(300);
    expect(scheduler.offers().at(-1)?.resources).toContainEqual(held(scalar('cpus', 1)));
  });

  it('are dropped if they have not reached the agent', () => {
    const { machines, agent, scheduler, offer } = subscribed();
    agent.paused = true;
    scheduler.accept(offer, [reserve]);
    agent.crash();
    agent.paused = false;
    agent.start();
    expect(scheduler.operations()).toMatchObject([
      { operation_id: { value: 'op-1' }, state: 'OPERATION_DROPPED' },
    ]);
    machines.advance(1500);
    expect(scheduler.offers().at(-1)?.resources).toContainEqual(scalar('cpus', 4));
  });
});

describe('a check', () => {
  it('includes its latest result in every task status update', () => {
    const { agent, scheduler, offer } = subscribed();
    scheduler.launch(offer, 't', { check: { type: 'TCP', tcp: { port: 80 } } });
    agent.runContainer();
    agent.containerEvent({ kind: 'health', healthy: true });
    agent.containerEvent({ kind: 'check', status: { type: 'TCP', tcp: { succeeded: true } } });
    agent.containerEvent({ kind: 'exited', code: 0, signal: null, killed: false });
    scheduler.acknowledgeAll();
    expect(scheduler.updates().map(({ check_status: status }) => status?.tcp)).toEqual([
      {},
      {},
      {},
      { succeeded: true },
      { succeeded: true },
    ]);
    expect(scheduler.updates().at(3)).toMatchObject({
      state: 'TASK_RUNNING',
      reason: 'REASON_TASK_CHECK_STATUS_UPDATED',
      healthy: true,
    });
  });

  it('is rejected unless its type is TCP', () => {
    const { scheduler, offer } = subscribed();
    scheduler.launch(offer, 't', { check: { type: 'HTTP', http: { port: 80 } } });
    expect(scheduler.updates().at(-1)).toMatchObject({
      state: 'TASK_ERROR',
      message: 'The local Mesos does not support HTTP checks',
    });
  });
});
