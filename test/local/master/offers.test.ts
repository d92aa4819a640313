import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { createMachines, describeAgent } from '../mesos-machines.ts';
import type { TestAgent } from '../test-agent.ts';
import type { TestScheduler } from '../test-scheduler.ts';

function decline(scheduler: TestScheduler, refuseSeconds?: number) {
  const offer = scheduler.offers().at(-1);
  const filters = refuseSeconds === undefined ? undefined : { refuse_seconds: refuseSeconds };
  scheduler.call({ type: 'DECLINE', decline: { offer_ids: [offer?.id], filters } });
}

describe('offers', () => {
  it('are resent in the first allocation after the filter expires', () => {
    const machines = createMachines();
    const scheduler = machines.subscribe();
    machines.advance(90);
    decline(scheduler, 2);
    machines.advance(1950);
    expect(scheduler.offers()).toHaveLength(1);
    machines.advance(200);
    expect(scheduler.offers()).toHaveLength(2);
  });

  it.each([
    [undefined, 5000],
    [-3, 5000],
    [0, 0],
    [0.01, 200],
  ])('declined for %s seconds are resent after %i ms', (refuseSeconds, ms) => {
    const machines = createMachines();
    const scheduler = machines.subscribe();
    machines.advance(10);
    decline(scheduler, refuseSeconds);
    machines.advance(Math.max(0, ms - 10));
    expect(scheduler.offers()).toHaveLength(1);
    machines.advance(211);
    expect(scheduler.offers()).toHaveLength(2);
  });

  it('go to another framework when declined', () => {
    const machines = createMachines();
    const scheduler = machines.subscribe();
    const other = machines.subscribe({ roles: ['other'] });
    decline(scheduler, 3600);
    machines.advance(300);
    expect(other.offers()).toHaveLength(1);
  });

  it('stop after SUPPRESS and resume immediately after REVIVE', () => {
    const machines = createMachines();
    const scheduler = machines.subscribe();
    decline(scheduler, 0);
    scheduler.call({ type: 'SUPPRESS' });
    machines.advance(10_000);
    expect(scheduler.offers()).toHaveLength(1);
    scheduler.call({ type: 'REVIVE' });
    expect(scheduler.offers()).toHaveLength(2);
    decline(scheduler, 3600);
    scheduler.call({ type: 'REVIVE', revive: { roles: ['etcd', 'not-mine'] } });
    expect(scheduler.offers()).toHaveLength(3);
  });

  it('are made when an agent registers, and rescinded when it disconnects', () => {
    const machines = createMachines([describeAgent(1), describeAgent(2)]);
    const [first, second] = machines.agents as [TestAgent, TestAgent];
    const scheduler = machines.subscribe();
    expect(scheduler.offers()).toHaveLength(2);
    second.unlink();
    const lost = scheduler.offers().find(({ hostname }) => hostname === 'agent-2');
    expect(scheduler.events.at(-1)).toEqual({ type: 'RESCIND', rescind: { offer_id: lost?.id } });
    machines.advance(1000);
    second.link();
    machines.advance(300);
    expect(scheduler.offers().at(-1)?.hostname).toBe('agent-2');
    expect(first.agentId()).not.toBe(second.agentId());
  });

  it('never exceed the agent’s free resources', () => {
    fc.assert(
      fc.property(
        fc.array(fc.constantFrom('launch', 'decline', 'end', 'wait'), { maxLength: 25 }),
        (steps) => {
          const machines = createMachines();
          const [agent] = machines.agents as [TestAgent];
          const scheduler = machines.subscribe();
          const held = new Map<string, number>();
          let seen = 0;
          let running = 0;
          for (const [index, step] of steps.entries()) {
            for (const offer of scheduler.offers().slice(seen)) {
              held.set(
                offer.id.value,
                offer.resources.find(({ name }) => name === 'cpus')?.scalar?.value ?? 0,
              );
              seen += 1;
            }
            const offered = [...held.values()].reduce((sum, cpus) => sum + cpus, 0);
            expect(offered + running).toBeLessThanOrEqual(4);
            const offer = scheduler.offers().findLast(({ id }) => held.has(id.value));
            if (step === 'wait') machines.advance(1300);
            else if (step === 'end') {
              const living = agent.launched.findIndex(({ taskId }) => !taskId.endsWith('-ended'));
              if (living >= 0 && running > 0) {
                agent.containerEvent(
                  { kind: 'exited', code: 0, signal: null, killed: false },
                  agent.launched.length - 1,
                );
                scheduler.acknowledgeAll();
                running = [...(agent.checkpoint()?.tasks ?? [])].length;
              }
            } else if (offer !== undefined) {
              held.delete(offer.id.value);
              if (step === 'decline') {
                scheduler.call({
                  type: 'DECLINE',
                  decline: { offer_ids: [offer.id], filters: { refuse_seconds: 0 } },
                });
              } else {
                scheduler.launch(offer, `t${index}`);
                running = [...(agent.checkpoint()?.tasks ?? [])].length;
              }
            }
          }
        },
      ),
    );
  });
});
