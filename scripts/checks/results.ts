import { countOf } from '../../src/base/quantities.ts';

/** How a stage, a job or a single test file has ended. */
export interface Result {
  readonly name: string;
  readonly seconds: number;
  readonly passed: number;
  /** One line for each test, or the job's name if it failed as a whole. */
  readonly failed: readonly string[];
  readonly skipped: readonly string[];
  readonly repeatedSetUps: number;
  readonly files: readonly { readonly name: string; readonly seconds: number }[];
  /** How many files were left out, because they passed in an earlier run. */
  readonly resumed: number;
  /** How many jobs were not begun. */
  readonly left: number;
}

export const NOTHING: Omit<Result, 'name'> = {
  seconds: 0,
  passed: 0,
  failed: [],
  skipped: [],
  repeatedSetUps: 0,
  files: [],
  resumed: 0,
  left: 0,
};
const SLOWEST_SHOWN = 10;

export function addResults(name: string, parts: readonly Result[]): Result {
  const sum = (key: 'seconds' | 'passed' | 'repeatedSetUps' | 'resumed' | 'left'): number =>
    parts.reduce((total, part) => total + part[key], 0);
  return {
    name,
    seconds: sum('seconds'),
    passed: sum('passed'),
    failed: parts.flatMap(({ failed }) => failed),
    skipped: parts.flatMap(({ skipped }) => skipped),
    repeatedSetUps: sum('repeatedSetUps'),
    files: parts.flatMap(({ files }) => files),
    resumed: sum('resumed'),
    left: sum('left'),
  };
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
  const { passed, failed, skipped, repeatedSetUps, files } = addResults('all', results);
  const slowest = files.toSorted((left, right) => right.seconds - left.seconds).slice(0, SLOWEST_SHOWN);
  const repeats = repeatedSetUps === 0 ? '' : `, ${repeatedSetUps} set-ups repeated`;
  const lines = [
    ...(slowest.length > 0 ? ['', 'the slowest test files:'] : []),
    ...slowest.map(({ name, seconds }) => `${time(seconds)}   ${name}`),
    '',
    ...results.map(
      (result) => `${result.name.padEnd(26)}${time(result.seconds)}   ${describeResult(result)}`,
    ),
    '',
    ...remarks,
    ...skipped.map((line) => `skipped: ${line}`),
    ...failed.map((line) => `FAILED: ${line}`),
    `${passed} passed, ${failed.length} failed, ${skipped.length} skipped${repeats}`,
  ];
  return `${lines.join('\n')}\n`;
}

export function describeResult({ passed, failed, skipped, resumed, left }: Result): string {
  const parts: string[] = [];
  if (passed > 0) parts.push(`${passed} passed`);
  if (failed.length > 0) parts.push(`${failed.length} FAILED`);
  if (skipped.length > 0) parts.push(`${skipped.length} skipped`);
  if (resumed > 0) parts.push(`${countOf(resumed, 'file')} from an earlier run`);
  if (left > 0) parts.push(`${left} not begun`);
  return parts.join(', ') || 'ok';
}
