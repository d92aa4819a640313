import { describe, expect, it } from 'vitest';
import { createMachines, describeAgent, subscribed } from '../mesos-machines.ts';
import type { TestAgent } from '../test-agent.ts';

describe('an agent', () => {
  function withTask() {
    const machines = createMachines([describeAgent(1), describeAgent(2)]);
    const [agent, other] = machines.agents as [TestAgent, TestAgent];
    const scheduler = machines.subscribe();
    const offer = scheduler.offers().find(({ hostname }) => hostname === 'agent-1');
    if (offer === undefined) throw new Error('no offer');
    scheduler.launch(offer, 't');
    agent.runContainer();
    scheduler.acknowledgeAll();
    return { machines, agent, other, scheduler, agentId: offer.agent_id.value };
  }

  it('is unreachable after three missed pings, and recovers when it responds again', () => {
    const { machines, agent, scheduler } = withTask();
    agent.paused = true;
    machines.advance(4100);
    expect(scheduler.states().at(-1)).toBe('t TASK_UNREACHABLE');
    expect(scheduler.events.at(-1)?.type).toBe('FAILURE');
    agent.paused = false;
    expect(scheduler.updates().at(-1)).toMatchObject({
      state: 'TASK_RUNNING',
      reason: 'REASON_AGENT_REREGISTERED',
    });
    machines.advance(300);
    expect(scheduler.offers().at(-1)?.hostname).toBe('agent-1');
  });

  it('does not get a KILL that specifies another agent', () => {
    const { agent, other, scheduler } = withTask();
    const elsewhere = { value: other.agentId() ?? '' };
    scheduler.call({ type: 'KILL', kill: { task_id: { value: 't' }, agent_id: elsewhere } });
    expect(agent.kills).toEqual([]);
  });

  it('receives a pending KILL when it reconnects', () => {
    const { agent, scheduler } = withTask();
    agent.unlink();
    scheduler.call({ type: 'KILL', kill: { task_id: { value: 't' } } });
    expect(agent.kills).toEqual([]);
    agent.link();
    expect(agent.kills).toHaveLength(1);
  });

  it('loses its tasks if marked gone while unreachable, and exits when it reconnects', () => {
    const { machines, agent, scheduler, agentId } = withTask();
    agent.crash();
    machines.advance(4100);
    const gone = { type: 'MARK_AGENT_GONE', mark_agent_gone: { agent_id: { value: agentId } } };
    expect(machines.operator(gone).status).toBe(200);
    expect(scheduler.states().slice(-2)).toEqual(['t TASK_UNREACHABLE', 't TASK_GONE_BY_OPERATOR']);
    expect(machines.operator(gone).status).toBe(200);
    agent.start();
    expect(agent.exited).toBe('Agent has been marked gone');
    expect(agent.destroyed).toHaveLength(1);
    scheduler.call({
      type: 'RECONCILE',
      reconcile: { tasks: [{ task_id: { value: 't' }, agent_id: { value: agentId } }] },
    });
    expect(scheduler.updates().at(-1)).toMatchObject({
      state: 'TASK_GONE_BY_OPERATOR',
      reason: 'REASON_RECONCILIATION',
    });
  });

  it('kills the tasks of a framework that an operator tears down', () => {
    const { machines, agent, scheduler } = withTask();
    const teardown = { framework_id: { value: scheduler.frameworkId } };
    expect(machines.operator({ type: 'TEARDOWN', teardown }).status).toBe(200);
    expect(agent.destroyed.length + agent.kills.length).toBe(1);
    expect(machines.operator({ type: 'TEARDOWN', teardown }).status).toBe(400);
  });

  it('cannot be marked gone if it is unknown', () => {
    const machines = createMachines();
    const call = { type: 'MARK_AGENT_GONE', mark_agent_gone: { agent_id: { value: 'S9' } } };
    expect(machines.operator(call).status).toBe(404);
    expect(machines.operator({ type: 'MARK_AGENT_GONE' }).status).toBe(400);
  });

  it('gets a new ID after a rebuild, and its earlier tasks are lost', () => {
    const { machines, agent, scheduler, agentId } = withTask();
    agent.crash();
    agent.wipe();
    agent.start();
    expect(agent.agentId()).not.toBe(agentId);
    expect(scheduler.updates().at(-1)).toMatchObject({
      state: 'TASK_LOST',
      message: 'Agent agent-1 removed: a new agent registered at the same address',
    });
    const agents = JSON.parse(machines.operator({ type: 'GET_AGENTS' }).body) as {
      get_agents: { agents: unknown[] };
    };
    expect(agents.get_agents.agents).toHaveLength(2);
  });

  it('kills the tasks of a removed framework when it reconnects', () => {
    const { agent, scheduler } = withTask();
    agent.unlink();
    scheduler.call({ type: 'TEARDOWN' });
    expect(agent.destroyed).toEqual([]);
    agent.link();
    expect(agent.destroyed).toHaveLength(1);
  });

  it('clears a task’s unreachable state by re-registering without the task', () => {
    const { machines, agent, scheduler, offer } = subscribed();
    // The agent's process dies before the launch arrives.
    agent.holding = true;
    scheduler.launch(offer, 't');
    agent.crash();
    agent.holding = false;
    machines.advance(10_000);
    expect(scheduler.states()).toEqual(['t TASK_UNREACHABLE']);
    agent.start();
    expect(agent.launched).toEqual([]);
    const ask = (agentId: string | null) =>
      scheduler.call({
        type: 'RECONCILE',
        reconcile: {
          tasks: [{ task_id: { value: 't' }, ...(agentId === null ? {} : { agent_id: { value: agentId } }) }],
        },
      });
    ask(null);
    expect(scheduler.states().at(-1)).toBe('t TASK_UNKNOWN');
    ask(agent.agentId());
    expect(scheduler.states().at(-1)).toBe('t TASK_GONE');
  });
});
