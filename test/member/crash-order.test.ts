import { expect, test } from 'vitest';
import { createModelWorld } from './model-member.ts';

test('a crash order sends SIGKILL to etcd, which is restarted, and a repeated order spares the new process', async () => {
  const world = createModelWorld();
  const supervisor = await world.start();
  await supervisor.bootstrap();
  const crash = { kind: 'crash', args: { target: 'etcd', pid: supervisor.status().etcd?.pid ?? 0 } } as const;
  const [first] = world.processes.running();
  expect(await supervisor.give(crash)).toMatchObject({ outcome: 'done' });
  expect(first?.result).toEqual({ code: null, signal: 'SIGKILL' });
  await world.clock.runUntil(() => supervisor.status().phase === 'running', 5_000);
  expect(await supervisor.give(crash)).toMatchObject({ outcome: 'done' });
  await world.clock.advance(5_000);
  expect(supervisor.status()).toMatchObject({ phase: 'running', etcd: { restarts: 1 } });
});
