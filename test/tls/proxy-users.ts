import { execFile } from 'node:child_process';
import { appendFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { PHASE_MS_MAX } from '../production/trial.ts';
import type { TokenFiles } from '../readme-set-up.ts';
import type { EtcdBinary } from '../real-etcd/binaries.ts';

/** Gives a token the role `proxy`. The name is an etcd user. */
export function addProxyToken({ rolesFile }: TokenFiles, name: string, token: string): void {
  appendFileSync(rolesFile, `${token.trim()} ${name} proxy\n`);
}

export type Etcdctl = (line: string) => Promise<string>;

/** Returns a function that runs the etcdctl of this release. It rejects if etcdctl fails. */
export function etcdctlOf({ path }: EtcdBinary, ...flags: readonly string[]): Etcdctl {
  const timeouts = [`--dial-timeout=${PHASE_MS_MAX}ms`, `--command-timeout=${PHASE_MS_MAX}ms`];
  return async (line) =>
    (await promisify(execFile)(join(dirname(path), 'etcdctl'), [...flags, ...timeouts, ...line.split(' ')]))
      .stdout;
}

/** Enables authentication, with `user` in the role `root`. */
export async function enableAuthentication(etcdctl: Etcdctl, user: string): Promise<void> {
  for (const name of ['root', user]) {
    await etcdctl(`user add ${name} --no-password`);
    await etcdctl(`user grant-role ${name} root`);
  }
  await etcdctl('auth enable');
}
