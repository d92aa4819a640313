import { globSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { render } from '../../scripts/package/kubernetes-app.ts';
import { kubernetesOptionsOf } from '../../scripts/package/kubernetes-options.ts';
import { rendererOf } from '../../scripts/package/render.ts';
import { openSite, type Site } from '../../scripts/package/site.ts';
import { EXAMPLE_DOWNLOADS, repositoryFile, universePackages } from '../../scripts/package/universe-files.ts';
import { readOwnRelease, undoingSiteDefaults } from '../../src/install/start/dcos-package.ts';
import { type JsonObject, merge } from '../../src/runtime/dcos/package-template.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { renderApp } from './cosmos.ts';
import { newSite } from './new-site.ts';

const optionsOf = (site: Site) => ({
  etcd: site.options,
  ...kubernetesOptionsOf({ name: 'kubernetes', secrets: join(site.setup.directory, 'kubernetes') }, site),
});

function filesOf(site: Site, name: string): Readonly<Record<string, string>> {
  return universePackages(EXAMPLE_DOWNLOADS, optionsOf(site)).find((one) => one.name === name)?.files ?? {};
}

/** Returns the app of `dcos package install etcd`, and what `start` adds to a directory's options. */
async function publishedFor(site: Site) {
  const files = filesOf(site, 'etcd');
  const [schema, resource] = ['config.json', 'resource.json'].map((name) => JSON.parse(files[name] ?? ''));
  const own = await readOwnRelease();
  const renderEtcd = rendererOf(schema, files['marathon.json.mustache'] ?? '');
  return {
    install: (options: JsonObject): unknown => renderEtcd(options, resource),
    undoing: undoingSiteDefaults({ ...own, schema }, own),
  };
}

test('without options, the packages give the apps of the directory', async (context) => {
  const site = await newSite(context, { frameworkName: '/team/etcd' });

  const { install } = await publishedFor(site);
  expect(install({})).toEqual(renderApp(site.options));
  expect(install({})).toMatchObject({
    id: '/team/etcd',
    labels: { DCOS_SERVICE_SCHEME: 'https', ETCD_MESOS_ORDER_KEY: expect.any(String) },
    env: { ETCD_MESOS_ARCHIVE: '/mnt/archive', ETCD_MESOS_ARCHIVE_KEY_FILE: 'secrets/archive.key' },
  });

  const controlPlane = render(filesOf(site, 'kubernetes'), {});
  expect(controlPlane.env).toMatchObject({
    ETCD_MESOS_FRAMEWORK_NAME: '/team/etcd',
    ETCD_MESOS_PROXY_TOKEN_FILE: 'secrets/etcd.token',
  });
  expect([controlPlane.secrets, render(filesOf(site, 'kubernetes-node'), {}).secrets]).toEqual([{}, {}]);
});

test('with the options of start, no default of the site reaches a service', async (context) => {
  const ofEveryType = { walDiskMb: 4096, walDiskType: 'mount', archiveKeepMs: 86_400_000, size: 5 } as const;
  const { install, undoing } = await publishedFor(await newSite(context, ofEveryType));
  const other = await newSite(context, { frameworkName: 'other', archive: 's3://bucket/other' });

  for (const options of [{}, other.options])
    expect(install(merge(undoing, options))).toEqual(renderApp(options));
});

test.for([{ service: { name: 'other' } }, { etcd: { 'framework-name': 'other' } }])(
  'Cosmos refuses the site’s keys to %j',
  async (options, context) => {
    const { install } = await publishedFor(await newSite(context));
    expect(() => install(options)).toThrow('has the keys and backups of the service etcd');
    expect(install({ service: { name: '/etcd' } })).toMatchObject({ id: '/etcd' });
  },
);

test('the repository has no secret, and an install cannot go without one that it withholds', async (context) => {
  const { directory } = (await newSite(context, { archive: 's3://bucket/etcd' })).setup;
  const file = join(directory, 'dcos.json');
  const archive = {
    s3_access_key_id: 'hunter1',
    s3_secret_access_key: 'hunter2',
    s3_proxy: 'http://me:hunter3@proxy.example',
  };
  writeFileSync(file, JSON.stringify(merge(JSON.parse(readFileSync(file, 'utf8')), { archive })));
  const site = await openSite({ directory, archive: undefined, client: 'other' }, null);

  const repository = repositoryFile(EXAMPLE_DOWNLOADS, optionsOf(site));
  const secrets = globSync(join(directory, '**'))
    .filter((name) => statSync(name).isFile() && !/\.(json|service)$/.test(name))
    .flatMap((name) => readFileSync(name, 'utf8').match(/[\w+/]{32,}/g) ?? []);
  expect(secrets.length).toBeGreaterThan(4);
  expect(['hunter', ...secrets].filter((secret) => repository.includes(secret))).toEqual([]);

  const { install, undoing } = await publishedFor(site);
  expect(() => install({})).toThrow();
  for (const options of [{}, site.options])
    expect(install(merge(undoing, options))).toEqual(renderApp(options));
});

test('a directory is created only with a location on the agents, and keeps it', async (context) => {
  const directory = join(temporaryDirectory(context), 'etcd');
  const open = (archive?: string): Promise<Site> => openSite({ directory, archive, client: 'other' }, null);
  await expect(open()).rejects.toThrow('add --archive');
  await expect(open('backups')).rejects.toThrow('absolute path');

  const { options } = await open('/mnt/archive');
  expect((await open()).options).toEqual(options);
  await expect(open('/mnt/other')).rejects.toThrow('has another backup location');
});
