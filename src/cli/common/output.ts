import { printable, printableJson } from '../../base/printable-text.ts';
import { withOwnCommands } from './dcos-mode.ts';

/** Prints a line. Control characters are replaced because the text may come from an untrusted source. */
export function printLine(line: string): void {
  process.stdout.write(`${printable(withOwnCommands(line))}\n`);
}

export function prettyJson(value: unknown): string {
  return printableJson(JSON.stringify(value, null, 2));
}

/** Pads the cells so that the columns line up, and returns one line per row. */
export function alignColumns(rows: readonly (readonly string[])[]): readonly string[] {
  const widths = (rows[0] ?? []).map((_, column) => Math.max(...rows.map((row) => row[column]?.length ?? 0)));
  return rows.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join('  ')
      .trimEnd(),
  );
}
