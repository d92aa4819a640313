import { withDeadline } from '../base/deadline.ts';
import { describeError } from '../base/errors.ts';
import type { Clock, Processes } from '../base/ports.ts';
import {
  EtcdBinaryError,
  type EtcdVersion,
  judgeVersion,
  parseEtcdVersion,
} from '../protocol/etcd-versions.ts';
import { SETPRIV, setprivArguments } from './etcd-command.ts';

export interface Preflight {
  readonly version: EtcdVersion;
  readonly warnings: readonly string[];
}

const VERSION_MS_MAX = 10_000;
const LINES_MAX = 20;

/**
 * Runs `etcd --version` through setpriv to check that both etcd and setpriv work. Rejects with an
 * {@link EtcdBinaryError} if one of these programs cannot be run, or if the etcd version is unsupported or unexpected.
 */
export async function checkEtcd(
  ports: { readonly processes: Processes; readonly clock: Clock },
  run: {
    readonly program: string;
    readonly expectedVersion?: string | undefined;
    readonly cwd: string;
    readonly env: Readonly<Record<string, string>>;
    readonly signal: AbortSignal;
  },
): Promise<Preflight> {
  const output = await printedVersion(ports, run);
  const version = parseEtcdVersion(output);
  const { expectedVersion = version.text } = run;
  // Starting another version would bypass the checks and the backup that precede an upgrade.
  if (version.text !== expectedVersion) {
    throw new EtcdBinaryError(
      'refused',
      `the image contains etcd ${version.text}, but the scheduler expects ${expectedVersion}`,
      {
        hint: 'Use a separate tag for each image. If the image’s etcd version differs from the scheduler’s, set --artifact-etcd-version.',
      },
    );
  }
  // Reject only unsupported versions here. Rejecting versions with known bugs is the scheduler's job.
  const { unsupported, warnings } = judgeVersion(version);
  if (unsupported === null) return { version, warnings };
  throw new EtcdBinaryError('refused', unsupported, {
    hint: 'Run the newest patch release of etcd 3.5, 3.6 or 3.7.',
  });
}

async function printedVersion(
  { processes, clock }: { readonly processes: Processes; readonly clock: Clock },
  { program, cwd, env, signal }: Parameters<typeof checkEtcd>[1],
): Promise<string> {
  const lines: string[] = [];
  const onLine = (line: string) => {
    if (lines.length < LINES_MAX) lines.push(line);
  };
  let code: number | null;
  try {
    const args = setprivArguments(program, ['--version']);
    const process = await processes.start({ command: SETPRIV, args, cwd, env, onLine });
    try {
      ({ code } = await withDeadline(clock, VERSION_MS_MAX, signal, () => process.exit));
    } finally {
      process.signal('SIGKILL');
    }
  } catch (cause) {
    throw new EtcdBinaryError('not-run', `${SETPRIV} could not be run: ${describeError(cause)}`, {
      cause,
      hint: 'Install util-linux 2.33 or newer on the agents. setpriv is needed to stop etcd if the supervisor dies.',
    });
  }
  const output = lines.join('\n');
  if (code === 0) return output;
  if (/pdeathsig/.test(output)) {
    throw new EtcdBinaryError('not-run', `${SETPRIV} is too old: ${lines[0] ?? ''}`, {
      hint: 'Install util-linux 2.33 or newer on the agents. setpriv is needed to stop etcd if the supervisor dies.',
    });
  }
  throw new EtcdBinaryError(
    code === 127 || code === 126 ? 'not-found' : 'not-run',
    lines[0] ?? `code ${code}`,
    {
      hint: `Check that ${program} is an etcd binary for this platform. PATH is ${env['PATH'] ?? 'empty'}.`,
    },
  );
}
