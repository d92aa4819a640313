import { expect, test } from 'vitest';
import { createCommandQueue } from '../../src/framework/command-queue.ts';
import { createVirtualClock } from '../sim/virtual-clock.ts';

test.for([
  [
    'not subscribed with a Mesos master: not connected yet',
    /may still take effect\. Cause of the delay: not subscribed with a Mesos/,
  ],
  [null, /it was not stored within 6 s, but may still take effect$/],
] as const)('a command that times out reports the reason: %s', async ([obstacle, message]) => {
  const clock = createVirtualClock();
  const queue = createCommandQueue({ clock, onCommand: () => undefined, obstacle: () => obstacle });
  const told = expect(queue.submit({ kind: 'scale', size: 5, by: 'test' })).rejects.toThrow(message);
  await clock.advance(6_000);
  await told;
});
