import { createHash } from 'node:crypto';
import { afterAll, expect, test } from 'vitest';
import { chosenRunOf } from './hunt.ts';
import { MUTANTS } from './mutants.ts';
import { explain, replayOf } from './report.ts';
import { createRunnerPool } from './seed-runner.ts';

/*
 * The simulations of the first tier. Each is here because it fails with a planted bug, which mutants.test.ts proves.
 */

const RUNS = new Map(MUTANTS.map(chosenRunOf).map((spec) => [replayOf(spec), spec]));

const pool = createRunnerPool();
const hashes: string[] = [];
afterAll(() => {
  pool.end();
  const hash = createHash('sha256').update(hashes.toSorted().join()).digest('hex').slice(0, 16);
  console.log(`the traces of ${hashes.length} simulations have the hash ${hash}`);
});

test.concurrent.for([...RUNS])('%s', async ([, spec]) => {
  const report = await pool.run(spec);
  hashes.push(report.hash);
  expect(report.failure, explain(report)).toBeNull();
});
