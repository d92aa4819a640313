import { spawnSync } from 'node:child_process';
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { copyFileSync, globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { skipWithout } from '../needs.ts';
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

// There are no secrets in any of these cases, so no node can start.
test.for([
  [{}, 'set KUBE_MESOS_MASTER or KUBE_API_SERVERS'],
  [{ KUBE_MESOS_MASTER: 'zk://master.example:2181/mesos' }, 'not a zk:// address'],
  [{ KUBE_API_SERVERS: 'https://api.example' }, 'takes HOST:PORT'],
  [{ KUBE_API_SERVERS: 'api.example:6443', KUBE_POD_NETWORK: 'flannel' }, 'must be routes or plugin'],
  [{ KUBE_API_SERVERS: 'a.example:6443,b.example:6443' }, 'secrets/ca.crt is missing'],
] as const)('with %j, node.sh says: %s', ([variables, message], context) => {
  skipWithout(context, 'bash');
  const options = { cwd: temporaryDirectory(context), env: { PATH: '/usr/bin:/bin', ...variables } };
  const { status, stderr } = spawnSync(programOf('node.sh'), options);
  expect([status, `${stderr}`]).toEqual([2, expect.stringContaining(message)]);
});
