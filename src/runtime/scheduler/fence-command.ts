import { spawn } from 'node:child_process';
import { formatDuration } from '../../base/duration.ts';
import { printable } from '../../base/printable-text.ts';
import type { RecoveryPorts } from '../../framework/recovery/recovery-ports.ts';
import { OptionsError } from '../../protocol/options/option-sources.ts';
import { describeMissing, findExecutable } from '../machine/executables.ts';

const FENCE_MS = 120_000;
/** How long to wait for the rest of the output if a descendant of the command keeps the pipes open. */
const LAST_OUTPUT_MS = 500;
const OUTPUT_CHARACTERS_MAX = 400;

/** Rejects with an {@link OptionsError} if the program cannot be run, so that the mistake is found before an outage. */
export async function fenceCommandOf(
  program: string,
  timeoutMs: number = FENCE_MS,
): Promise<NonNullable<RecoveryPorts['fence']>> {
  if ((await findExecutable(program)) === null) {
    const message = `--fence-command cannot be run: ${describeMissing(program)}`;
    const hint = 'Specify one executable file. To pass arguments or use a shell, write a script.';
    throw new OptionsError([{ code: 'bad-value', where: '--fence-command', message, hint }]);
  }
  return async ({ hostname, agentId }, signal) => {
    signal.throwIfAborted();
    // Do not trust the host name, because the agent chooses it.
    if (hostname.startsWith('-'))
      throw new Error(`the host name ${printable(hostname)} looks like an option`);
    const problem = await run(program, [hostname, agentId], timeoutMs, signal);
    if (problem !== null) throw new Error(`${program} ${problem}`);
  };
}

/** Returns `null` if the command exits with 0. Otherwise describes the failure, including the end of the output. */
async function run(
  program: string,
  args: readonly string[],
  timeoutMs: number,
  signal: AbortSignal,
): Promise<string | null> {
  // Use a new process group, so that a kill also stops the command's children. A surviving child could switch off the
  // host later.
  const child = spawn(program, args, { detached: true, stdio: ['ignore', 'pipe', 'pipe'] });
  const { promise, resolve } = Promise.withResolvers<string | null>();
  const streams = [child.stdout, child.stderr];
  let output = '';
  for (const stream of streams) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      output = (output + text).slice(-OUTPUT_CHARACTERS_MAX);
    });
  }
  const kill = (why: string): void => {
    resolve(why);
    try {
      if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
    } catch {
      // The process group has already exited.
    }
  };
  const cancel = (): void => kill('was cancelled');
  const timer = setTimeout(() => kill(`did not finish within ${formatDuration(timeoutMs)}`), timeoutMs);
  signal.addEventListener('abort', cancel);
  child.on('error', ({ message }) => resolve(`could not be started: ${message}`));
  child.once('exit', (code, killedBy) => {
    if (code === 0) return resolve(null);
    const fail = (): void =>
      resolve(code === null ? `was killed by ${killedBy}` : `exited with code ${code}`);
    child.once('close', fail);
    setTimeout(fail, LAST_OUTPUT_MS).unref();
  });
  const problem = await promise;
  clearTimeout(timer);
  signal.removeEventListener('abort', cancel);
  for (const stream of streams) stream.destroy();
  const shown = printable(output.replace(/\s+/g, ' ').trim());
  return problem === null || shown === '' ? problem : `${problem}: ${shown}`;
}
