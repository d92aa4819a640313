import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { openSite as openPackageSite } from '../../scripts/package/site.ts';
import { EXAMPLE_DOWNLOADS, repositoryFile } from '../../scripts/package/universe-files.ts';
import { until } from '../wait.ts';
import { onDcos } from './app-platforms.ts';
import { failed, openSite, type Site, succeeded, WAIT_MS_MAX } from './site.ts';

const EARLIER = '0.1.0-3.6.17';

/** Publishes the packages that are built for a directory, as this release or under another version. */
async function publish({ home }: Site, name: string, version?: string): Promise<void> {
  const request = { directory: join(home, name), archive: undefined, client: 'other' } as const;
  const { options } = await openPackageSite(request, null);
  const [etcd] = JSON.parse(repositoryFile(EXAMPLE_DOWNLOADS, { etcd: options })).packages;
  const packages = [{ ...etcd, version: version ?? etcd.version }];
  writeFileSync(join(home, 'repo.json'), JSON.stringify({ packages }));
}

async function installBare(site: Site): Promise<void> {
  await site.run('dcos package install etcd --yes');
  await until('a healthy cluster', WAIT_MS_MAX, async () => (await site.view()).health.state === 'healthy');
}

test('start and dcos etcd take a bare install as their own, and an option can be removed', async (context) => {
  const site = await openSite(context, onDcos);
  const { init, run, start, copyAsPrinted, edit, platform } = site;
  succeeded(await copyAsPrinted(await init('etcd', '--archive-keep 52w')));
  await publish(site, 'etcd');
  await installBare(site);

  await until('a test restore', WAIT_MS_MAX, async () => (await site.view()).archive?.lastVerification);
  expect(succeeded(await start())).toContain('No restart');

  failed(await site.attempt('dcos etcd backup now'));
  await run('dcos config set etcd.config "$PWD/etcd" && dcos etcd backup now');

  edit({ 'archive-keep': undefined });
  succeeded(await start());
  expect(JSON.parse(await platform.installation()).env).toMatchObject({ ETCD_MESOS_ARCHIVE_KEEP: '' });
  expect(succeeded(await start())).toContain('No restart');
});

test('start upgrades a service to a package that was built for another directory', async (context) => {
  const site = await openSite(context, onDcos);
  const { home, init, start, copyAsPrinted, edit, view, platform } = site;
  succeeded(await copyAsPrinted(await init()));
  await publish(site, 'etcd', EARLIER);
  await installBare(site);
  const [before, app] = [await view(), await platform.installation()];

  expect(failed(await start())).toContain('needs this release’s package');

  await init('other', `--archive-copy ${home}/elsewhere --archive-keep 1d`);
  await publish(site, 'other');
  edit({ 'archive-copy': `${home}/not-mounted` });
  expect(failed(await start())).toContain('It runs with them again');
  expect(JSON.parse(await platform.installation())).toEqual(JSON.parse(app));

  edit({ 'archive-copy': undefined });
  expect(succeeded(await start())).toContain(`the package: ${EARLIER} →`);
  expect(JSON.parse(await platform.installation()).env).toEqual(JSON.parse(app).env);
  expect((await view()).cluster).toBe(before.cluster);
  expect(succeeded(await start())).toContain('No restart');
});
