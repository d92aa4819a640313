import { execFile } from 'node:child_process';
import { hash } from 'node:crypto';
import { cp, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { BARE_DEBIAN, prepareBareDebian } from './bare-debian.ts';
import { buildImage, dockerSucceeds, REPOSITORY } from './docker-command.ts';

const run = promisify(execFile);

/** The image of docker/Dockerfile, built from the working tree. Clones that share an engine get different tags. */
export const IMAGE = `etcd-mesos-test/etcd-mesos:${hash('sha256', REPOSITORY).slice(0, 12)}`;
/** The base of {@link IMAGE}. It is built once per machine and Node.js version. */
export const NODE_BASE = `etcd-mesos-test/node:${process.versions.node}`;

/** Node.js 24 comes with npm 11. */
const NPM = 'npm@11.19.1';
const INSTALL_MS_MAX = 5 * 60_000;
/** Go trusts this file only after the Dockerfile has installed ca-certificates, which the real base also needs. */
const AUTHORITY = '/usr/local/share/ca-certificates/host.crt';

/**
 * Builds {@link IMAGE}. The first build compiles etcd and takes minutes. `missing` is the reason why this machine
 * cannot build images, or `null` if the image is ready. Rejects if a build fails.
 */
export async function prepareImage(): Promise<{ readonly missing: string | null }> {
  const { missing } = await prepareBareDebian();
  if (missing !== null) return { missing };
  if (!(await dockerSucceeds(['image', 'inspect', NODE_BASE]))) await buildNodeBase();
  const { GOPROXY } = process.env;
  await buildImage({
    tag: IMAGE,
    context: '.',
    dockerfile: 'docker/Dockerfile',
    buildArguments: { BASE_IMAGE: NODE_BASE, ...(GOPROXY === undefined ? {} : { GOPROXY }) },
  });
  return { missing: null };
}

async function buildNodeBase(): Promise<void> {
  const root = await mkdtemp(path.join(tmpdir(), 'etcd-mesos-node-base-'));
  try {
    const prefix = path.join(root, 'usr/local');
    await run('npm', ['install', '--global', `--prefix=${prefix}`, NPM], { timeout: INSTALL_MS_MAX });
    await cp(process.execPath, path.join(prefix, 'bin/node'));
    const registry = await run('npm', ['config', 'get', 'registry']);
    await mkdir(path.join(prefix, 'etc'), { recursive: true });
    await writeFile(path.join(prefix, 'etc/npmrc'), `registry=${registry.stdout}`);
    const authority = process.env['NODE_EXTRA_CA_CERTS'] ?? '';
    if (authority !== '') await cp(authority, path.join(root, AUTHORITY), { dereference: true });
    await buildImage({
      tag: NODE_BASE,
      context: root,
      dockerfile: 'test/docker/node-base.Dockerfile',
      buildArguments: { BASE_IMAGE: BARE_DEBIAN, AUTHORITY: authority === '' ? '' : AUTHORITY },
    });
  } finally {
    await rm(root, { recursive: true, force: true });
  }
}
