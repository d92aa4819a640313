import { execFile, spawnSync } from 'node:child_process';
import { mkdir, readFile, symlink } from 'node:fs/promises';
import path from 'node:path';
import { promisify } from 'node:util';
import type { TestContext } from 'vitest';
import { findProgram, skipUnless, skipWithout } from '../../needs.ts';
import { HAS_SECCOMP, UNDER_SECCOMP } from '../../seccomp.ts';

const ROOT = path.resolve(import.meta.dirname, '../../..');

/** The files and settings of docker/Dockerfile, with this machine as the base image. It needs no Docker. */
export interface ImageStandIn {
  readonly entrypoint: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  /** Runs the command that follows it as DC/OS would: in the image's working directory, and under seccomp. */
  readonly enter: readonly [string, ...string[]];
}

/** Adds the files in `$1` to the directories of this mount namespace, and goes to the directory `$2`. */
const MOUNT = `for place in /opt /var/lib; do mount -t overlay -o "lowerdir=$1$place:$place" overlay $place || exit; done
cd "$2" && shift 2 && exec "$@"`;

export async function buildImageStandIn(
  context: TestContext,
  directory: string,
  root = ROOT,
): Promise<ImageStandIn> {
  skipWithout(context, 'etcd', 'etcdctl', 'unshare', 'mount');
  skipUnless(context, ...HAS_SECCOMP);
  const dockerfile = await readFile(path.join(root, 'docker/Dockerfile'), 'utf8');
  const last = (instruction: string): string =>
    [...dockerfile.matchAll(new RegExp(`^${instruction} (.*)$`, 'gm'))].at(-1)?.[1] ?? '';

  const files = path.join(directory, 'opt/etcd-mesos');
  await promisify(execFile)(process.execPath, [path.join(root, 'scripts/image-files.ts'), files]);
  for (const name of ['etcd', 'etcdctl'])
    await symlink(findProgram(name) ?? '', path.join(files, 'bin', name));
  await mkdir(path.join(directory, last('WORKDIR')), { recursive: true });

  const namespaces = process.getuid?.() === 0 ? ['--mount'] : ['--mount', '--map-root-user'];
  const inImage = [...namespaces, '/bin/sh', '-c', MOUNT, 'sh', directory, last('WORKDIR')];
  const canMount = spawnSync('unshare', [...inImage, 'true']).status === 0;
  skipUnless(context, canMount, 'the right to mount in a new namespace');
  const variables = last('ENV').replace('$PATH', process.env['PATH'] ?? '');
  return {
    entrypoint: JSON.parse(last('ENTRYPOINT')) as string[],
    environment: Object.fromEntries(
      variables.split(/ (?=[A-Z]+=)/).map((pair) => pair.split(/=(.*)/, 2) as [string, string]),
    ),
    enter: ['unshare', ...inImage, ...UNDER_SECCOMP],
  };
}
