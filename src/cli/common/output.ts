import type { Message } from '../../base/message.ts';
import { printable, printableJson } from '../../base/printable-text.ts';
import { type Paint, paintFor } from './colours.ts';
import { forReader } from './reader.ts';

/** Prints a line. Control characters are replaced because the text may come from an untrusted source. */
export function printLine(line: Message): void {
  process.stdout.write(`${printable(forReader(line))}\n`);
}

/** Tells the person something in one line on stderr. */
export function printNote(text: string): void {
  process.stderr.write(`Note: ${printable(text)}\n`);
}

export function prettyJson(value: unknown): string {
  return printableJson(JSON.stringify(value, null, 2));
}

/** Prints the value with `--json`, and otherwise the text for people. */
export function printResult(
  { json }: { readonly json?: boolean | undefined },
  value: unknown,
  render: (paint: Paint) => string,
): void {
  process.stdout.write(json ? `${prettyJson(value)}\n` : render(paintFor(process.stdout, process.env)));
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

/** Draws a tree of two levels, as the DC/OS CLI does. */
export function treeLines(
  root: string,
  branches: readonly { readonly name: string; readonly leaves: readonly string[] }[],
): string[] {
  const fork = (at: number, { length }: readonly unknown[]): string => (at === length - 1 ? '└─' : '├─');
  const lines = branches.flatMap(({ name, leaves }, at) => [
    `${fork(at, branches)} ${name}`,
    ...leaves.map(
      (leaf, index) => `${at === branches.length - 1 ? ' ' : '│'}  ${fork(index, leaves)} ${leaf}`,
    ),
  ]);
  return [root, ...lines];
}
