import { copyFileSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { expect, type TestContext, test } from 'vitest';
import type { ApiOptions } from '../../src/framework/api/api.ts';
import { openArchiveToRead } from '../../src/runtime/archive/archive-place.ts';
import { readOriginal } from '../../src/runtime/drills/copy-original.ts';
import { findSource } from '../../src/runtime/drills/copy-source.ts';
import { createSchedulerClient } from '../../src/runtime/http/scheduler-client.ts';
import { never } from '../backup/sample-log.ts';
import { serveBackups, TOKEN, WEAK_TOKEN } from '../framework/api/served-objects.ts';
import { sampleArchive, sampleView } from '../framework/sample-view.ts';
import { skipWithout } from '../needs.ts';
import { startAdminRouter } from './admin-router.ts';
import { runCli } from './run-cli.ts';
import { TwoLocations } from './two-locations.ts';

/** The scheduler has the backups of a configuration directory, in a place that is not mounted here. */
async function unmountedSite(context: TestContext) {
  const site = new TwoLocations(context, 'scheduler', {
    'archive-copy': undefined,
    'archive-copy-key-file': undefined,
  });
  const [place, keyFile] = [site.path('first'), site.path('config/first.key')];

  await site.write('first', 20);
  renameSync(place, site.path('server'));
  writeFileSync(site.path('config/admin.token'), TOKEN, { mode: 0o600 });

  const archive = await openArchiveToRead({ archive: site.path('server'), keyFile }, never);
  const view = sampleView({ archive: sampleArchive({ place, id: 'a1', archivedRevision: '20' }) });
  const url = await serveBackups(context, view, { archive });
  return { site, place, keyFile, archive, view, url, scheduler: `--scheduler=${url}` };
}

test('the history is the same through the scheduler, and one line names the way', async (context) => {
  const { site, place, keyFile, scheduler } = await unmountedSite(context);
  mkdirSync(place);

  for (const words of [['log'], ['get', '--prefix=', '--values'], ['diff', '12', '20']]) {
    const direct = await runCli([
      'backup',
      ...words,
      '--archive',
      site.path('server'),
      '--key-file',
      keyFile,
    ]);
    const { code, stdout, stderr } = await site.run('backup', ...words, scheduler);

    expect([code, stdout]).toEqual([0, direct.stdout]);
    expect(stderr).toBe(
      `Note: the first backup location, ${place}, is used through the scheduler (on this machine, ${place} holds no archive)\n${direct.stderr}`,
    );
  }
});

test('a location that can be read needs no scheduler', async (context) => {
  const { site, place } = await unmountedSite(context);
  renameSync(site.path('server'), place);

  const { code, stderr } = await site.run('backup', 'list', '--scheduler=http://127.0.0.1:1');
  expect([code, stderr]).toEqual([0, '']);
});

test('dcos etcd needs only a token', async (context) => {
  skipWithout(context, 'openssl');
  const { url } = await unmountedSite(context);
  const router = await startAdminRouter('etcd', () => url);
  context.onTestFinished(router.close);

  const environment = { ...router.environment, ETCD_MESOS_API_TOKEN: TOKEN };
  const { code, stdout } = await runCli(['--as-dcos-subcommand', 'backup', 'list', '--json'], environment);

  expect(code).toBe(0);
  expect(JSON.parse(stdout)).toMatchObject({ source: { location: 'first', through: 'scheduler' } });
});

test('the scheduler reads a bucket without credentials here, but not its namesake on another server', async (context) => {
  const { site, archive, url: s3Endpoint } = await unmountedSite(context);
  const place = 's3://bucket/etcd';

  const settings = { ...(await readOriginal(null)), archive: { archive: place, s3Endpoint } };
  const drills = (() => ({ settings })) as unknown as NonNullable<ApiOptions['drills']>;
  const view = sampleView({ archive: sampleArchive({ place }) });
  const url = await serveBackups(context, view, { archive }, { drills });

  const environment = {
    HOME: site.path('home'),
    AWS_EC2_METADATA_DISABLED: 'true',
    ETCD_MESOS_API_TOKEN: TOKEN,
  };
  const listAt = (server: string) =>
    runCli(
      ['backup', 'list', `--scheduler=${url}`, `--archive=${place}`, `--s3-endpoint=${server}`],
      environment,
    );

  expect(await listAt(s3Endpoint)).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('is used through'),
  });
  expect(await listAt(url)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('it has other backups'),
  });
});

test('a restore to a file goes through the scheduler, but a verification does not', async (context) => {
  const { site, url } = await unmountedSite(context);
  const run = (...words: readonly string[]) =>
    runCli(words, { ETCD_MESOS_CONFIG: site.path('config'), ETCD_MESOS_SCHEDULER: url });

  const restored = await run('restore', '--snapshot-file', site.path('out.db'), '--json');
  expect(JSON.parse(restored.stdout)).toMatchObject({ source: { through: 'scheduler' } });
  expect((await run('backup', 'verify')).code).toBe(1);
});

test('the scheduler does not stand in for another location, or for another cluster', async (context) => {
  const { site, url, scheduler } = await unmountedSite(context);

  const other = await site.run('backup', 'log', scheduler, '--archive', site.path('other'));
  expect(other).toMatchObject({ code: 1, stdout: '', stderr: expect.stringContaining('omit --archive') });

  const stray = await runCli(['backup', 'log', '--config', site.path('config')], {
    ETCD_MESOS_SCHEDULER: url,
  });
  expect(stray).toMatchObject({
    code: 1,
    stdout: '',
    stderr: expect.stringContaining('may be another cluster'),
  });
});

test('the scheduler stands in for a missing key, but does not hide a wrong one', async (context) => {
  const { site, place, keyFile, scheduler } = await unmountedSite(context);
  await site.write('first', 20);

  rmSync(keyFile);
  expect((await site.run('backup', 'list', scheduler)).stderr).toContain(`${place}, is used through`);

  copyFileSync(site.path('config/second.key'), keyFile);
  expect(await site.run('backup', 'list', scheduler)).toMatchObject({ code: 1, stdout: '' });
});

test('if both ways fail, both reasons are given', async (context) => {
  const { site, place, scheduler } = await unmountedSite(context);
  writeFileSync(site.path('config/admin.token'), WEAK_TOKEN);

  const { code, stderr } = await site.run('backup', 'log', scheduler);
  expect(code).toBe(1);
  expect(stderr).toContain('needs the role destroy');
  expect(stderr).toContain(`${place} does not exist`);
});

test('a drill copies the data through the scheduler', async (context) => {
  const { site, place, view, url } = await unmountedSite(context);
  const api = createSchedulerClient(url, { token: TOKEN });
  const original = { ...(await readOriginal(null)), archive: { archive: place }, view, api };

  const source = await findSource({}, original, never);
  expect(source).toMatchObject({ hasOwnData: true, way: expect.stringContaining('through the scheduler') });

  mkdirSync(site.path('drill'));
  expect(await source?.copyTo(site.path('drill'), () => undefined)).toContain(site.path('drill'));
});
