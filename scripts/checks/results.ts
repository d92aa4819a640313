import { readFileSync } from 'node:fs';
import path from 'node:path';
import type { JsonTestResults } from 'vitest/node';
import { z } from 'zod';
import { describeError } from '../../src/base/errors.ts';

export const resultSchema = z.object({
  name: z.string(),
  seconds: z.number(),
  passed: z.int(),
  /** One line for each test, or the stage's name if it failed as a whole. */
  failed: z.array(z.string()),
  skipped: z.array(z.string()),
  repeatedSetUps: z.int(),
  files: z.array(z.object({ name: z.string(), seconds: z.number() })),
});

/** How a stage ended. */
export type Result = z.infer<typeof resultSchema> & { readonly isEarlier?: true };
type Counts = Omit<Result, 'name' | 'seconds'>;

export const NOTHING: Counts = { passed: 0, failed: [], skipped: [], repeatedSetUps: 0, files: [] };
const SLOWEST_SHOWN = 10;

/** Reads what vitest's JSON reporter wrote. */
export function readCounts(resultsFile: string, root: string): Counts {
  let results: JsonTestResults;
  try {
    results = JSON.parse(readFileSync(resultsFile, 'utf8')) as JsonTestResults;
  } catch (error) {
    return { ...NOTHING, failed: [`vitest left no results: ${describeError(error)}`] };
  }
  const counts = structuredClone(NOTHING);
  for (const file of results.testResults) {
    const name = path.relative(root, file.name);
    counts.files.push({ name, seconds: (file.endTime - file.startTime) / 1000 });
    for (const { status, fullName, meta } of file.assertionResults) {
      const reason = meta.unmetRequirement === undefined ? '' : ` (unmet: ${meta.unmetRequirement})`;
      if (status === 'passed') counts.passed += 1;
      else counts[status === 'failed' ? 'failed' : 'skipped'].push(`${name}: ${fullName}${reason}`);
    }
    if (file.status === 'failed' && file.assertionResults.every(({ status }) => status !== 'failed'))
      counts.failed.push(name);
  }
  return counts;
}

/** Turns each skip that contains none of the expected texts into a failure. `null` expects every skip. */
export function judgeSkips(result: Result, expected: readonly string[] | null): Result {
  const isExpected = (line: string): boolean => expected?.some((text) => line.includes(text)) ?? true;
  const unexpected = result.skipped.filter((line) => !isExpected(line));
  return {
    ...result,
    skipped: result.skipped.filter(isExpected),
    failed: [...result.failed, ...unexpected.map((line) => `unexpected skip: ${line}`)],
  };
}

/** The last line is `N passed, N failed, N skipped`. It counts tests, and a failed static check as one failure. */
export function summaryOf(results: readonly Result[], remarks: readonly string[]): string {
  const time = (seconds: number): string => `${seconds.toFixed(1).padStart(7)} s`;
  const sum = (key: 'passed' | 'repeatedSetUps'): number =>
    results.reduce((total, one) => total + one[key], 0);
  const skipped = results.flatMap((result) => result.skipped);
  const failed = results.flatMap((result) => result.failed);
  const slowest = results
    .flatMap(({ files }) => files)
    .toSorted((left, right) => right.seconds - left.seconds)
    .slice(0, SLOWEST_SHOWN);
  const repeats = sum('repeatedSetUps') === 0 ? '' : `, ${sum('repeatedSetUps')} set-ups repeated`;
  const lines = [
    ...(slowest.length > 0 ? ['', 'the slowest test files:'] : []),
    ...slowest.map(({ name, seconds }) => `${time(seconds)}   ${name}`),
    '',
    ...results.map((result) => `${result.name.padEnd(26)}${time(result.seconds)}   ${describe(result)}`),
    '',
    ...remarks,
    ...skipped.map((line) => `skipped: ${line}`),
    ...failed.map((line) => `FAILED: ${line}`),
    `${sum('passed')} passed, ${failed.length} failed, ${skipped.length} skipped${repeats}`,
  ];
  return `${lines.join('\n')}\n`;
}

function describe({ passed, failed, skipped, isEarlier }: Result): string {
  const parts = [
    ...(passed > 0 ? [`${passed} passed`] : []),
    ...(failed.length > 0 ? [`${failed.length} FAILED`] : []),
    ...(skipped.length > 0 ? [`${skipped.length} skipped`] : []),
    ...(isEarlier ? ['in an earlier run'] : []),
  ];
  return parts.join(', ') || 'ok';
}
