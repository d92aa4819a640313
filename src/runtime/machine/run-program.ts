import { spawn } from 'node:child_process';
import { formatDuration, HOUR_MS, MINUTE_MS } from '../../base/duration.ts';
import { isOptionVariable } from '../../protocol/options/option-sources.ts';

/* Runs a program to its end. No shell reads its arguments. */

/** A variable that was set for another cluster must not redirect a program. */
export const programEnvironment = (): NodeJS.ProcessEnv =>
  Object.fromEntries(Object.entries(process.env).filter(([name]) => !isOptionVariable(name)));

export interface Outcome {
  readonly code: number | null;
  readonly stdout: string;
  /** What it printed to stderr, or else how it ended. It is `null` after exit code 0. */
  readonly failure: string | null;
}

export interface RunOptions {
  readonly input?: string;
  readonly timeoutMs?: number;
  /** The program shows its progress and asks its questions itself. */
  readonly inTerminal?: true;
}

const OUTPUT_CHARACTERS_MAX = 16 * 1024 ** 2;

/** Never rejects, and ends in time even if a dead mount keeps the program from ending. */
export async function attempt(
  [program = '', ...words]: readonly string[],
  options: RunOptions = {},
): Promise<Outcome> {
  const { input = '', inTerminal = false, timeoutMs = inTerminal ? 6 * HOUR_MS : 15 * MINUTE_MS } = options;
  const child = spawn(program, words, { stdio: inTerminal ? 'inherit' : 'pipe', env: programEnvironment() });
  const printed = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr'] as const) {
    child[name]?.setEncoding('utf8').on('data', (text: string) => {
      if (printed[name].length < OUTPUT_CHARACTERS_MAX) printed[name] += text;
    });
  }
  // A program that ends without reading its input says why itself.
  child.stdin?.on('error', () => undefined).end(input);
  const { promise, resolve } = Promise.withResolvers<string | null>();
  const timer = setTimeout(() => resolve(`no end within ${formatDuration(timeoutMs)}`), timeoutMs);
  child.on('error', ({ message }) => resolve(message));
  child.on('close', (code, signal) =>
    resolve(code === 0 ? null : printed.stderr.trim() || (signal ?? `exit code ${code}`)),
  );
  const failure = await promise;
  clearTimeout(timer);
  if (child.pid !== undefined) child.kill('SIGKILL');
  for (const stream of child.stdio) stream?.destroy();
  child.unref();
  return { code: child.exitCode, stdout: printed.stdout, failure };
}
