import { spawn } from 'node:child_process';
import { PROGRAM } from '../built-program.ts';

export interface CliResult {
  readonly code: number | null;
  readonly signal: string | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Time limit for a command. */
const COMMAND_TIMEOUT_MS = 60_000;

/** The environment of a command whose clock starts at this time. */
export function clockAt(wallMs: number): Readonly<Record<string, string>> {
  const script = `const now = Date.now, start = now(); Date.now = () => now() - start + ${wallMs};`;
  return { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(script)}` };
}

/**
 * Runs the CLI as a child process that inherits only PATH and HOME.
 * @param once a signal to send as soon as the given text appears in the output or the given promise resolves
 */
export async function runCli(
  args: readonly string[],
  environment: Readonly<Record<string, string>> = {},
  once:
    | ({ readonly signal: NodeJS.Signals } & (
        | { readonly line: string }
        | { readonly when: Promise<unknown> }
      ))
    | null = null,
  endsMsMax = COMMAND_TIMEOUT_MS,
): Promise<CliResult> {
  const child = spawn(process.execPath, [PROGRAM, ...args], {
    env: {
      PATH: process.env['PATH'] ?? '',
      HOME: process.env['HOME'] ?? '/',
      AWS_EC2_METADATA_DISABLED: 'true',
      ...environment,
    },
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: endsMsMax,
    killSignal: 'SIGKILL',
  });
  let stdout = '';
  let stderr = '';
  let isSignalled = false;
  child.stdout.on('data', (chunk: Buffer) => {
    stdout += chunk.toString();
    if (once === null || !('line' in once) || isSignalled) return;
    if (stdout.includes(once.line)) isSignalled = child.kill(once.signal);
  });
  if (once !== null && 'when' in once) void once.when.then(() => child.kill(once.signal));
  child.stderr.on('data', (chunk: Buffer) => {
    stderr += chunk.toString();
  });
  return await new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (code, signal) => resolve({ code, signal, stdout, stderr }));
  });
}
