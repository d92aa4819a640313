import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, describe, expect, test } from 'vitest';

/*
 * What was written against the newest release works on. When a release is made:
 *
 *     node test/compatibility/surface.ts > test/compatibility/released-surface.txt
 */

const RELEASED = linesOf(readFileSync(join(import.meta.dirname, 'released-surface.txt'), 'utf8'));
/** It loads every module: a busy machine takes its time. */
const READ_MS_MAX = 120_000;

/** Promises of the release that are not kept, each with the reason: they were wrong, or could do harm. */
const CORRECTED: Readonly<Record<string, string>> = {
  'scheduler flag etcdctl-bin: is accepted': 'wrongly listed as retired; it is an alias of --etcdctl-binary',
};

let present: ReadonlySet<string> = new Set();
beforeAll(async () => {
  const program = join(import.meta.dirname, 'surface.ts');
  const { stdout } = await promisify(execFile)(process.execPath, [program], { maxBuffer: 2 ** 24 });
  present = new Set(linesOf(stdout));
}, READ_MS_MAX);

function linesOf(text: string): readonly string[] {
  return text.trim().split('\n');
}

describe('what the newest release has is still there:', () => {
  test.each([
    ['commands and their options', 'command '],
    ['options of the scheduler by flag, variable and key', 'scheduler '],
    ['exit codes', 'exit code '],
    ['routes that read, and the fields of their answers', 'GET '],
    ['routes that change something, and the fields of their answers', 'POST '],
    ['fields of status --json', 'status --json'],
    ['fields of debug offers --json', 'debug offers --json'],
    ['metrics and their labels', 'metric '],
  ])('%s', (_, kind) => {
    const promised = RELEASED.filter((line) => line.startsWith(kind));
    expect(promised.length).toBeGreaterThan(10);
    expect(promised.filter((line) => !present.has(line) && CORRECTED[line] === undefined)).toEqual([]);
  });

  test('and what is listed as corrected is neither unknown nor kept', () => {
    const wrong = Object.keys(CORRECTED).filter((line) => !RELEASED.includes(line) || present.has(line));
    expect(wrong).toEqual([]);
  });
});
