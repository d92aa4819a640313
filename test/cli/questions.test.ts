import { Readable } from 'node:stream';
import { afterEach, expect, test, vi } from 'vitest';
import { Questions } from '../../src/cli/common/confirm.ts';

afterEach(() => {
  vi.restoreAllMocks();
  process.exitCode = undefined;
});

test.for<[input: string, isTTY: boolean, answers: boolean[]]>([
  ['y\n', false, [true, false]],
  ['y\nyes\n', false, [true, true]],
  ['y\nn\n', false, [true, false]],
  ['', false, [false, false]],
  ['y\n', true, [true, false]],
])('the input %j (terminal: %s) answers two questions with %j', async ([input, isTTY, answers]) => {
  const stdin = Object.assign(Readable.from([input]), { isTTY });
  vi.spyOn(process, 'stdin', 'get').mockReturnValue(stdin as unknown as typeof process.stdin);
  vi.spyOn(process.stderr, 'write').mockReturnValue(true);

  const questions = new Questions({});
  expect([await questions.ask('First?'), await questions.ask('Second?')]).toEqual(answers);
});
