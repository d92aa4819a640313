import { execFile, spawn } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type ContainerRuntimeClient, getContainerRuntimeClient } from 'testcontainers';

// Testcontainers' cleanup container would need a registry. These tests stop their containers themselves.
process.env['TESTCONTAINERS_RYUK_DISABLED'] = 'true';
// No test connects to a container, so there is no need to detect the engine's address.
process.env['TESTCONTAINERS_HOST_OVERRIDE'] ??= '127.0.0.1';

const run = promisify(execFile);

const SUITE = 'bookworm';
const DEBOOTSTRAP_MS_MAX = 15 * 60_000;
/**
 * The container engine keeps this image, so it is built once per machine. To rebuild it, remove it with
 * `docker image rm`.
 */
export const BARE_DEBIAN = `etcd-mesos-test/bare-debian:${SUITE}`;

/** `missing` is the reason why the image cannot be used, or `null` if the image is ready. */
export type BareDebian = { readonly missing: string } | { readonly missing: null };

/** Builds the image with debootstrap if it does not exist. No registry is needed. */
export async function prepareBareDebian(): Promise<BareDebian> {
  let engine: ContainerRuntimeClient;
  try {
    engine = await getContainerRuntimeClient();
  } catch {
    return { missing: 'no container engine is reachable; set DOCKER_HOST' };
  }
  if (await hasImage(engine)) return { missing: null };
  if (process.getuid?.() !== 0) return { missing: 'building a minimal Debian needs root' };
  if (!(await succeeds('debootstrap', ['--version']))) {
    return { missing: 'debootstrap is missing: apt-get install debootstrap' };
  }
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-debian-'));
  try {
    await run('debootstrap', ['--variant=minbase', SUITE, directory, await mirror()], {
      maxBuffer: 64 * 1024 * 1024,
      timeout: DEBOOTSTRAP_MS_MAX,
    });
    await importImage(engine, directory);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
  return { missing: null };
}

async function hasImage({ container }: ContainerRuntimeClient): Promise<boolean> {
  return await container.dockerode
    .getImage(BARE_DEBIAN)
    .inspect()
    .then(
      () => true,
      () => false,
    );
}

/** The Debian mirror that this machine's apt uses. */
async function mirror(): Promise<string> {
  const format = ['--format', '$(REPO_URI)', 'Created-By: Packages'];
  const { stdout } = await run('apt-get', ['indextargets', ...format]);
  const found = stdout.split('\n').find((line) => line.endsWith('/debian/'));
  if (found === undefined) throw new Error('apt has no Debian mirror');
  return found;
}

async function importImage({ container }: ContainerRuntimeClient, directory: string): Promise<void> {
  const [repo, tag] = BARE_DEBIAN.split(':');
  const tar = spawn('tar', ['--create', '--numeric-owner', `--directory=${directory}`, '.'], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const progress = await container.dockerode.importImage(tar.stdout, { repo, tag });
  await new Promise<void>((resolve, reject) => {
    container.dockerode.modem.followProgress(progress, (error) =>
      error === null ? resolve() : reject(error),
    );
  });
}

async function succeeds(program: string, args: readonly string[]): Promise<boolean> {
  return await run(program, [...args]).then(
    () => true,
    () => false,
  );
}
