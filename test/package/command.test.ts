import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { describe, expect, type TestContext, test, vi } from 'vitest';
import { parseAddresses } from '../../scripts/package/addresses.ts';
import { render, renderKubernetes } from '../../scripts/package/kubernetes-app.ts';
import { chooseKubernetes } from '../../scripts/package/kubernetes-choice.ts';
import { prepareKubernetes } from '../../scripts/package/kubernetes-options.ts';
import { nextSteps, publish } from '../../scripts/package/next-steps.ts';
import { parseOptionsFile } from '../../scripts/package/options-file.ts';
import { openDcos } from '../../scripts/package/run-dcos.ts';
import { openSite } from '../../scripts/package/site.ts';
import { EXAMPLE_DOWNLOADS, universePackages } from '../../scripts/package/universe-files.ts';
import { quote } from '../../src/base/shell-quote.ts';
import { deliverKeys } from '../../src/install/keys/deliver.ts';
import { readKeySets } from '../../src/install/keys/key-sets.ts';
import type { JsonObject } from '../../src/runtime/dcos/package-template.ts';
import { startAdminRouter } from '../cli/admin-router.ts';
import { lacks } from '../needs.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { writeScript } from '../runtime/artifact/fake-parts.ts';
import { writeDcos } from './dcos-stand-in.ts';
import { newSite } from './new-site.ts';

test('--check reads a file with Windows line endings', () => {
  expect(parseOptionsFile(Buffer.from('{\r\n"a": "é"\r\n}\r\n'), 'a.json')).toEqual({ a: 'é' });
});

test.for([
  ['\uFEFF{}', 'utf8', 'Save it as UTF-8 without a byte order mark'],
  ['\uFEFF{}', 'utf16le', 'Save it as UTF-8 without a byte order mark'],
  ['{"a": "é"}', 'latin1', 'is not text in UTF-8'],
  ['{"node": {},}', 'utf8', 'comments or trailing commas'],
  ['{"node": {"count": 5}, "node": {}}', 'utf8', 'the key "node" twice'],
  ['{"api_token": hunter2}', 'utf8', /at line 1 column 15$/],
] as const)('--check rejects %j in %s', ([text, encoding, message]) => {
  expect(() => parseOptionsFile(Buffer.from(text, encoding), 'a.json')).toThrow(message);
});

test.for([
  ['https://files.example/etcd?signature=hunter2', '"https://files.example/etcd?…"'],
  ['https://me:hunter/2@files.example', '"https://…@files.example"'],
  ['me:hunter2@files.example', '"…@files.example"'],
  ['https://files.example/repo.json', 'without repo.json'],
] as const)('--assets %s is rejected with %s', ([assets, message]) => {
  expect(() => parseAddresses(assets)).toThrow(message);
});

test('the next steps upload the whole directory, and do not build an image that has a digest', async (context) => {
  const image = `registry.example/a@sha256:${'a'.repeat(64)}`;
  const steps = nextSteps('/my files', { url: 'https://files.example', image, site: await newSite(context) });
  expect(steps).toContain("aws s3 cp --recursive '/my files' ");
  expect(steps).toContain("aws s3 cp '/my files/repo.json' ");
  expect(steps).not.toContain('docker ');
});

test('the next steps and the manual push one manifest in Docker’s format, as Mesos needs', async (context) => {
  const steps = nextSteps('/files', {
    site: await newSite(context),
    url: 'https://files.example',
    image: 'registry.example/etcd-mesos:0.10.0',
  });
  const manual = readFileSync(new URL('../../docs/image.md', import.meta.url), 'utf8');
  for (const text of [steps, manual]) {
    expect(text.replaceAll(/ *\\\n */g, ' ')).toContain(
      '--platform linux/amd64 --provenance=false --sbom=false ' +
        '--output type=image,name=registry.example/etcd-mesos:0.10.0,oci-mediatypes=false,push=true .',
    );
  }
});

/** A cluster, and a home directory whose name a shell would change. */
async function attach(context: TestContext, variant: 'open' | 'enterprise', hasPlugin = variant !== 'open') {
  const home = join(temporaryDirectory(context), "it's $HOME");
  const at = (name: string): string => join(home, name);
  await writeDcos(home, {
    variant,
    apps: `cat ${quote(at('apps'))}`,
    ...(hasPlugin && { store: at('store') }),
  });
  await writeScript(at('docker'), '[ "$1" = buildx ]');
  writeFileSync(at('apps'), '[]');
  // It runs nothing, and notes which files each agent would get.
  await writeScript(at('ssh'), `[ "$1" != dead ] && echo "$1" $(tar -tf -) >>${quote(at('delivered'))}`);
  const env = { PATH: `${home}:/usr/bin:/bin` };
  vi.stubEnv('PATH', env.PATH).stubEnv('AGENTS', 'a').stubEnv('DCOS_URL', undefined);
  context.onTestFinished(() => void vi.unstubAllEnvs());
  const run = async (secrets = at('secrets'), name?: string): Promise<string> => {
    const choice = await chooseKubernetes(at('etcd'), { name, secrets });
    const dcos = openDcos(env);
    const user = variant === 'open' ? undefined : 'keeper';
    const site = await openSite(
      { directory: at('etcd'), archive: '/mnt/archive', user, client: 'kubernetes' },
      dcos,
    );
    const options = await prepareKubernetes(choice, site, dcos);
    const kubernetes = { programs: '', extras: [], secrets, options };
    return await publish({ ...parseAddresses('https://files.example'), site, kubernetes }, dcos, env);
  };
  const read = (name: string): string => readFileSync(at(name), 'utf8').trim();
  return { at, run, read };
}

/** Lets DC/OS show large and empty agents. */
async function listAgents(context: TestContext, ...hosts: readonly string[]): Promise<void> {
  const resources = [
    { name: 'cpus', type: 'SCALAR', scalar: { value: 16 } },
    { name: 'mem', type: 'SCALAR', scalar: { value: 65_536 } },
    { name: 'ports', type: 'RANGES', ranges: { range: [{ begin: 1025, end: 32_000 }] } },
  ];
  const usage = { unreserved_resources_full: resources, used_resources_full: [] };
  const slaves = hosts.map((hostname) => ({ hostname, ...usage }));

  const master = createServer((_request, response) => response.end(JSON.stringify({ slaves })));
  await once(master.listen(0, '127.0.0.1'), 'listening');
  context.onTestFinished(() => void master.close());

  const masterUrl = `http://127.0.0.1:${(master.address() as AddressInfo).port}`;
  const router = await startAdminRouter('etcd', () => 404, undefined, undefined, masterUrl);
  context.onTestFinished(router.close);

  vi.stubEnv('AGENTS', hosts.join(' '));
  for (const [name, value] of Object.entries(router.environment)) vi.stubEnv(name, value);
}

describe.skipIf(lacks('openssl'))('--publish --kubernetes', () => {
  test('makes the first secrets on open DC/OS, and delivers each package’s keys', async (context) => {
    const { at, run, read } = await attach(context, 'open');
    const printed = await run();
    expect(read('changes').split('\n')).toEqual([
      'package repo add --index=0 etcd-mesos https://files.example/repo.json',
      `config set etcd.config ${at('etcd')}`,
      `config set kubectl.kubeconfig ${at('secrets/admin.yaml')}`,
      'config set kubectl.service_name kubernetes',
    ]);
    expect(printed).toContain(`add later, run: etcd-mesos deliver --config ${quote(at('etcd'))} AGENT`);
    expect(read('delivered').split('\n')).toEqual([
      expect.stringMatching(/^a .*order-key\.pem/),
      expect.stringMatching(/^a (?=.*etcd\.token)(?=.*ca\.key)(?=.*encryption\.key)/),
      'a ca.crt bootstrap.pem',
    ]);
    expect(read('delivered')).not.toContain('admin');
    expect(await readKeySets(at('etcd'))).toMatchObject([
      { service: '/kubernetes', user: 'etcd-mesos-kubernetes', onAgents: '/etc/etcd-mesos-kubernetes' },
      { service: '/kubernetes', user: 'root', onAgents: '/etc/etcd-mesos-kubernetes-node' },
    ]);
    expect(renderKubernetes(JSON.parse(read('secrets/kubernetes.json'))).secrets).toEqual({});
    writeFileSync(at('etcd/dcos.json'), '{}');
    await expect(run()).rejects.toThrow('the cluster has no secret store');
  });

  test('sets Kubernetes up for the etcd of --config, and keeps what the user has changed', async (context) => {
    const { at, run, read } = await attach(context, 'open');
    await newSite(context, { frameworkName: '/team/etcd' }, at('etcd'));
    await run();
    expect(read('secrets/etcd.token')).toBe(read('etcd/proxy/proxy.token'));
    writeFileSync(
      at('secrets/kubernetes.json'),
      '{"kubernetes": {"user": "kube", "secrets-directory": "/keys"}}',
    );
    await run();
    expect((await readKeySets(at('etcd')))[0]).toMatchObject({ user: 'kube', onAgents: '/keys' });
    expect(renderKubernetes(JSON.parse(read('secrets/kubernetes.json'))).env).toMatchObject({
      ETCD_MESOS_FRAMEWORK_NAME: '/team/etcd',
      ETCD_MESOS_PROXY_TOKEN_FILE: 'secrets/etcd.token',
    });
    writeFileSync(at('secrets/etcd.token'), 'older');
    await expect(run()).rejects.toThrow('etcd does not know the token');
  });

  test('gives the control plane’s keys to some private agents, and names an agent that fails', async (context) => {
    const { run, read } = await attach(context, 'open');
    const slaves = [
      { hostname: '10.0.0.0', attributes: { public_ip: 'true' } },
      ...['10.0.0.3', '10.0.0.1', '10.0.0.2', 'dead'].map((hostname) => ({ hostname })),
    ];
    const router = createServer(({ url }, response) =>
      response.writeHead(url === '/mesos/master/slaves' ? 200 : 404).end(JSON.stringify({ slaves })),
    );
    await once(router.listen(0, '127.0.0.1'), 'listening');
    context.onTestFinished(() => void router.close().closeAllConnections());
    vi.stubEnv('AGENTS', '').stubEnv(
      'DCOS_URL',
      `http://127.0.0.1:${(router.address() as AddressInfo).port}`,
    );

    await expect(run()).rejects.toThrow('the keys were not delivered to dead');

    const holdersOf = (file: string) => read('delivered').match(new RegExp(`^\\S+(?=.* ${file})`, 'gm'));
    expect(holdersOf('ca.key')).toEqual(['10.0.0.1', '10.0.0.2']);
    expect(holdersOf('bootstrap.pem')).toEqual(['10.0.0.1', '10.0.0.2', '10.0.0.3']);
    expect(renderKubernetes(JSON.parse(read('secrets/kubernetes.json'))).constraints).toContainEqual([
      'hostname',
      'LIKE',
      '10[.]0[.]0[.]1|10[.]0[.]0[.]2',
    ]);
  });

  test('limits the package to the four agents with the scheduler’s keys, and hides its backups from pods', async (context) => {
    const { at, run, read } = await attach(context, 'open');
    vi.stubEnv('AGENTS', 'a b c d e');

    const { options } = await openSite(
      { directory: at('etcd'), archive: '/mnt/archive', client: 'kubernetes' },
      null,
    );
    expect(options).toMatchObject({ scheduler: { hostname_pattern: 'a|b|c|d' } });

    writeFileSync(
      at('etcd/options.json'),
      read('etcd/options.json').replace('"/mnt/archive"', '"/mnt/archive", "archive-copy": "/far/a:b/c"'),
    );
    await run();
    expect(read('delivered').match(/^\S+(?=.* order-key.pem)/gm)).toEqual(['a', 'b', 'c', 'd']);
    for (const name of ['kubernetes', 'kubernetes-node'])
      expect(JSON.parse(read(`secrets/${name}.json`)).node['hidden-paths']).toBe('/mnt/archive:/far');
  });

  test('a new agent needs no place in a pattern, but a site without any has failed', async (context) => {
    const { at, run, read } = await attach(context, 'open');
    await run();
    writeFileSync(at('secrets/kubernetes.json'), '{"kubernetes": {"hostname-pattern": "gone"}}');

    await expect(run()).rejects.toThrow(
      '/kubernetes may run only on agents named gone, so none has got its keys',
    );

    await deliverKeys(at('etcd'), { agents: ['new'] });
    expect(read('delivered')).toContain('new ca.crt bootstrap.pem');
  });

  test('a second Kubernetes gets its own keys, user, folders and prefix, and the first keeps its own', async (context) => {
    const { at, run, read } = await attach(context, 'open');
    await run();
    writeFileSync(at('apps'), '[{"id": "/kubernetes"}]');

    await run(at('blue'), 'blue');
    await run();

    expect(await readKeySets(at('etcd'))).toMatchObject([
      { app: '/kubernetes', from: at('secrets') },
      { app: '/kubernetes-node' },
      { app: '/blue', from: at('blue'), user: 'etcd-mesos-blue', onAgents: '/etc/etcd-mesos-blue' },
      { app: '/blue-node', service: '/blue', onAgents: '/etc/etcd-mesos-blue-node' },
    ]);
    expect(renderKubernetes(JSON.parse(read('blue/kubernetes.json'))).env).toMatchObject({
      KUBE_ETCD_PREFIX: '/blue',
    });
    expect(await chooseKubernetes(at('etcd'))).toEqual({ name: 'kubernetes', secrets: at('secrets') });
    await expect(run(at('blue'))).rejects.toThrow('has the keys of /blue');
  });

  test('a new Kubernetes gets two control planes, each further one other ports, and an older one stays as it is', async (context) => {
    const { at, run, read } = await attach(context, 'open');
    const appIn = (folder: string) => renderKubernetes(JSON.parse(read(`${folder}/kubernetes.json`)));
    await listAgents(context, 'a', 'b');

    expect(await run()).not.toContain('one control plane');
    await run(at('blue'), 'blue');
    expect(appIn('secrets')).toMatchObject({
      instances: 2,
      requirePorts: true,
      upgradeStrategy: { minimumHealthCapacity: 1 },
    });
    expect([appIn('secrets'), appIn('blue')].map((app) => app.portDefinitions[0]?.port)).toEqual([
      31_440, 31_450,
    ]);

    writeFileSync(at('secrets/kubernetes.json'), '{}');
    expect(await run()).toContain('one control plane, so a dead agent means over five minutes');
    expect(appIn('secrets').instances).toBe(1);
  });

  test('a Kubernetes gets one control plane if nothing says how much room the agents have', async (context) => {
    const { run } = await attach(context, 'open');
    vi.stubEnv('AGENTS', 'a b');

    expect(await run()).toContain('one control plane');
  });

  test('on one agent, a Kubernetes gets one control plane, whatever the first has, and the install says so', async (context) => {
    const { at, run, read } = await attach(context, 'open');
    await listAgents(context, 'a', 'b');
    await run();

    vi.stubEnv('AGENTS', 'a');
    expect(await run(at('blue'), 'blue')).toContain('one control plane');

    const [first, blue] = ['secrets', 'blue'].map((folder) => JSON.parse(read(`${folder}/kubernetes.json`)));
    const filesFor = (kubernetes: JsonObject) =>
      universePackages(EXAMPLE_DOWNLOADS, { kubernetes })[1]?.files ?? {};
    const app = render(filesFor(first), blue);
    expect(app).toMatchObject({ instances: 1, upgradeStrategy: { minimumHealthCapacity: 0 } });
    expect(app).not.toHaveProperty('requirePorts');
    expect(filesFor(blue)['package.json']).toContain('one control plane');
    expect(filesFor(first)['package.json']).not.toContain('one control plane');
  });

  test('reads the list of a cluster with many services', async (context) => {
    const { at, run } = await attach(context, 'open');
    const labels = { DCOS_PACKAGE_DEFINITION: 'a'.repeat(32_768) };
    writeFileSync(
      at('apps'),
      JSON.stringify(Array.from({ length: 50 }, (_, n) => ({ id: `/app-${n}`, labels }))),
    );

    expect(await run()).toContain('dcos package install etcd');
  });

  test('fills the secret store once, and makes no second secrets for it', async (context) => {
    const { at, run, read } = await attach(context, 'enterprise');
    await run();
    const stored = read('changes').match(/^(package|security).*/gm);
    await run();
    expect(read('changes').match(/^(package|security).*/gm)).toEqual(stored);
    expect(existsSync(at('delivered'))).toBe(false);
    expect((await readKeySets(at('etcd')))[0]).toMatchObject({ service: '/kubernetes', user: 'keeper' });
    expect(read('store/etcd/order-key-pem')).toBe(read('etcd/order-key.pem'));
    expect(read('store/kubernetes-first-node/ca-crt')).toBe(read('secrets/node/ca.crt'));
    expect(read('store/kubernetes-next-node/ca-crt')).toBe(read('secrets/node/ca.crt'));
    expect(read('store/kubernetes-node/bootstrap-pem')).toBe(read('secrets/node/bootstrap.pem'));
    await expect(run(at('second'))).rejects.toThrow('already has secrets');
  });

  test.for([
    ['[{"id": "/etcd"}]', 'init --adopt etcd'],
    ['Error', 'does not print a list of apps'],
  ] as const)(
    'without a directory, it changes nothing if Marathon lists %s',
    async ([apps, message], context) => {
      const { at, run, read } = await attach(context, 'open');
      writeFileSync(at('apps'), apps);
      await expect(run()).rejects.toThrow(message);
      expect([existsSync(at('etcd')), read('changes')]).toEqual([false, '']);
    },
  );

  test.for([
    ['{"id": "/etcd", "labels": {"ETCD_MESOS_ORDER_KEY": "0123"}}', 'another order key'],
    ['{"id": "/kubernetes"}', 'already has secrets'],
  ] as const)('makes no secrets beside the app %s', async ([app, message], context) => {
    const { at, run } = await attach(context, 'open');
    await newSite(context, {}, at('etcd'));
    writeFileSync(at('apps'), `[${app}]`);
    await expect(run()).rejects.toThrow(message);
    expect(existsSync(at('secrets'))).toBe(false);
  });

  test('makes no secrets while it cannot look into the store', async (context) => {
    const { at, run } = await attach(context, 'enterprise', false);
    await expect(run()).rejects.toThrow('dcos package install dcos-enterprise-cli');
    writeFileSync(at('logged-out'), '');
    await expect(run()).rejects.toThrow('authentication failed');
    expect(existsSync(at('secrets'))).toBe(false);
  });
});
