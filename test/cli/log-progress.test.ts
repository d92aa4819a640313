import { expect, test } from 'vitest';
import { progressOn } from '../../src/cli/backup/progress.ts';
import { logProgressOn } from '../../src/cli/history/log-progress.ts';

test('a read of the log shows a bar after a second, and takes it away at its end', () => {
  let nowMs = 0;
  const clock = { monotonicMs: () => nowMs };
  const written: string[] = [];
  const onProgress = logProgressOn(
    progressOn({ isTTY: true, write: (text) => written.push(text) }, { clock }),
    clock,
  );

  onProgress({ done: 1, total: 10 });
  expect(written).toEqual([]);

  nowMs = 1000;
  onProgress({ done: 5, total: 10 });
  onProgress(null);
  expect(written).toEqual([
    expect.stringMatching(/reading the log .* 50 %, 5 of 10 revisions/),
    '\r\u001b[K',
  ]);
});
