import { join, relative } from 'node:path';
import { expect } from 'vitest';
import { commitOf, commitSeeds, rotated } from './sim/commit.ts';

const ROOT = join(import.meta.dirname, '..');

/** A number that depends only on the commit and the test file, so that each commit tries other combinations. */
export function seedOfTestFile(): number {
  const file = relative(ROOT, expect.getState().testPath ?? ROOT);
  return commitSeeds(`${commitOf(ROOT)} ${file}`, 1).seeds[0] ?? 0;
}

/** Returns every variant of a slow scenario. In a `./scripts/check` that names no stage, returns `count` that the commit chooses. */
export function sampleOf<const T>(cases: readonly T[], count = 1): readonly T[] {
  if (process.env['TEST_SAMPLE'] !== 'true') return cases;
  const chosen = rotated(cases, seedOfTestFile() >>> 8).slice(0, count);
  return cases.filter((one) => chosen.includes(one));
}
