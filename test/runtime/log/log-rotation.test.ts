import { closeSync, openSync, readFileSync, writeSync } from 'node:fs';
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { type OpenLog, rotateLogs } from '../../../src/runtime/log/log-rotation.ts';
import { silentLogger } from '../../silent-logger.ts';
import { clock, until } from '../../wait.ts';

let directory = '';
let ends: (() => void)[] = [];
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-logs-'));
});
afterEach(async () => {
  for (const end of ends) end();
  ends = [];
  await rm(directory, { recursive: true });
});

/** Opens a log in append mode as Mesos does (`a`), or in write mode as a shell's `>` does (`w`). */
function openLog(name: string, flags: 'a' | 'w'): OpenLog {
  const descriptor = openSync(join(directory, name), flags);
  ends.push(() => closeSync(descriptor));
  return { name, descriptor };
}

function rotate(...logs: readonly OpenLog[]): void {
  const ended = new AbortController();
  ends.unshift(() => ended.abort());
  void rotateLogs({ directory, clock, log: silentLogger, logs, bytesMax: 1_000 }, ended.signal);
}
const read = (name: string): string => readFileSync(join(directory, name), 'utf8');

it('a log that is too large is rotated, and no line is lost', async () => {
  const log = openLog('stdout', 'a');
  const lines = Array.from({ length: 200 }, (_, at) => `line ${at}\n`).join('');
  writeSync(log.descriptor, lines);
  await writeFile(join(directory, 'stdout.1'), 'from the previous rotation');
  rotate(log);
  await until('the rotation', 20_000, () => read('stdout') === '');
  writeSync(log.descriptor, 'the next line\n');
  await until('the older log', 20_000, () => read('stdout.1') === lines);
  expect(read('stdout')).toBe('the next line\n');
  expect(await readdir(directory)).toEqual(['stdout', 'stdout.1']);
});

it('small logs, pipes and files without O_APPEND are not rotated', async () => {
  const small = openLog('stdout', 'a');
  writeSync(small.descriptor, 'a line\n');
  const redirected = openLog('stderr', 'w');
  writeSync(redirected.descriptor, 'x'.repeat(2_000));
  const rotated = openLog('last', 'a');
  writeSync(rotated.descriptor, 'x'.repeat(2_000));
  rotate(small, redirected, { name: 'pipe', descriptor: 0 }, rotated);
  await until('the last log to be rotated', 20_000, () => read('last.1') !== '');
  expect(await readdir(directory)).toEqual(['last', 'last.1', 'stderr', 'stdout']);
  expect(read('stdout')).toBe('a line\n');
  expect(read('stderr')).toHaveLength(2_000);
});
