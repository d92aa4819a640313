import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, describe, expect, test } from 'vitest';

/*
 * Scripts and clients written for the latest release must keep working. Add each release to this file, and
 * write its version into the first line:
 *
 *     node test/compatibility/surface.ts | grep -vxFf test/compatibility/released-surface.txt
 */

const RELEASED = linesOf(readFileSync(join(import.meta.dirname, 'released-surface.txt'), 'utf8'));
/** surface.ts loads every module, which is slow on a busy machine. */
const READ_MS_MAX = 120_000;

/** Released guarantees that were dropped because they were wrong or harmful, each mapped to the reason. */
const CORRECTED: Readonly<Record<string, string>> = {};

let present: ReadonlySet<string> = new Set();
beforeAll(async () => {
  const program = join(import.meta.dirname, 'surface.ts');
  const { stdout } = await promisify(execFile)(process.execPath, [program], { maxBuffer: 2 ** 24 });
  present = new Set(linesOf(stdout));
}, READ_MS_MAX);

function linesOf(text: string): readonly string[] {
  return text.trim().split('\n');
}

test('the file has the package’s release', () => {
  const manifest = readFileSync(join(import.meta.dirname, '../../package.json'), 'utf8');
  const { version } = JSON.parse(manifest) as { readonly version: string };
  expect(RELEASED[0]).toBe(`release ${version}`);
});

describe('the public interface of the latest release is preserved:', () => {
  test.each([
    ['commands and their options', 'command '],
    ['scheduler flags, environment variables and file keys', 'scheduler '],
    ['GET routes and their response fields', 'GET '],
    ['POST routes and their response fields', 'POST '],
    ['fields of status --json', 'status --json'],
    ['fields of debug offers --json', 'debug offers --json'],
    ['metrics and their labels', 'metric '],
  ])('%s', (_, kind) => {
    const promised = RELEASED.filter((line) => line.startsWith(kind));
    expect(promised.length).toBeGreaterThan(10);
    expect(promised.filter((line) => !present.has(line) && CORRECTED[line] === undefined)).toEqual([]);
  });

  test('CORRECTED lists only entries that were released and have since been dropped', () => {
    const wrong = Object.keys(CORRECTED).filter((line) => !RELEASED.includes(line) || present.has(line));
    expect(wrong).toEqual([]);
  });
});
