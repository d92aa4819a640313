import { registerHooks } from 'node:module';
import { expect, it } from 'vitest';
import type { LogFields } from '../../src/base/ports.ts';
import { createFixedMasterSource } from '../../src/mesos/master-source.ts';
import { serializeRecord } from '../../src/protocol/record/stored-record.ts';
import { createOrderKey } from '../../src/protocol/signature.ts';
import { silentLogger } from '../silent-logger.ts';
import { createMemoryNote } from '../sim/memory-note.ts';
import { createMemoryStore } from '../sim/memory-store.ts';
import { createVirtualClock } from '../sim/virtual-clock.ts';
import { createFakeMaster, createFakeMembers, RECOVERY_PORTS } from './fake-master.ts';
import { CONFIG, offers, record, seat } from './fixtures.ts';
import { bug } from './forgetful-core.ts';

/** Loads a private copy of the scheduler's modules, so that the injected bug cannot affect other tests. */
const { createScheduler } = await (async () => {
  const mine = '?forgetful';
  const hooks = registerHooks({
    resolve: (specifier, context, next) => {
      const found = next(specifier, context);
      if (context.parentURL?.endsWith(mine) !== true) return found;
      if (found.url.endsWith('/src/reconcile/decide.ts')) {
        return { ...found, url: new URL('forgetful-core.ts', import.meta.url).href };
      }
      return found.url.includes('/src/framework/') ? { ...found, url: `${found.url}${mine}` } : found;
    },
  });
  const path = `../../src/framework/scheduler.ts${mine}`;
  const module = (await import(path)) as typeof import('../../src/framework/scheduler.ts');
  hooks.deregister();
  return module;
})();

it('a decision that breaks an invariant is neither stored nor executed, and the scheduler backs off', async () => {
  const clock = createVirtualClock({ settleTurns: 3 });
  const [master, store] = [createFakeMaster(), createMemoryStore()];
  const data = { epoch: 1, attempt: 1, started: true, memberId: 'a1', floor: null };
  const epoch = { ...record().epoch, phase: 'formed' as const, clusterId: 'c1' };
  await store.save(serializeRecord(record({ epoch, seats: [seat({ data })] })), null);
  const errors: LogFields[] = [];
  const log = { ...silentLogger, error: (_: string, fields: LogFields = {}) => void errors.push(fields) };
  const scheduler = createScheduler({
    config: CONFIG,
    ports: {
      transport: master.transport,
      masters: createFixedMasterSource('http://master:5050'),
      clock,
      random: { next: () => 0.5 },
      ids: { uuid: () => 'id' },
      log,
      store,
      uninstallNote: createMemoryNote(),
      members: createFakeMembers(clock.sleep),
      orderKey: createOrderKey().key,
      archive: null,
      recovery: RECOVERY_PORTS,
    },
  });
  const stop = new AbortController();
  const run = scheduler.run(stop.signal);
  const blocked = () => scheduler.snapshot().blocked.filter(({ code }) => code === 'decision-refused');
  await clock.runUntil(() => scheduler.snapshot().mesos.subscribed, 5_000);
  await clock.advance(2_000);

  bug.isPlanted = true;
  master.say({ type: 'OFFERS', offers: { offers: offers(3) } });
  const command = scheduler.submit({ kind: 'scale', size: 5, by: 'alice' });
  await expect(clock.during(command)).rejects.toThrow(/would break an invariant/);
  const { calls, saves } = { calls: master.calls.length, saves: store.history.length };
  await clock.advance(300_000);
  expect([master.calls.length, store.history.length]).toEqual([calls, saves]);
  expect(errors.map(({ waitMs }) => waitMs)).toEqual([
    1_000, 2_000, 4_000, 8_000, 16_000, 32_000, 60_000, 60_000, 60_000, 60_000,
  ]);
  expect(errors[0]).toMatchObject({ violation: expect.stringMatching(/^S8: .* would be dropped/) as string });
  expect(errors[0]?.['record']).toContain('etcd-0-seat');
  expect(JSON.stringify(errors)).not.toContain('token');
  expect(errors[1]).not.toHaveProperty('record');
  expect(blocked()).toHaveLength(1);

  bug.isPlanted = false;
  await clock.runUntil(() => blocked().length === 0, 60_000);
  stop.abort();
  await run;
});
