import type { Build } from './builds.ts';
import { type BenchResult, type Comparison, type Note, round, summarise } from './harness.ts';

export type Side = Build['name'] | 'baseline';

/** Collects measurements, and prints each at once, so that a later failure loses none. */
export class Figures {
  readonly #values = new Map<string, { readonly row: Comparison } & Record<Side, number[]>>();
  readonly #note: Note;

  constructor(note: Note) {
    this.#note = note;
  }

  add(row: Comparison, side: Side, value: number): void {
    const values = this.#values.get(row.name) ?? { row, 'this build': [], 'other build': [], baseline: [] };
    this.#values.set(row.name, values);
    values[side].push(value);
    this.#note(`= ${row.name}, ${side}: ${round(value)} ${row.unit}`);
  }

  /** Compares each build with the baseline. In a row that has none, the other build takes its place. */
  results(): readonly BenchResult[] {
    return [...this.#values.values()].flatMap(
      ({ row, 'this build': own, 'other build': other, baseline }) => {
        const named = (suffix: string): Comparison => ({ ...row, name: `${row.name} (${suffix})` });
        if (other.length === 0) return [summarise(row, own, baseline)];
        if (baseline.length === 0) return [summarise(named('against the other build'), own, other)];
        return [
          summarise(named('this build'), own, baseline),
          summarise(named('other build'), other, baseline),
        ];
      },
    );
  }
}
