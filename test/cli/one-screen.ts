import { stripVTControlCharacters } from 'node:util';
import { expect } from 'vitest';
import { wantDetails } from '../../src/runtime/log/details.ts';

const ROWS = 24;
const COLUMNS = 100;

/** A line that is too long counts as the rows that a terminal wraps it to. */
export function expectOneScreen(output: string): void {
  const lines = stripVTControlCharacters(output).replace(/\n$/, '').split('\n');
  const rows = lines.reduce((sum, line) => sum + Math.max(1, Math.ceil(line.length / COLUMNS)), 0);

  expect(rows, output).toBeLessThanOrEqual(ROWS);
}

/** Renders as a command does with `--verbose`. */
export function verbosely<Output>(render: () => Output): Output {
  wantDetails(true);
  try {
    return render();
  } finally {
    wantDetails(false);
  }
}
