import { mkdir, writeFile } from 'node:fs/promises';
import { machine } from 'node:os';
import path from 'node:path';
import { SETPRIV } from '../../member/etcd-command.ts';
import { EtcdBinaryError } from '../../protocol/etcd-versions.ts';

type Environment = Readonly<Record<string, string>>;

/**
 * Runs `check` with the host's `setpriv`. Before util-linux 2.33, as on RHEL 8, that lacks `--pdeathsig`. So after a
 * failure, this puts our own into the sandbox, and checks again. Returns the environment that has worked.
 */
export async function withWorkingSetpriv<T>(
  env: Environment,
  sandbox: string,
  check: (env: Environment) => Promise<T>,
): Promise<T & { readonly env: Environment }> {
  try {
    return { ...(await check(env)), env };
  } catch (error) {
    if (!(error instanceof EtcdBinaryError && error.code === 'not-run')) throw error;
    const program = (await import('../artifact/seccomp-shim.ts')).ownSetprivFor(machine());
    if (program === null) throw error;
    const directory = path.join(sandbox, '.own-setpriv');
    await mkdir(directory, { recursive: true });
    await writeFile(path.join(directory, SETPRIV), program, { mode: 0o755 });
    const own = { ...env, PATH: `${directory}:${env['PATH']}` };
    return { ...(await check(own)), env: own };
  }
}
