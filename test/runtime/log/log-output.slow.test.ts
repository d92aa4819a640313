import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { openSmallDisk } from '../../small-disk.ts';

const LOGGER = path.resolve(import.meta.dirname, '../../../src/runtime/log/logger.ts');
/** Writes a log line for each line of its input, and then a dot to stderr. */
const PROGRAM = `
  import { createInterface } from 'node:readline';
  import { createLogger } from ${JSON.stringify(LOGGER)};
  const log = createLogger({ level: 'info' });
  for await (const line of createInterface({ input: process.stdin })) {
    log.info(line.slice(0, 5), { text: 'x'.repeat(Number(line.slice(5))) });
    await new Promise((resolve) => setImmediate(resolve));
    process.stderr.write('.');
  }`;

let directory = '';
let child: ChildProcess | null = null;
beforeEach(async () => {
  directory = await mkdtemp(path.join(tmpdir(), 'etcd-mesos-log-'));
});
afterEach(async () => {
  child?.kill('SIGKILL');
  await rm(directory, { recursive: true });
});

/** @param target a shell redirection for stdout */
function logger(target: string) {
  const command = `exec "$0" --input-type=module -e "$1" ${target}`;
  const started = spawn('sh', ['-c', command, process.execPath, PROGRAM], { stdio: 'pipe' });
  child = started;
  const exit = once(started, 'exit');
  return {
    started,
    log: async (event: string, sizeBytes = 0) => {
      started.stdin.write(`${event}${sizeBytes}\n`);
      expect(String((await once(started.stderr, 'data'))[0])).toBe('.');
    },
    end: async () => {
      started.stdin.end();
      return (await exit)[0] as number | null;
    },
  };
}

const eventsOf = (text: string): readonly Record<string, unknown>[] =>
  text
    .split('\n')
    .filter((line) => line.startsWith('{') && line.endsWith('}'))
    .map((line) => JSON.parse(line) as Record<string, unknown>);

test('a process continues if its log is on a full disk, and later reports the number of lost lines', async (context) => {
  const disk = await openSmallDisk(directory, { sizeBytes: 64 * 1024 });
  if (disk === null) return context.skip('mounting a small disk requires root');
  try {
    const file = path.join(disk.path, 'stdout');
    await writeFile(path.join(disk.path, 'other'), Buffer.alloc(48 * 1024));
    const { log, end } = logger(`>>${file}`);
    await log('first');
    await log('long ', 32 * 1024);
    await log('lost ', 32 * 1024);
    await truncate(path.join(disk.path, 'other'), 0);
    await log('after');
    expect(await end()).toBe(0);
    expect(eventsOf(await readFile(file, 'utf8'))).toMatchObject([
      { event: 'first' },
      { level: 'warn', event: 'log lines were lost', lines: 2, problem: 'ENOSPC' },
      { event: 'after' },
    ]);
  } finally {
    await disk.close();
  }
});

test('a process continues if its log is a full device', async () => {
  const { log, end } = logger('>/dev/full');
  for (const event of ['one  ', 'two  ', 'three']) await log(event);
  expect(await end()).toBe(0);
});

test('a process continues if its log is a closed pipe', async () => {
  const { started, log, end } = logger('');
  await log('first');
  started.stdout.destroy();
  for (const event of ['one  ', 'two  ', 'three']) await log(event);
  expect(await end()).toBe(0);
});

test('a process does not wait for a slow reader of its log, and limits its buffer', async () => {
  const { started, log, end } = logger('');
  for (let lines = 0; lines < 40; lines += 1) await log('line ', 100_000);
  let text = '';
  started.stdout.on('data', (chunk: Buffer) => {
    text += chunk.toString();
  });
  await expect.poll(() => eventsOf(text).length, { timeout: 20_000 }).toBeGreaterThan(10);
  await log('after');
  expect(await end()).toBe(0);
  await expect.poll(() => eventsOf(text).at(-1), { timeout: 20_000 }).toMatchObject({ event: 'after' });
  const lost = eventsOf(text).find(({ event }) => event === 'log lines were lost');
  expect(lost).toMatchObject({ problem: 'the pipe is full' });
  expect(eventsOf(text)).toHaveLength(40 - Number(lost?.['lines']) + 2);
});
