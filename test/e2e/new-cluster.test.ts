import { existsSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import { runCli } from '../cli/run-cli.ts';
import { until } from '../wait.ts';
import { MEMBERS, openSite, WAIT_MS_MAX } from './site.ts';

/* Rules D1 and D2. */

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
