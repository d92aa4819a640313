import { expect, test } from 'vitest';
import { FUZZ_SCALE, SEED } from '../../seed.ts';
import { runCrashes } from './crash-run.ts';

const SEEDS = Array.from({ length: 4 * FUZZ_SCALE }, (_, index) => SEED + index);

test.for(SEEDS)('the second location alone restores what the first does, with SEED=%i', async (seed) => {
  await expect(runCrashes(seed)).resolves.toBeUndefined();
});
