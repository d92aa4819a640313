import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { readLogEnd } from '../../src/member/log-end.ts';
import { NEVER, writeLog } from '../backup/wal/sample-logs.ts';

async function endOf(script: string | null, tail = ''): Promise<string | null> {
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-log-end-'));
  onTestFinished(async () => await rm(directory, { recursive: true }));

  for (const [name, bytes] of script === null ? [] : writeLog(script))
    await writeFile(join(directory, name), Buffer.concat([bytes, Buffer.from(tail)]));
  return await readLogEnd(directory, NEVER);
}

test.each([
  ['an entry', 'e1.1 e1.2 e1.3'],
  ['an entry that replaces the last one', 'e1.1 e1.2 e2.2'],
  ['an entry in a new segment', 'e1.1 e1.2 | e1.3'],
  ['the snapshot of a leader', 'e1.1 e1.2 s2.9 c2.9'],
])('the end of a log changes with %s', async (_, script) => {
  expect(await endOf(script)).not.toBe(await endOf('e1.1 e1.2'));
});

test.each([
  ['a vote', 'e1.1 e1.2 c2.2', ''],
  ['an empty segment', 'e1.1 e1.2 |', ''],
  ['a torn write, which the next start removes', 'e1.1 e1.2', '\x10\0\0'],
])('the end of a log does not change with %s', async (_, script, tail) => {
  expect(await endOf(script, tail)).toBe('1/2');
});

test('the end of a damaged log changes with whatever is written behind the damage', async () => {
  expect(await endOf('e1.1 e1.3')).toBe(await endOf('e1.1 e1.3'));
  expect(await endOf('e1.1 e1.3 e1.4')).not.toBe(await endOf('e1.1 e1.3'));
});

test('a missing log has no end', async () => {
  expect(await endOf(null)).toBeNull();
});
