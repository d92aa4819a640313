import { existsSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import { ownUserName } from '../../src/runtime/scheduler/scheduler-config.ts';
import { PROGRAM } from '../built-program.ts';
import { runCli } from '../cli/run-cli.ts';
import { startMesos } from '../mesos-under-test.ts';
import { skipWithout } from '../needs.ts';
import { spawnInOwnSession } from '../own-session.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { until } from '../wait.ts';
import { type SchedulerProcess, watchScheduler } from './scheduler-process.ts';
import { agentNames, smallAgents } from './small-agents.ts';

/* Rules D1 and D2. Unlike elsewhere, these schedulers get no choice that the test does not name. */

const WAIT_MS_MAX = 120_000;
const SMALL =
  '--cluster-size=1 --cpus=0.1 --mem=256 --disk=1024 --artifact=checkout --listen=127.0.0.1 --port=0';
const MEMBERS = [`--user=${ownUserName()}`, '--allow-defective-etcd'];

async function openSite(context: TestContext) {
  skipWithout(context, 'etcd', 'setpriv');
  const directory = temporaryDirectory(context);
  const at = (name: string): string => join(directory, name);
  const mesos = await startMesos({ directory: at('mesos'), agents: smallAgents(agentNames(1)) });
  context.onTestFinished(() => mesos.close());

  const common = [`--master=${mesos.masterUrl}`, `--state-dir=${at('state')}`, ...SMALL.split(' ')];
  const start = (...args: readonly string[]): SchedulerProcess => {
    const command = [process.execPath, PROGRAM, 'scheduler', ...common, ...args];
    const scheduler = watchScheduler(spawnInOwnSession(command, process.env), directory);
    context.onTestFinished(async () => void (await scheduler.stop()));
    return scheduler;
  };
  const serve = async (...args: readonly string[]): Promise<PublishedView> => {
    const scheduler = start(...args);
    const view = await until('a healthy cluster with a backup', WAIT_MS_MAX, async () => {
      const seen = await scheduler.view();
      return seen.health.state === 'healthy' && seen.archive?.lastFull != null && seen;
    });
    await scheduler.stop();
    return view;
  };
  return { at, common, start, serve };
}

const openDefaultsIn = ({ warnings }: PublishedView): string =>
  warnings.flatMap(({ code, message }) => (code === 'open-by-default' ? [message] : [])).join('\n');

test('one refusal lists what a new cluster lacks, and leaves no record, archive or key', async (context) => {
  const { at, start } = await openSite(context);
  writeFileSync(at('etcd'), '#!/bin/sh\necho "etcd Version: 3.4.23"\n', { mode: 0o755 });
  const defective = `--etcd-binary=${at('etcd')}`;

  const bare = await start(defective).ended;
  expect(bare.code).toBe(2);
  for (const named of ['--archive=none', '--archive-key-file=none', '--allow-defective-etcd', '`init`'])
    expect(bare.stderr.replaceAll(/\s+/g, ' ')).toContain(named);

  const named = await start(defective, `--archive=${at('archive')}`, `--archive-key-file=${at('key')}`).ended;
  expect(named.code).toBe(2);
  expect(['state/record', 'archive', 'key'].filter((name) => existsSync(at(name)))).toEqual([]);
});

test('a new cluster gets TLS and the named key, keeps its TLS, and gets no second key', async (context) => {
  const { at, start, serve } = await openSite(context);
  const args = [...MEMBERS, `--archive=${at('archive')}`, `--archive-key-file=${at('key')}`];

  for (const view of [await serve(...args), await serve(...args)]) {
    expect(view.tls).toMatchObject({ wanted: 'required', servesPlain: false });
    expect(view.tls?.notices.map(({ code }) => code)).not.toContain('tls-option-off');
    expect(openDefaultsIn(view)).toBe('');
  }
  expect(statSync(at('key')).mode & 0o777).toBe(0o600);
  expect(readFileSync(at('scheduler.log'), 'utf8')).toContain(`Keep a copy of ${at('key')}`);

  // As if the mounts of both were missing.
  for (const name of ['key', 'archive']) rmSync(at(name), { recursive: true });
  expect((await start(...args).ended).code).toBe(2);
  expect(existsSync(at('key'))).toBe(false);
});

test('without options an open cluster goes on, is adopted, and is not called safe', async (context) => {
  const { at, serve } = await openSite(context);
  const archive = `--archive=${at('archive')}`;
  const typed = await serve(...MEMBERS, archive, '--tls=off', '--archive-key-file=none');
  expect(openDefaultsIn(typed)).toBe('');

  const restarted = await serve(archive);
  rmSync(at('state/record'));
  const adopted = await serve(archive);

  for (const view of [restarted, adopted]) {
    expect([view.cluster, view.tls?.wanted]).toEqual([typed.cluster, 'off']);
    expect(openDefaultsIn(view)).toContain('--tls=required');
    expect(openDefaultsIn(view)).toContain('--archive-key-file');
    expect(view.safety?.verdict).not.toBe('yes');
  }
});

test('check foresees that a first archive is refused without a key', async (context) => {
  const { at, common, start } = await openSite(context);
  const first = start(...MEMBERS, '--archive=none');
  await until('a healthy cluster', WAIT_MS_MAX, async () => (await first.view()).health.state === 'healthy');
  await first.stop();
  const args = [...MEMBERS, `--archive=${at('archive')}`];
  const check = async (...more: readonly string[]): Promise<string> =>
    (await runCli(['check', ...common, ...args, ...more])).stdout.replaceAll(/\n +/g, ' ');

  expect(await check()).toMatch(/^archive +failed: .*needs a file for its key.*--archive-key-file/m);
  expect((await start(...args).ended).code).toBe(2);

  expect(await check('--archive-key-file=none')).toMatch(/^archive +passed/m);
  expect(await check(`--archive-key-file=${at('key')}`)).toMatch(/^archive +passed/m);
});
