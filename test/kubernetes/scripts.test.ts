import { spawnSync } from 'node:child_process';
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { copyFileSync, existsSync, globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { skipUnless, skipWithout } from '../needs.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { makeSecrets, programOf } from './control-plane.ts';

const complete = (secrets: string) =>
  spawnSync(programOf('make-secrets.sh'), ['--complete', secrets], { encoding: 'utf8' });
const filesIn = (cwd: string): Record<string, string> =>
  Object.fromEntries(
    globSync('**/*.*', { cwd }).map((name) => [name, readFileSync(join(cwd, name), 'utf8')]),
  );

test('--complete gives an older cluster the files for nodes, without a key of the CA, and replaces none', (context) => {
  skipWithout(context, 'openssl', 'bash');
  const secrets = makeSecrets(temporaryDirectory(context), 'old secrets');
  rmSync(join(secrets, 'node'), { recursive: true });
  const { 'ca.crt': ca = '', 'ca.key': key } = filesIn(secrets);
  writeFileSync(join(secrets, 'ca.crt'), `${key}${ca}`);
  const before = filesIn(secrets);
  expect(complete(secrets).status).toBe(0);
  const { 'node/ca.crt': copy, 'node/bootstrap.pem': pem = '', ...others } = filesIn(secrets);
  expect([others, copy]).toEqual([before, ca]);
  const certificate = new X509Certificate(pem);
  expect(certificate.verify(new X509Certificate(ca).publicKey)).toBe(true);
  expect(certificate.checkPrivateKey(createPrivateKey(pem))).toBe(true);
});

test('only a new directory gets a key for Secrets', (context) => {
  skipWithout(context, 'openssl', 'bash');
  const secrets = makeSecrets(temporaryDirectory(context), 'secrets');
  const file = join(secrets, 'encryption.key');
  expect(Buffer.from(readFileSync(file, 'utf8'), 'base64')).toHaveLength(32);

  rmSync(file);
  expect([complete(secrets).status, existsSync(file)]).toEqual([0, false]);
});

test('--complete refuses a wrong or missing key of the CA, and leaves no broken certificate', (context) => {
  skipWithout(context, 'openssl', 'bash');
  const secrets = makeSecrets(temporaryDirectory(context), 'secrets');
  rmSync(join(secrets, 'node/bootstrap.pem'));
  copyFileSync(join(secrets, 'service-account.key'), join(secrets, 'ca.key'));
  const before = filesIn(secrets);
  expect(complete(secrets)).toMatchObject({
    status: 2,
    stderr: expect.stringContaining('belongs to ca.crt'),
  });
  expect(filesIn(secrets)).toEqual(before);
  rmSync(join(secrets, 'ca.key'));
  expect(complete(secrets)).toMatchObject({
    status: 2,
    stderr: expect.stringContaining('ca.key is missing'),
  });
});

test('the certificates pass a strict check, as Python 3.13 makes', (context) => {
  skipWithout(context, 'openssl', 'bash');
  const cwd = makeSecrets(temporaryDirectory(context), 'secrets');
  const files = globSync('**/*.pem', { cwd });
  const { stdout } = spawnSync('openssl', ['verify', '-x509_strict', '-CAfile', 'ca.crt', ...files], { cwd });
  expect(String(stdout).match(/: OK$/gm)).toHaveLength(5);
});

test('node.sh lists all that its host lacks, and changes nothing', (context) => {
  skipWithout(context, 'openssl', 'bash');
  skipUnless(context, process.getuid?.() === 0, 'a node runs as root');
  const cwd = temporaryDirectory(context);
  writeFileSync(join(cwd, 'containerd'), '#!/bin/sh\necho containerd containerd.io 1.4.12 7b11cfa', {
    mode: 0o755,
  });
  writeFileSync(join(cwd, 'unshare'), '#!/bin/sh\nexit 1', { mode: 0o755 });
  const env = {
    PATH: '/usr/bin:/bin',
    KUBE_API_SERVERS: 'api.example:6443',
    KUBE_SECRETS_DIR: join(makeSecrets(cwd, 'secrets'), 'node'),
    KUBE_NODE_DIR: join(cwd, 'node'),
  };
  const { status, stderr } = spawnSync(programOf('node.sh'), { cwd, env });
  expect([status, `${stderr}`]).toEqual([
    3,
    expect.stringMatching(/it has 1\.4\.12\nPID and cgroup namespaces/),
  ]);
  expect(existsSync(env.KUBE_NODE_DIR)).toBe(false);
});

// There are no secrets in any of these cases, so no node can start.
test.for([
  [{}, 'set KUBE_MESOS_MASTER or KUBE_API_SERVERS'],
  [{ KUBE_MESOS_MASTER: 'zk://master.example:2181/mesos' }, 'not a zk:// address'],
  [{ KUBE_API_SERVERS: 'https://api.example' }, 'takes HOST:PORT'],
  [{ KUBE_API_SERVERS: 'api.example:6443', KUBE_POD_NETWORK: 'flannel' }, 'must be routes or plugin'],
  [{ KUBE_API_SERVERS: 'api.example:6443', KUBE_HIDDEN_PATHS: '/a:b' }, 'takes absolute paths'],
] as const)('with %j, node.sh says: %s', ([variables, message], context) => {
  skipWithout(context, 'bash');
  const options = { cwd: temporaryDirectory(context), env: { PATH: '/usr/bin:/bin', ...variables } };
  const { status, stderr } = spawnSync(programOf('node.sh'), options);
  expect([status, `${stderr}`]).toEqual([2, expect.stringContaining(message)]);
});

test('a node without its keys, or with those of another service, says which command delivers them', (context) => {
  skipWithout(context, 'openssl', 'bash');
  const cwd = temporaryDirectory(context);
  const secrets = join(makeSecrets(cwd, 'secrets'), 'node');
  writeFileSync(join(secrets, 'service-name'), '/other\n');

  for (const [KUBE_SECRETS_DIR, message] of [
    [cwd, /ca.crt is missing.*etcd-mesos deliver/],
    [secrets, /belong to the service \/other, not to \/kubernetes.*etcd-mesos deliver/],
  ] as const) {
    const env = {
      PATH: '/usr/bin:/bin',
      KUBE_API_SERVERS: 'a.example:6443,b.example:6443',
      KUBE_SECRETS_DIR,
    };
    const { status, stderr } = spawnSync(programOf('node.sh'), { cwd, env });
    expect([status, `${stderr}`]).toEqual([4, expect.stringMatching(message)]);
  }
});

test.for([
  ['service-name', '/other\n', 'belong to the service /other, not to /kubernetes'],
  ['encryption.key', '', 'does not hold 32 bytes'],
] as const)('a control plane refuses a wrong %s', ([file, text, message], context) => {
  skipWithout(context, 'openssl', 'bash');
  const cwd = temporaryDirectory(context);
  writeFileSync(join(makeSecrets(cwd, 'secrets'), file), text);

  const env = { PATH: '/usr/bin:/bin', ETCD_MESOS_FRAMEWORK_NAME: 'etcd', MARATHON_APP_ID: '/kubernetes' };
  const { status, stderr } = spawnSync(programOf('control-plane.sh'), { cwd, env });
  expect([status, `${stderr}`]).toEqual([2, expect.stringContaining(message)]);
});

test.for([
  [{}, 1, /(unknown flag.*){3}/s],
  [{ PORT_TUNNEL: '49152' }, 2, /Konnectivity takes only ports from 1024 to 49151/],
] as const)(
  'with %j and a bad flag, the control plane’s task fails with %i',
  ([variables, code, message], context) => {
    skipWithout(context, 'openssl', 'bash');
    const cwd = temporaryDirectory(context);
    makeSecrets(cwd, 'secrets');
    const script = (name: string, text: string): void =>
      writeFileSync(join(cwd, name), `#!/bin/sh\n${text}`, { mode: 0o755 });
    for (const name of [
      'etcd-mesos',
      'kube-controller-manager',
      'kube-scheduler',
      'kubectl',
      'konnectivity-server',
    ])
      script(name, '[ "$2" = status ] || [ "$2" = claim ] || exec sleep 60');
    script('kube-apiserver', 'echo unknown flag >&2; exit 1');
    const env = { PATH: '/usr/bin:/bin', ETCD_MESOS_FRAMEWORK_NAME: 'etcd', ...variables };
    const { status, stderr } = spawnSync(programOf('control-plane.sh'), { cwd, env, timeout: 60_000 });
    expect([status, `${stderr}`]).toEqual([code, expect.stringMatching(message)]);
  },
);
