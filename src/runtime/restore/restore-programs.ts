import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { RESTORE_ENVIRONMENT, type RestoreProgram } from '../../backup/restore/data-directory.ts';
import type { EtcdHost, EtcdPrograms } from '../../backup/restore/private-etcd.ts';
import { describeError } from '../../base/errors.ts';
import { EtcdBinaryError } from '../../protocol/etcd-versions.ts';
import { findEtcdProgram } from '../artifact/etcd-program.ts';
import { createSystemClock } from '../machine/clock.ts';
import { findExecutable } from '../machine/executables.ts';
import { createProcesses } from '../machine/processes.ts';

const VERSION_TIMEOUT_MS = 20_000;
/** The last etcd minor version whose etcdctl can restore snapshots. Later versions require etcdutl. */
const LAST_ETCDCTL_MINOR = 5;
const HINT = 'Set --etcdutl to the path of etcdutl (or etcdctl 3.4 or 3.5).';

/** Each value is either a path or a command name to look up in PATH. */
export interface NamedPrograms {
  /** Either etcdutl, or etcdctl 3.4 or 3.5. By default, etcdutl is preferred and etcdctl is the fallback. */
  readonly etcdutl?: string | undefined;
  readonly etcd?: string | undefined;
}

/** Finds the programs for running a temporary etcd. Rejects with an `EtcdBinaryError` if any is unusable. */
export async function findEtcdPrograms({ etcd = 'etcd', etcdutl }: NamedPrograms): Promise<EtcdPrograms> {
  return { restore: await findRestoreProgram(etcdutl), etcd: await findEtcdProgram(etcd, '--etcd') };
}

/** Rejects with an `EtcdBinaryError` if the program cannot raise a revision. Only its help tells that for every release. */
export async function assertCanRaise({ path, kind, version }: RestoreProgram): Promise<void> {
  const help = await outputOf(path, ['snapshot', 'restore', '--help']);
  if (help.includes('--bump-revision')) return;

  throw new EtcdBinaryError('refused', `a replay cannot raise the revision with ${kind} ${version}`, {
    hint: 'Set --etcdutl to a release that has --bump-revision, or pass --raise-by 0 for an exact copy.',
  });
}

async function outputOf(program: string, args: readonly string[]): Promise<string> {
  try {
    const options = { timeout: VERSION_TIMEOUT_MS, env: RESTORE_ENVIRONMENT };
    return (await promisify(execFile)(program, args, options)).stdout;
  } catch (cause) {
    throw new EtcdBinaryError('not-run', `${program} ${args.join(' ')} failed: ${describeError(cause)}`, {
      cause,
      hint: HINT,
    });
  }
}

/** Finds etcdutl or etcdctl and checks that it can restore snapshots. Rejects with an `EtcdBinaryError`. */
export async function findRestoreProgram(given: NamedPrograms['etcdutl']): Promise<RestoreProgram> {
  let found: string | null = null;
  for (const name of given === undefined ? ['etcdutl', 'etcdctl'] : [given]) {
    found ??= await findExecutable(name);
  }
  if (found === null) {
    const what =
      given === undefined ? 'neither etcdutl nor etcdctl is in PATH' : `the program ${given} was not found`;
    throw new EtcdBinaryError('not-found', `etcdutl is missing: ${what}`, { hint: HINT });
  }
  const output = await outputOf(found, ['version']);
  const match = /^(etcdutl|etcdctl) version: (3\.(\d+)\.\d+\S*)/m.exec(output);
  const [, name, version = '', minorText] = match ?? [];
  const minor = Number(minorText);
  if (match === null) {
    const shown = JSON.stringify(output.trim().slice(0, 200));
    throw new EtcdBinaryError('unparsable', `${found} is not etcdutl: its version command printed ${shown}`, {
      hint: HINT,
    });
  }
  if (name === 'etcdctl' && minor > LAST_ETCDCTL_MINOR) {
    throw new EtcdBinaryError(
      'refused',
      `${found} cannot restore snapshots: it is etcdctl ${version}, and etcdctl 3.6 removed that feature`,
      {
        hint: HINT,
      },
    );
  }
  return { path: found, kind: name === 'etcdctl' ? 'etcdctl' : 'etcdutl', version, minor };
}

/** Provides the clock and processes that a restore needs to run etcd on this machine. */
export function createEtcdHost(): EtcdHost {
  return { clock: createSystemClock(), processes: createProcesses() };
}
