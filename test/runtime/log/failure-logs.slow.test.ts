import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { withFailureLogs } from '../../../src/runtime/log/failure-logs.ts';
import { createProcesses } from '../../../src/runtime/machine/processes.ts';
import { silentLogger } from '../../silent-logger.ts';
import { clock, until } from '../../wait.ts';

let directory = '';
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-failures-'));
});
afterEach(async () => {
  await rm(directory, { recursive: true });
});

async function run(script: string, kills = false): Promise<readonly string[]> {
  const lines: string[] = [];
  const processes = withFailureLogs(createProcesses(), { directory, clock, log: silentLogger });
  const spec = {
    command: 'sh',
    args: ['-c', script],
    cwd: directory,
    env: { PATH: process.env['PATH'] ?? '' },
  };
  const running = await processes.start({ ...spec, onLine: (line) => lines.push(line) });
  if (kills) {
    await until('the first line', 20_000, () => lines.length > 0);
    running.signal('SIGKILL');
  }
  await running.exit;
  return lines;
}

async function expectLogs(text: string): Promise<void> {
  await until('the expected failure logs', 20_000, async () => {
    const names = await readdir(directory);
    const texts = await Promise.all(names.map((name) => readFile(join(directory, name), 'utf8')));
    return texts.sort().join('') === text;
  });
}

it('the last lines of a failed process are written to a separate file', async () => {
  expect(await run('seq 1000; echo "panic: wrong" >&2; exit 2')).toHaveLength(1_001);
  const [name = ''] = await until('the file', 20_000, async () => {
    const names = await readdir(directory);
    return names.length > 0 && names;
  });
  expect(name).toMatch(/^etcd-failure-\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}Z\.log$/);
  const kept = (await readFile(join(directory, name), 'utf8')).trimEnd().split('\n');
  expect(kept).toHaveLength(400);
  expect(kept).toContain('panic: wrong');
  expect(kept).toContain('1000');
});

it('writes no failure log for a stopped process, and keeps only the newest failure logs', async () => {
  await run('echo done');
  await run('echo stopped; kill -TERM $$');
  for (let failure = 0; failure < 7; failure += 1) await run(`echo ${failure}; exit 1`);
  await expectLogs('2\n3\n4\n5\n6\n');
});

it('writes a failure log for a killed process only if something else killed it', async () => {
  await run('echo stopped; exec sleep 30', true);
  await run('echo out of memory; kill -KILL $$');
  await expectLogs('out of memory\n');
});
