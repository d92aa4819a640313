import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { EtcdBinaryError, judgeVersion, parseEtcdVersion } from '../../protocol/etcd-versions.ts';
import { describeMissing, findExecutable } from '../machine/executables.ts';

/** An etcd binary with a supported version. */
export interface EtcdProgram {
  /** An absolute path with symlinks resolved. */
  readonly path: string;
  readonly version: string;
  readonly warnings: readonly string[];
}

const VERSION_TIMEOUT_MS = 20_000;

/**
 * Finds etcd and checks its version. On failure, rejects with an `EtcdBinaryError`.
 * @param given the path of the etcd binary, or a command name to look up in PATH
 * @param option the command-line option to mention in error hints
 */
export async function findEtcdProgram(given: string, option = '--etcd-binary'): Promise<EtcdProgram> {
  const program = await findExecutable(given);
  if (program === null) {
    throw new EtcdBinaryError('not-found', `etcd is missing: ${describeMissing(given)}`, {
      hint: `Install it (apt-get install etcd-server), or set its path with ${option}.`,
    });
  }
  let output: string;
  try {
    output = (await promisify(execFile)(program, ['--version'], { timeout: VERSION_TIMEOUT_MS })).stdout;
  } catch (cause) {
    throw new EtcdBinaryError('not-run', `${program} --version failed`, {
      cause,
      hint: 'Use an etcd binary that is built for this architecture.',
    });
  }
  const version = parseEtcdVersion(output);
  const { unsupported, warnings } = judgeVersion(version);
  if (unsupported === null) return { path: program, version: version.text, warnings };
  throw new EtcdBinaryError('refused', `${program} is not supported: ${unsupported}`, {
    hint: `Install a newer etcd, or point ${option} at a newer etcd binary.`,
  });
}
