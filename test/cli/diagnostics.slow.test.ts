import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { sampleMember, sampleView } from '../framework/sample-view.ts';
import { freePorts } from '../wait.ts';
import { runCli } from './run-cli.ts';

const LINE = `${JSON.stringify({ level: 'error', event: 'scheduler failed', error: 'SECRET', errorCode: 'x' })}\r\n`;

async function setUp() {
  const directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-diagnostics-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const [port = 0] = await freePorts(1);
  const out = join(directory, 'report.json');
  return {
    directory,
    port,
    out,
    run: (...args: readonly string[]) =>
      runCli(['diagnostics', '--out', out, ...args], { ETCD_MESOS_SCHEDULER: `127.0.0.1:${port}` }),
    text: () => readFileSync(out, 'utf8'),
  };
}

test('what a scheduler does not give is named as missing, and no secret is written', async () => {
  const { port, out, run, text } = await setUp();
  const view = {
    ...sampleView({
      warnings: [{ code: 'a', message: 'cannot fetch https://ann:SECRET@host/a?sig=SECRET' }],
      members: [sampleMember(0, { problem: 'etcd exited with code 2: panic: SECRET' })],
    }),
    programOutputs: [{ option: '--fence-command', hostname: 'a', output: 'SECRET' }],
    fieldOfTomorrow: 'SECRET',
  };
  const server = createServer(({ url }, response) => {
    const isKnown = url === '/v1/view';
    response.writeHead(isKnown ? 200 : 404).end(JSON.stringify(isKnown ? view : { error: 'no such path' }));
  }).listen(port, '127.0.0.1');
  onTestFinished(() => void server.close());

  const { code, stdout } = await run();
  expect([code, stdout]).toEqual([0, expect.stringMatching(/^Missing: .*scheduler.*: no such path\nWrote /)]);
  expect(JSON.parse(text())).toMatchObject({ status: { plans: view.plans }, scheduler: null });
  expect(text()).not.toContain('SECRET');
  expect(statSync(out).mode & 0o777).toBe(0o600);

  const before = text();
  expect(await run()).toMatchObject({ code: 1, stderr: expect.stringContaining('already exists') });
  expect(text()).toBe(before);
});

test.for([
  ['saved by PowerShell', Buffer.from(`\uFEFF${LINE}`, 'utf16le')],
  ['of several megabytes', Buffer.from(LINE.repeat(50_000))],
] as const)('--direct includes a log %s, and says that it found no members', async ([, bytes]) => {
  const { directory, run, text } = await setUp();
  const log = join(directory, 'stdout');
  writeFileSync(log, bytes);
  const { code, stdout } = await run('--direct', '--state-dir', directory, '--cpus', '2', '--log', log);
  expect([code, stdout]).toEqual([0, expect.stringContaining('Missing: members from record')]);
  const { direct, logFile } = JSON.parse(text()) as { direct: unknown; logFile: unknown[] };
  expect(direct).toMatchObject({ options: { cpus: '2', 'state-dir': '(omitted)' } });
  expect(logFile.at(-1)).toMatchObject({ event: 'scheduler failed', error: '(omitted)', errorCode: 'x' });
  expect(logFile.length).toBeLessThanOrEqual(1000);
});

test('a mistyped option writes nothing, and a wrong log is named as missing', async () => {
  const { out, run } = await setUp();
  expect((await run('--direct', '--cpuz', '2')).code).toBe(2);
  expect(existsSync(out)).toBe(false);
  const { code, stdout } = await run('--log', import.meta.filename);
  expect(code).toBe(0);
  expect(stdout).toMatch(/Missing: logFile: .* does not end in log lines/);
  expect(stdout).toMatch(/Missing: .*status.*: cannot reach a scheduler/);
});
