import { clearScreenDown, cursorTo, moveCursor } from 'node:readline';
import { printable } from '../../base/printable-text.ts';
import { countRows } from '../../base/wrap.ts';
import { wantsDetails } from './details.ts';

/* On a terminal, what a command waits for is one line that updates. A pipe and `--verbose` get a line for each cause. */

interface Shown {
  readonly stream: NodeJS.WriteStream;
  readonly text: string;
  readonly rows: number;
  /** What the command had printed by then. */
  readonly written: number;
}

let shown: Shown | null = null;

/** A stream that leads to a file has no such count. */
const bytesWritten = (): number => (process.stdout.bytesWritten || 0) + (process.stderr.bytesWritten || 0);

export function hasWaitingLine(stream: NodeJS.WriteStream): boolean {
  return stream.isTTY && stream.columns > 0 && process.env['TERM'] !== 'dumb' && !wantsDetails();
}

/** The text is not cut at the terminal's edge, because it may end with a command. */
export function updateWaitingLine(stream: NodeJS.WriteStream, text: string): void {
  if (shown?.text === text) return;
  eraseWaitingLine();

  const lines = text.split('\n').map(printable);
  const rows = countRows(lines, stream.columns);
  stream.write(`${lines.join('\n')}\n`);
  shown = { stream, text, rows, written: bytesWritten() };
}

/** Leaves the line alone if anything has been printed below it. */
export function eraseWaitingLine(): void {
  if (shown?.written === bytesWritten()) {
    moveCursor(shown.stream, 0, -shown.rows);
    cursorTo(shown.stream, 0);
    clearScreenDown(shown.stream);
  }
  shown = null;
}
