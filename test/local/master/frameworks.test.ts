import { describe, expect, it } from 'vitest';
import { createMachines, firstOffer } from '../mesos-machines.ts';
import type { TestAgent } from '../test-agent.ts';

describe('a framework', () => {
  it('moves its offers to the new scheduler on failover, and disconnects and rejects the old scheduler', () => {
    const machines = createMachines();
    const scheduler = machines.subscribe();
    const next = scheduler.failOver();
    expect(scheduler.ended).toBe(true);
    expect(scheduler.events.at(-1)).toEqual({ type: 'ERROR', error: { message: 'Framework failed over' } });
    expect(next.offers()).toHaveLength(1);
    expect(scheduler.call({ type: 'REVIVE' }).status).toBe(400);
    expect(next.call({ type: 'REVIVE' }).status).toBe(202);
  });

  it('gets no offers while disconnected, and its calls return 403', () => {
    const machines = createMachines();
    const scheduler = machines.subscribe();
    scheduler.drop();
    machines.advance(5000);
    expect(scheduler.offers()).toHaveLength(1);
    expect(scheduler.call({ type: 'REVIVE' })).toMatchObject({
      status: 403,
      body: 'Framework is not subscribed',
    });
  });

  it('is removed with its tasks after its failover timeout, and cannot subscribe again', () => {
    const machines = createMachines();
    const [agent] = machines.agents as [TestAgent];
    const scheduler = machines.subscribe({ failover_timeout: 10 });
    scheduler.launch(firstOffer(scheduler), 't');
    agent.runContainer();
    scheduler.drop();
    machines.advance(9900);
    expect(agent.destroyed).toEqual([]);
    machines.advance(200);
    expect(agent.destroyed).toHaveLength(1);
    expect(agent.checkpoint()?.tasks).toEqual([]);
    const next = scheduler.failOver();
    expect(next.ended).toBe(true);
    expect(next.events).toEqual([{ type: 'ERROR', error: { message: 'Framework has been removed' } }]);
  });

  it('gets a heartbeat every 15 s', () => {
    const machines = createMachines();
    const scheduler = machines.subscribe();
    machines.advance(61_000);
    expect(scheduler.events.filter(({ type }) => type === 'HEARTBEAT')).toHaveLength(5);
  });

  it('that leaves a role loses the offers of that role', () => {
    const machines = createMachines();
    const scheduler = machines.subscribe({ roles: ['a', 'b'] });
    const offer = firstOffer(scheduler);
    const update = { framework_info: { ...scheduler.info, roles: ['b'] } };
    expect(scheduler.call({ type: 'UPDATE_FRAMEWORK', update_framework: update }).status).toBe(200);
    expect(scheduler.events).toContainEqual({ type: 'RESCIND', rescind: { offer_id: offer.id } });
    expect(scheduler.offers().at(-1)?.allocation_info?.role).toBe('b');
  });

  it.each([
    [{ roles: ['a b'] }, "'FrameworkInfo.roles' contains invalid role"],
    [{ roles: ['a', 'a'] }, 'contains duplicate items'],
    [{ roles: [''] }, 'Empty role name is invalid'],
    [{ failover_timeout: -1 }, 'failover_timeout (-1) is invalid'],
    [{ capabilities: [] }, 'requires the framework capability MULTI_ROLE'],
  ])('with %j gets an error on its stream', (info, message) => {
    const machines = createMachines();
    const scheduler = machines.subscribe(info);
    expect(scheduler.ended).toBe(true);
    expect(JSON.stringify(scheduler.events)).toContain(message);
    expect(scheduler.events).toHaveLength(1);
  });

  it('cannot change its principal', () => {
    const machines = createMachines();
    const scheduler = machines.subscribe({ principal: 'p' });
    const next = machines.subscribe({ id: { value: scheduler.frameworkId }, principal: 'q' });
    const message = "Changing framework's principal is not allowed.";
    expect(next.events).toEqual([{ type: 'ERROR', error: { message } }]);
    expect(next.ended).toBe(true);
    expect(scheduler.ended).toBe(false);
  });

  it('cannot change its user', () => {
    const scheduler = createMachines().subscribe();
    const update = { framework_info: { ...scheduler.info, user: 'nobody' } };
    expect(scheduler.call({ type: 'UPDATE_FRAMEWORK', update_framework: update })).toMatchObject({
      status: 400,
      body: "Updating 'FrameworkInfo.user' is unsupported",
    });
  });
});
