import { execFileSync } from 'node:child_process';
import { mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { strippedBinary } from '../../../src/runtime/artifact/stripped-binary.ts';

let folder = '';
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'stripped-test-'));
});
afterEach(() => rm(folder, { recursive: true, force: true }));

test('a stripped executable is smaller and still runs', async () => {
  const stripped = await strippedBinary('/bin/sh');
  const copy = join(folder, 'sh');
  await writeFile(copy, stripped?.read() ?? '', { mode: 0o755 });
  expect((await stat(copy)).size).toBe(stripped?.sizeBytes);
  expect(stripped?.sizeBytes).toBeLessThan((await stat('/bin/sh')).size);
  expect(execFileSync(copy, ['-c', 'echo runs'], { encoding: 'utf8' })).toBe('runs\n');
  expect(await strippedBinary(copy)).toBeNull();
});

test.for<[string, (binary: Buffer) => Buffer | string]>([
  ['an empty file', () => ''],
  ['a script', () => '#!/bin/sh\n'.repeat(20)],
  ['a truncated executable', (binary) => binary.subarray(0, 100)],
  ['an executable with appended data', (binary) => Buffer.concat([binary, Buffer.from('payload')])],
])('%s is left unchanged', async ([, contentsOf]) => {
  await writeFile(join(folder, 'file'), contentsOf(await readFile('/bin/sh')));
  expect(await strippedBinary(join(folder, 'file'))).toBeNull();
});
