import { execFile } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { docker, dockerSucceeds } from './docker-command.ts';

// Testcontainers' cleanup container would need a registry. These tests stop their containers themselves.
process.env['TESTCONTAINERS_RYUK_DISABLED'] = 'true';
// Detecting the engine's address can also need an image from a registry.
process.env['TESTCONTAINERS_HOST_OVERRIDE'] ??= '127.0.0.1';

const run = promisify(execFile);

const SUITE = 'bookworm';
const LIMITS = { maxBuffer: 64 * 1024 * 1024, timeout: 15 * 60_000 };
/**
 * The container engine keeps this image, so it is built once per machine. To rebuild it, remove it with
 * `docker image rm`.
 */
export const BARE_DEBIAN = `etcd-mesos-test/bare-debian:${SUITE}`;

/**
 * Builds the image with debootstrap if it does not exist, so that no registry is needed. Users who cannot run
 * debootstrap get Debian's official image. `missing` is the reason why there is no image, or `null` if it is ready.
 */
export async function prepareBareDebian(): Promise<{ readonly missing: string | null }> {
  if (!(await dockerSucceeds(['version']))) {
    return { missing: 'no Docker engine answers `docker version`; start one, or set DOCKER_HOST' };
  }
  if (await dockerSucceeds(['image', 'inspect', BARE_DEBIAN])) return { missing: null };
  const official = `debian:${SUITE}-slim`;
  if (await canBootstrap()) await bootstrap();
  else if (await dockerSucceeds(['pull', official])) await docker(['tag', official, BARE_DEBIAN]);
  else return { missing: `${official} cannot be pulled, and building a Debian needs root and debootstrap` };
  return { missing: null };
}

async function canBootstrap(): Promise<boolean> {
  return await run('debootstrap', ['--version']).then(
    () => process.getuid?.() === 0,
    () => false,
  );
}

async function bootstrap(): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-debian-'));
  const [root, archive] = [join(directory, 'root'), join(directory, 'root.tar')];
  try {
    await run('debootstrap', ['--variant=minbase', SUITE, root, await mirror()], LIMITS);
    const proxies = await run('apt-config', ['dump', 'Acquire::http::Proxy', 'Acquire::https::Proxy']);
    await writeFile(join(root, 'etc/apt/apt.conf.d/90proxy'), proxies.stdout);
    const downloads = ['--exclude=./var/cache/apt/archives/*.deb', '--exclude=./var/lib/apt/lists/*_*'];
    await run('tar', ['-cf', archive, '--numeric-owner', ...downloads, `--directory=${root}`, '.'], LIMITS);
    await docker(['import', archive, BARE_DEBIAN]);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

/** The Debian mirror that this machine's apt uses. */
async function mirror(): Promise<string> {
  const format = ['--format', '$(REPO_URI)', 'Created-By: Packages'];
  const { stdout } = await run('apt-get', ['indextargets', ...format]);
  const found = stdout.split('\n').find((line) => line.endsWith('/debian/'));
  if (found === undefined) throw new Error('apt has no Debian mirror; run apt-get update');
  return found;
}
