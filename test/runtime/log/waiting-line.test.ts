import { PassThrough } from 'node:stream';
import { afterEach, expect, test, vi } from 'vitest';
import {
  eraseWaitingLine,
  hasWaitingLine,
  updateWaitingLine,
} from '../../../src/runtime/log/waiting-line.ts';
import { verbosely } from '../../cli/one-screen.ts';

function terminalOf(columns: number, isTTY = true): NodeJS.WriteStream {
  return Object.assign(new PassThrough({ encoding: 'utf8' }), {
    isTTY,
    columns,
  }) as unknown as NodeJS.WriteStream;
}

const erasing = (rows: number): string => `\u001b[${rows}A\u001b[1G\u001b[0J`;

afterEach(() => {
  eraseWaitingLine();
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

test('each cause replaces all rows of the one before, and the last is erased', () => {
  const terminal = terminalOf(10);

  updateWaitingLine(terminal, 'for two rows');
  updateWaitingLine(terminal, 'for two rows');
  updateWaitingLine(terminal, 'for a row\u001b\n\nand more');
  eraseWaitingLine();
  eraseWaitingLine();

  expect(terminal.read()).toBe(`for two rows\n${erasing(2)}for a row\ufffd\n\nand more\n${erasing(3)}`);
});

test('what has been printed below the line is not erased', () => {
  const terminal = terminalOf(80);
  const written = vi.spyOn(process, 'stderr', 'get');
  const printed = (bytesWritten: number) => ({ bytesWritten }) as typeof process.stderr;

  written.mockReturnValue(printed(0));
  updateWaitingLine(terminal, 'first');
  written.mockReturnValue(printed(12));
  updateWaitingLine(terminal, 'second');

  expect(terminal.read()).toBe('first\nsecond\n');
});

test('only a terminal that can move its cursor has the line, and not with --verbose', () => {
  vi.stubEnv('TERM', 'xterm');
  expect(hasWaitingLine(terminalOf(80))).toBe(true);
  expect(verbosely(() => hasWaitingLine(terminalOf(80)))).toBe(false);
  expect(hasWaitingLine(terminalOf(80, false))).toBe(false);
  expect(hasWaitingLine(terminalOf(0))).toBe(false);

  vi.stubEnv('TERM', 'dumb');
  expect(hasWaitingLine(terminalOf(80))).toBe(false);
});
