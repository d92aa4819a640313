import { expect, onTestFinished, test } from 'vitest';
import { claimPortRange, findFreePort } from '../../src/local/cluster/port-range.ts';
import { createSystemRandom } from '../../src/runtime/machine/random.ts';

test('a single port is not taken from a claimed range, although nothing listens there yet', async () => {
  const system = createSystemRandom();
  let lastDrawn = 0;
  const range = await claimPortRange(100, {
    next: () => {
      lastDrawn = system.next();
      return lastDrawn;
    },
  });
  onTestFinished(range.release);

  // The same draw leads into the same hundred ports.
  const draws = [lastDrawn];
  const port = await findFreePort({ next: () => draws.shift() ?? system.next() });

  expect(draws).toEqual([]);
  expect(Math.floor(port / 100) * 100).not.toBe(range.begin);
});
