import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';

const MODULE = join(import.meta.dirname, '../../../src/runtime/machine/new-space.ts');
/** Retains 100,000 of a million objects to make V8 grow the young generation, then prints its size. */
const ALLOCATE = `
  const kept = [];
  for (let count = 0; count < 1e6; count += 1) kept[count % 1e5] = { count };
  const { getHeapSpaceStatistics } = await import('node:v8');
  console.log(getHeapSpaceStatistics().find((space) => space.space_name === 'new_space').space_size);
`;

async function newSpaceBytesOf(first: string): Promise<number> {
  const program = `${first}\n${ALLOCATE}`;
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program]);
  return Number(stdout);
}

test('the heap space for new objects does not grow', async () => {
  // Stripping the types in that process would let the space grow before the call.
  const source = stripTypeScriptTypes(readFileSync(MODULE, 'utf8'));
  const small = await newSpaceBytesOf(`${source}\nkeepNewSpaceSmall();`);
  const grown = await newSpaceBytesOf('');
  // The size at the call varies from one start of Node.js to the next.
  expect(small).toBeLessThanOrEqual(8 * 2 ** 20);
  expect(grown).toBeGreaterThan(2 * small);
});
