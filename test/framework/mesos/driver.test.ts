import { afterEach, describe, expect, it } from 'vitest';
import { MesosDriver } from '../../../src/framework/mesos/driver.ts';
import { createFixedMasterSource } from '../../../src/mesos/master-source.ts';
import type { Call } from '../../../src/mesos/wire.ts';
import { silentLogger } from '../../silent-logger.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { createFakeMaster, FRAMEWORK_ID } from '../fake-master.ts';
import { offer, record, seat } from '../fixtures.ts';

const running: AbortController[] = [];
afterEach(() => {
  for (const stop of running.splice(0)) stop.abort();
});

async function subscribed({ mayRegisterAgain = true } = {}) {
  const clock = createVirtualClock({ settleTurns: 3 });
  const master = createFakeMaster();
  let changes = 0;
  const mesos = new MesosDriver({
    ports: {
      transport: master.transport,
      masters: createFixedMasterSource('http://master:5050'),
      clock,
      random: { next: () => 0.5 },
      log: silentLogger,
    },
    frameworkInfo: () => ({ user: 'etcd', name: 'etcd', roles: ['etcd'] }),
    record: () => record({ seats: [seat()] }),
    mayRegisterAgain: () => mayRegisterAgain,
    onEvent: () => undefined,
    onRemoved: () => Promise.resolve(),
    onChange: () => {
      changes += 1;
    },
  });
  const stop = new AbortController();
  running.push(stop);
  const ended = mesos.run(stop.signal);
  await clock.runUntil(() => mesos.view.subscribed, 1_000);
  const sent = () => master.calls.map(({ type }) => type);
  return { clock, master, mesos, ended, sent, changes: () => changes };
}

const ACCEPT: Call & { type: 'ACCEPT' } = {
  type: 'ACCEPT',
  accept: { offer_ids: [{ value: 'O1' }], operations: [] },
};
const KILL = { kind: 'kill', task: 'etcd-0__one', agentId: 'S1', graceMs: 1_000, reason: 'test' } as const;

describe('the Mesos driver', () => {
  it('resends a KILL only after a delay, and reports whether a KILL is the first', async () => {
    const { clock, mesos, sent } = await subscribed();
    expect([mesos.kill(KILL), mesos.kill(KILL)]).toEqual([true, false]);
    await clock.advance(4_900);
    expect(mesos.kill(KILL)).toBe(false);
    expect(sent()).toEqual(['KILL']);
    await clock.advance(200);
    expect(mesos.kill(KILL)).toBe(false);
    await clock.advance(100);
    expect(sent()).toEqual(['KILL', 'KILL']);
  });

  it('drops an accepted offer from the view, and sends offer calls in order', async () => {
    const { clock, master, mesos, sent } = await subscribed();
    master.say({ type: 'OFFERS', offers: { offers: [offer(), offer({ id: 'O2', agent: 'S2' })] } });
    await clock.runUntil(() => mesos.view.offers.size === 2, 1_000);
    mesos.accept(ACCEPT);
    expect([...mesos.view.offers.keys()]).toEqual(['O2']);
    mesos.settleOffers({ wanted: new Set(['seat:etcd-1']), unused: ['O1', 'O2'], kept: new Set() });
    expect(mesos.view.offers.size).toBe(0);
    expect(mesos.view.counts.offersDeclined).toBe(1);
    await clock.advance(100);
    expect(sent()).toEqual(['ACCEPT', 'DECLINE']);
  });

  it('reconciles all tasks after a failed call that may have launched tasks', async () => {
    const { clock, master, mesos, sent, changes } = await subscribed();
    mesos.reconcileTasks(record({ seats: [seat()] }));
    master.refuse('ACCEPT', 400);
    const before = changes();
    mesos.accept(ACCEPT);
    await clock.advance(100);
    expect(changes()).toBeGreaterThan(before);
    mesos.reconcileTasks(record({ seats: [seat()] }));
    await clock.advance(100);
    expect(sent()).toEqual(['RECONCILE', 'RECONCILE', 'ACCEPT', 'RECONCILE', 'RECONCILE']);
  });

  it('stops when the framework is removed and must not register again', async () => {
    const { clock, master, mesos, ended } = await subscribed({ mayRegisterAgain: false });
    master.remove(FRAMEWORK_ID);
    await clock.during(ended, 1_000);
    expect(mesos.isRemoved).toBe(true);
    expect(master.subscriptions).toEqual([FRAMEWORK_ID]);
  });
});
