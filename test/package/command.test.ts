import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, type TestContext, test } from 'vitest';
import { parseAddresses } from '../../scripts/package/addresses.ts';
import { renderKubernetes } from '../../scripts/package/kubernetes-app.ts';
import { prepareKubernetes } from '../../scripts/package/kubernetes-options.ts';
import { nextSteps, publish } from '../../scripts/package/next-steps.ts';
import { parseOptionsFile } from '../../scripts/package/options-file.ts';
import { openDcos } from '../../scripts/package/run-dcos.ts';
import { openSite } from '../../scripts/package/site.ts';
import { quote } from '../../src/base/shell-quote.ts';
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
  ['{"a": "é"}', 'latin1', 'invalid UTF-8 byte'],
  ['{"node": {},}', 'utf8', 'comments or trailing commas'],
  ['{"node": {"count": 5}, "node": {}}', 'utf8', 'the key "node" twice'],
  ['{"api_token": hunter2}', 'utf8', /line 1 column 15 has an unexpected h$/],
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
    image: 'registry.example/etcd-mesos:0.9.0',
  });
  const manual = readFileSync(new URL('../../docs/image.md', import.meta.url), 'utf8');
  for (const text of [steps, manual]) {
    expect(text.replaceAll(/ *\\\n */g, ' ')).toContain(
      '--platform linux/amd64 --provenance=false --sbom=false ' +
        '--output type=image,name=registry.example/etcd-mesos:0.9.0,oci-mediatypes=false,push=true .',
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
  const env = { PATH: `${home}:/usr/bin:/bin` };
  const run = async (secrets = at('secrets')): Promise<string> => {
    const dcos = openDcos(env);
    const site = await openSite(
      { directory: at('etcd'), archive: '/mnt/archive', client: 'kubernetes' },
      dcos,
    );
    const options = await prepareKubernetes(secrets, site, dcos);
    const kubernetes = { programs: '', extras: [], secrets, options };
    return publish({ ...parseAddresses('https://files.example'), site, kubernetes }, dcos, env);
  };
  const read = (name: string): string => readFileSync(at(name), 'utf8').trim();
  return { at, run, read };
}

describe.skipIf(lacks('openssl'))('--publish --kubernetes', () => {
  test('makes the first secrets on open DC/OS, and says which files the agents need', async (context) => {
    const { at, run, read } = await attach(context, 'open');
    const printed = await run();
    expect(read('changes').split('\n')).toEqual([
      'package repo add --index=0 etcd-mesos https://files.example/repo.json',
      `config set etcd.config ${at('etcd')}`,
      `config set kubectl.kubeconfig ${at('secrets/admin.yaml')}`,
    ]);
    expect(printed).toMatch(/install -D -o nobody -m 400 -t \/etc\/etcd-mesos-kubernetes .*ca\.key/);
    expect(printed).toContain(
      'install -D -o root -m 400 -t /etc/etcd-mesos-kubernetes-node ca.crt bootstrap.pem\n',
    );
    expect(printed).not.toContain('admin.pem');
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
    expect(await run()).toContain('install -D -o kube -m 400 -t /keys etcd.token ');
    expect(renderKubernetes(JSON.parse(read('secrets/kubernetes.json'))).env).toMatchObject({
      ETCD_MESOS_FRAMEWORK_NAME: '/team/etcd',
      ETCD_MESOS_PROXY_TOKEN_FILE: 'secrets/etcd.token',
    });
    writeFileSync(at('secrets/etcd.token'), 'older');
    await expect(run()).rejects.toThrow('etcd does not know the token');
  });

  test('fills the secret store once, and makes no second secrets for it', async (context) => {
    const { at, run, read } = await attach(context, 'enterprise');
    await run();
    expect(await run()).not.toContain('install -D');
    expect(read('changes').match(/^(package|security)/gm)).toHaveLength(10);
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
