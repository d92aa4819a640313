import path from 'node:path';
import { describeError } from '../../base/errors.ts';
import type { Processes } from '../../base/ports.ts';
import { EtcdBinaryError } from '../../protocol/etcd-versions.ts';
import { noRoom } from './restore-error.ts';
import type { RestoreOptions } from './restore-options.ts';

/** The etcd tool that creates a data directory from a snapshot. */
export interface RestoreProgram {
  /** The absolute path, with symlinks resolved. */
  readonly path: string;
  readonly kind: 'etcdutl' | 'etcdctl';
  readonly version: string;
  readonly minor: number;
}

/** The `etcdutl snapshot restore` options that describe the new data directory and its member. */
export interface NewDataDirectory {
  /** An absolute path. */
  readonly directory: string;
  readonly name: string;
  readonly initialCluster: string;
  readonly token: string;
  readonly peerUrls: string;
}

/** The environment variables that make etcdctl 3.4 use the v3 API. */
export const RESTORE_ENVIRONMENT = { ETCDCTL_API: '3' } as const;
const REASON_CHARACTERS_MAX = 1000;

/**
 * Creates a data directory from a snapshot using etcdutl or etcdctl, which also verifies the snapshot's hash. Rejects
 * with `RestoreError` (`no-room`) if the disk is full, or `EtcdBinaryError` (`not-run`) on other failures.
 */
export async function makeDataDirectory(
  program: RestoreProgram,
  snapshot: string,
  target: NewDataDirectory & Pick<RestoreOptions, 'raiseBy'>,
  { processes, signal }: { readonly processes: Processes; readonly signal: AbortSignal },
): Promise<void> {
  const parent = path.dirname(target.directory);
  signal.throwIfAborted();
  // If the tool fails, its last line on stderr gives the reason.
  let lastLine = '';
  const fail = (reason: string, cause?: unknown): EtcdBinaryError =>
    new EtcdBinaryError('not-run', `${program.path} snapshot restore failed: ${reason}`, {
      cause,
      hint: 'Check the option or file that the error message mentions.',
    });
  const running = await processes
    .start({
      command: program.path,
      args: [
        'snapshot',
        'restore',
        snapshot,
        `--data-dir=${target.directory}`,
        `--name=${target.name}`,
        `--initial-cluster=${target.initialCluster}`,
        `--initial-cluster-token=${target.token}`,
        `--initial-advertise-peer-urls=${target.peerUrls}`,
        ...(target.raiseBy === undefined ? [] : [`--bump-revision=${target.raiseBy}`, '--mark-compacted']),
      ],
      cwd: parent,
      env: RESTORE_ENVIRONMENT,
      onLine: (line, stream) => {
        if (stream === 'stderr' && line.trim() !== '') lastLine = line.slice(0, REASON_CHARACTERS_MAX);
      },
    })
    .catch((cause: unknown) => {
      throw fail(describeError(cause), cause);
    });
  const kill = (): void => running.signal('SIGKILL');
  signal.addEventListener('abort', kill, { once: true });
  if (signal.aborted) kill();
  // Wait for the process to exit even after an abort, because it may still be writing files.
  const { code, signal: killedBy } = await running.exit;
  signal.removeEventListener('abort', kill);
  if (code === 0) return;
  signal.throwIfAborted();
  if (/no space left on device|disk quota exceeded/i.test(lastLine))
    throw noRoom(parent, undefined, lastLine);
  throw fail(lastLine || `the process exited with ${killedBy ?? `code ${code}`}`);
}
