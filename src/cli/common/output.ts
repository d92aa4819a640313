import { printable, printableJson } from '../../base/printable-text.ts';
import { withOwnCommands } from './dcos-mode.ts';

/** Prints a line. Control characters are replaced because the text may come from an untrusted source. */
export function printLine(line: string): void {
  process.stdout.write(`${printable(withOwnCommands(line))}\n`);
}

export function prettyJson(value: unknown): string {
  return printableJson(JSON.stringify(value, null, 2));
}

/** Formats a byte count in human-readable form, such as `20.0 KiB`. */
export function formatBytes(sizeBytes: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  let size = sizeBytes;
  let unit = 0;
  while (size >= 1024 && unit < units.length - 1) {
    size /= 1024;
    unit += 1;
  }
  return `${unit === 0 ? size : size.toFixed(1)} ${units[unit]}`;
}

/** Formats a count with a singular or plural noun, such as `1 member` or `3 members`. */
export function countOf(count: number, noun: string, plural = `${noun}s`): string {
  return `${count} ${count === 1 ? noun : plural}`;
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
