/**
 * Each benchmark alternates between etcd-mesos and a baseline several times, and compares the medians. On a busy
 * machine, the ratio of the medians is more reliable than absolute times.
 */
export interface Comparison {
  readonly name: string;
  readonly unit:
    | 's'
    | 'ms'
    | 'MB'
    | 'KB'
    | 'CPU s'
    | 'offers'
    | 'writes'
    | 'writes/s'
    | 'lists/s'
    | 'requests'
    | '%'
    | '% of a core';
  /** The highest acceptable result, or the lowest for a rate. */
  readonly aim?: number;
  /** Whether `aim` limits the ratio to the baseline (default), the absolute value, or the excess over the baseline. */
  readonly judged?: 'ratio' | 'value' | 'excess';
}

/** One entry in the `--json` output. */
export interface BenchResult extends Comparison {
  readonly value: number;
  readonly floor: number;
  readonly ratio: number;
  readonly repeats: number;
  /** The smallest and largest measurements, which show how reliable the medians are. */
  readonly spread: {
    readonly value: readonly [number, number];
    readonly floor: readonly [number, number];
  };
}

/** The duration of one run and of its steps. */
export interface Timing {
  readonly seconds: number;
  readonly steps: readonly TimedStep[];
}
export type TimedStep = readonly [name: string, seconds: number];

export type Note = (line: string) => void;

/** Ends the run with its message, and no stack trace. */
export class MissingRequirement extends Error {}

/** A benchmark reports its progress through `note`. */
export type Benchmark = (repeats: number, note: Note) => Promise<readonly BenchResult[]>;

export async function timed(name: string, work: () => Promise<unknown>): Promise<TimedStep> {
  const startMs = performance.now();
  await work();
  return [name, (performance.now() - startMs) / 1000];
}

export function timingOf(steps: readonly TimedStep[]): Timing {
  return { seconds: steps.reduce((sum, [, seconds]) => sum + seconds, 0), steps };
}

export function describeSteps(who: string, { steps }: Timing): string {
  return `${who}, in seconds: ${steps.map(([name, seconds]) => `${name} ${seconds.toFixed(2)}`).join(', ')}`;
}

/** Without `baselines`, the floor and the ratio are NaN. */
export function summarise(
  comparison: Comparison,
  measured: readonly number[],
  baselines: readonly number[],
): BenchResult {
  const value = median(measured);
  const floor = median(baselines);
  const ratio = floor === 0 ? value : value / floor;
  return {
    ...comparison,
    value: round(value),
    floor: round(floor),
    ratio: round(ratio),
    repeats: measured.length,
    spread: { value: rangeOf(measured), floor: rangeOf(baselines) },
  };
}

export function print(results: readonly BenchResult[], json: boolean): void {
  if (json) {
    process.stdout.write(`${JSON.stringify(results, null, 2)}\n`);
    return;
  }
  const rows = results.map((result) => [
    result.name,
    `${result.value} ${result.unit} (${result.spread.value.join('–')})`,
    ...(Number.isNaN(result.floor)
      ? ['', '']
      : [`${result.floor} ${result.unit} (${result.spread.floor.join('–')})`, `${result.ratio}`]),
    `${aimOf(result)}${isMissed(result) ? '  missed' : ''}`,
  ]);
  const table = [['what', 'etcd-mesos: median (range)', 'baseline: median (range)', 'ratio', 'aim'], ...rows];
  const widths =
    table[0]?.map((_, column) => Math.max(...table.map((row) => row[column]?.length ?? 0))) ?? [];
  for (const row of table) {
    process.stdout.write(
      `${row
        .map((cell, column) => cell.padEnd(widths[column] ?? 0))
        .join('  ')
        .trimEnd()}\n`,
    );
  }
}

function aimOf({ judged = 'ratio', aim, unit }: BenchResult): string {
  if (aim === undefined) return '';
  return { ratio: `${aim}`, value: `${aim} ${unit}`, excess: `+${aim} ${unit}` }[judged];
}

function isMissed({ judged = 'ratio', value, floor, ratio, aim, unit }: BenchResult): boolean {
  if (aim === undefined) return false;
  const result = { ratio, value, excess: value - floor }[judged];
  return unit.endsWith('/s') ? result < aim : result > aim;
}

export function median(values: readonly number[]): number {
  const sorted = [...values].sort((left, right) => left - right);
  const middle = Math.floor(sorted.length / 2);
  const upper = sorted[middle] ?? Number.NaN;
  return sorted.length % 2 === 1 ? upper : ((sorted[middle - 1] ?? Number.NaN) + upper) / 2;
}

function rangeOf(values: readonly number[]): [number, number] {
  return [round(Math.min(...values)), round(Math.max(...values))];
}

export function round(value: number): number {
  return Math.round(value * 1000) / 1000;
}
