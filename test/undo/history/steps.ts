import type { Change } from '../../../src/undo/history/entry.ts';
import { type Conclusions, Summary } from '../../../src/undo/summary/summary.ts';
import { at } from '../kube-values.ts';

/* A log that is written down step by step, and its summary. */

export type Step = readonly [
  second: number,
  change: Change,
  keys: readonly string[],
  value?: object | string | undefined,
  lease?: bigint | undefined,
  earliestSecond?: number,
];

/** The first step is revision 2. The period begins with the step at index `from`. */
export async function summarise(steps: readonly Step[], from = 0): Promise<Conclusions> {
  const log = steps.map(([second, change, keys, value = {}, lease = 0n, earliestSecond], index) => {
    const revision = BigInt(index + 2);
    const events = keys.map((key) => ({
      change,
      keyValue: Buffer.of(),
      key: Buffer.from(key),
      value: Buffer.from(typeof value === 'string' ? value : JSON.stringify(value)),
      lease,
      version: 3n,
    }));
    const earliestMs = earliestSecond === undefined ? undefined : earliestSecond * 1000;
    return { kind: 'changes', revision, atMs: second * 1000, earliestMs, events } as const;
  });
  const summary = new Summary(60_000, ['/registry']);
  await summary.recall(log.slice(0, from));
  for (const changes of log.slice(from)) summary.add(changes);
  return summary.finish();
}

/** The same steps, as an archiver logs them that was away between these seconds. */
export const readLate = (from: number, to: number, steps: readonly Step[]): Step[] =>
  steps.map(([, change, keys, value, lease]) => [to, change, keys, value, lease, from]);

export const many = (count: number, nameOf: (index: number) => string): string[] =>
  Array.from({ length: count }, (_, index) => nameOf(index));

export const put = (second: number, path: string, value: string): Step => [
  second,
  'changed',
  [at(path)],
  value,
];
export const gone = (second: number, path: string): Step => [second, 'deleted', [at(path)]];
export const create = (second: number, path: string, value: string): Step => [
  second,
  'created',
  [at(path)],
  value,
];
