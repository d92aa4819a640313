import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdir, mkdtemp, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { expect, type TestContext, test } from 'vitest';
import { KUBECTL_ZIP, KUBERNETES_PROGRAMS } from '../../../scripts/package/kubernetes-files.ts';
import { CLI_ZIP } from '../../../scripts/package/universe-files.ts';
import { VERSION } from '../../../src/base/build.ts';
import { temporaryDirectory } from '../../proxy/proxy-process.ts';

const run = promisify(execFile);
const SCRIPT = path.resolve(import.meta.dirname, '../../../scripts/package.ts');
const ASSETS = 'https://files.example/dcos/';
const SITE = ['--config', 'etcd', '--archive', '/mnt/archive'];

test('the build is reproducible and contains every download of resource.json', async (context) => {
  const directory = await mkdtemp(path.join(tmpdir(), 'etcd-mesos-universe-'));
  context.onTestFinished(async () => await rm(directory, { recursive: true }));
  for (const output of ['first', 'second']) {
    const args = [SCRIPT, '--assets', ASSETS, '--output', output, ...SITE];
    const { stdout } = await run(process.execPath, args, { env: { INIT_CWD: directory } });
    expect(stdout).toContain(`dcos package repo add --index=0 etcd-mesos ${ASSETS}repo.json`);
  }
  await run('diff', ['--recursive', 'first', 'second'], { cwd: directory });

  const read = async (name: string): Promise<Buffer> => await readFile(path.join(directory, 'first', name));
  const resource = String(await read('repo/packages/E/etcd/3/resource.json'));
  const urls = resource.match(/https?:[^"]+/g) ?? [];
  expect(urls).toHaveLength(4);
  for (const url of urls) expect((await read(url.replace(ASSETS, ''))).length).toBeGreaterThan(0);
  expect(resource).toContain(
    createHash('sha256')
      .update(await read(CLI_ZIP))
      .digest('hex'),
  );
  expect(String(await read(`kubernetes/${VERSION}/control-plane.sh`))).toContain('kube-apiserver');
  const template = await read('repo/packages/E/etcd/3/marathon.json.mustache');
  expect(JSON.parse(String(await read('repo.json')))).toMatchObject({
    packages: [
      {
        releaseVersion: 3,
        resource: JSON.parse(resource) as unknown,
        marathon: { v2AppMustacheTemplate: template.toString('base64') },
      },
      { name: 'kubernetes' },
    ],
  });
});

/** Returns a home directory whose folder `programs` has stand-ins for Kubernetes and runc, and the command. */
async function withPrograms(context: TestContext) {
  const home = temporaryDirectory(context);
  await mkdir(path.join(home, 'programs'));
  for (const name of [...KUBERNETES_PROGRAMS, 'runc'])
    await symlink('/bin/true', path.join(home, 'programs', name));
  const env = { INIT_CWD: home, HOME: home, PATH: process.env['PATH'] };
  const prepare = async (...args: readonly string[]) =>
    await run(
      process.execPath,
      [SCRIPT, '--assets', ASSETS, '--output', 'www', '--kubernetes', 'programs', ...SITE, ...args],
      { env },
    );
  return { home, prepare };
}

test('a later build needs neither --kubernetes nor --secrets, and a second Kubernetes changes no default', async (context) => {
  const { home, prepare } = await withPrograms(context);
  const env = { INIT_CWD: home, HOME: home, PATH: process.env['PATH'] };
  const repeat = (output: string, ...args: readonly string[]) =>
    run(process.execPath, [SCRIPT, '--assets', ASSETS, '--output', output, ...SITE, ...args], { env });
  const published = (): Promise<string> => readFile(path.join(home, 'www/repo.json'), 'utf8');
  await prepare('--secrets', 'keys');
  const first = await published();

  await repeat('www');
  expect(await published()).toBe(first);
  await expect(repeat('empty')).rejects.toThrow('Name that directory with --kubernetes');

  const { stdout } = await repeat('www', '--kubernetes-name', 'blue');
  expect(stdout).toContain(`install --options=${home}/etcd/kubernetes-blue/kubernetes.json kubernetes`);
  expect(await published()).toBe(first);
});

test('--kubernetes writes every download and the secrets, keeps the secrets, and publishes none', async (context) => {
  const { home, prepare } = await withPrograms(context);
  const read = async (name: string): Promise<Buffer> => await readFile(path.resolve(home, name));
  const { stdout } = await prepare();
  const repository = String(await read('www/repo.json'));
  const downloads = (repository.match(/https:\/\/files[^"]+/g) ?? []).map((url) => url.replace(ASSETS, ''));
  expect(downloads).toEqual(expect.arrayContaining([KUBECTL_ZIP, 'kubernetes/node.sh', 'kubernetes/runc']));
  for (const name of downloads) expect((await read(`www/${name}`)).length).toBeGreaterThan(0);
  expect(repository).toContain(
    createHash('sha256')
      .update(await read(`www/${KUBECTL_ZIP}`))
      .digest('hex'),
  );
  expect(stdout).toContain('\n     dcos package install etcd\n     dcos package install kubernetes\n');
  await expect(run('grep', ['-rlI', 'PRIVATE KEY', 'www'], { cwd: home })).rejects.toMatchObject({ code: 1 });

  const key = await read('etcd/kubernetes/ca.key');
  await rm(path.join(home, 'etcd/kubernetes/node'), { recursive: true });
  await prepare();
  expect([await read('etcd/kubernetes/ca.key'), String(await read('www/repo.json'))]).toEqual([
    key,
    repository,
  ]);
  expect(String(await read('etcd/kubernetes/node/bootstrap.pem'))).toContain('CERTIFICATE');
});

test('--kubernetes writes nothing if the secrets would be published, or a program is unusable', async (context) => {
  const { home, prepare } = await withPrograms(context);
  await symlink('.', path.join(home, 'link'));
  await expect(prepare('--secrets', 'link/www/keys')).rejects.toThrow('would be published');
  await expect(prepare('--config', 'link/www/etcd')).rejects.toThrow('would be published');
  await rm(path.join(home, 'programs/kubelet'));
  await expect(prepare()).rejects.toThrow('lacks kubelet');
  await writeFile(path.join(home, 'programs/kubelet'), '<Error>NoSuchKey</Error>');
  await expect(prepare()).rejects.toThrow('kubelet is not a program for Linux');
  expect((await readdir(home)).sort()).toEqual(['link', 'programs']);
});
