import { spawn } from 'node:child_process';
import { formatDuration } from '../../base/duration.ts';
import { printable } from '../../base/printable-text.ts';
import type { HostCommand } from '../../framework/recovery/recovery-ports.ts';
import { OptionsError } from '../../protocol/options/option-sources.ts';
import type { PowerState } from '../../reconcile/recovery/requests.ts';
import { describeMissing, findExecutable } from '../machine/executables.ts';
import type { ProgramOutputs } from './program-outputs.ts';

/* Runs the operator's programs that switch a host off, or tell whether it is off. */

const FENCE_MS = 120_000;
const POWER_CHECK_MS = 30_000;
/** How long to wait for the rest of the output if a descendant of the command keeps the pipes open. */
const LAST_OUTPUT_MS = 500;
const OUTPUT_CHARACTERS_MAX = 400;

export async function fenceCommandOf(
  program: string,
  outputs: Pick<ProgramOutputs, 'note'>,
  timeoutMs: number = FENCE_MS,
): Promise<HostCommand<void>> {
  const command = await hostCommandOf({ option: '--fence-command', program, timeoutMs, outputs }, null);
  return async (host, signal) => void (await command(host, signal));
}

const POWER_ANSWERS: readonly PowerState['answer'][] = ['on', 'off', 'unknown'];

/** The answer is a word rather than an exit code, so that a program which does nothing cannot confirm anything. */
export async function powerCheckOf(
  program: string,
  outputs: Pick<ProgramOutputs, 'note'>,
  timeoutMs: number = POWER_CHECK_MS,
): Promise<HostCommand<PowerState['answer']>> {
  const command = await hostCommandOf(
    { option: '--power-check-command', program, timeoutMs, outputs },
    POWER_ANSWERS,
  );
  return async (host, signal) => (await command(host, signal)) ?? 'unknown';
}

interface Program {
  readonly option: string;
  readonly program: string;
  readonly timeoutMs: number;
  readonly outputs: Pick<ProgramOutputs, 'note'>;
}

/**
 * Rejects with an {@link OptionsError} if the program cannot be run, so that the mistake is found before an outage.
 * @param answers the words of which the program must print exactly one, or `null` if it may print anything
 */
async function hostCommandOf<Answer extends string>(
  { option, program, timeoutMs, outputs }: Program,
  answers: readonly Answer[] | null,
): Promise<HostCommand<Answer | undefined>> {
  if ((await findExecutable(program)) === null) {
    const message = `${option} cannot be run: ${describeMissing(program)}`;
    const hint = 'Specify one executable file. To pass arguments or use a shell, write a script.';
    throw new OptionsError([{ code: 'bad-value', where: option, message, hint }]);
  }
  return async ({ hostname, agentId }, signal) => {
    signal.throwIfAborted();
    // Do not trust the host name, because the agent chooses it.
    if (hostname.startsWith('-'))
      throw new Error(`the host name ${printable(hostname)} looks like an option`);
    const { failure, stdout, output } = await run(program, [hostname, agentId], timeoutMs, signal);
    const answer = answers?.find((word) => word === stdout.trim());
    const isAnswered = answers === null || answer !== undefined;
    const problem = failure ?? (isAnswered ? null : `printed none of ${answers.join(', ')}`);
    outputs.note({ option, hostname }, problem === null ? null : output);
    if (problem === null) return answer;
    throw new Error(
      `${program} ${problem}${output === '' ? '' : '; to see its output, run status with the API token'}`,
    );
  };
}

interface Run {
  /** `null` if the program has exited with 0. */
  readonly failure: string | null;
  /** The start of the standard output. */
  readonly stdout: string;
  /** The end of both outputs, as one printable line. */
  readonly output: string;
}

async function run(
  program: string,
  args: readonly string[],
  timeoutMs: number,
  signal: AbortSignal,
): Promise<Run> {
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
  let stdout = '';
  child.stdout.on('data', (text: string) => {
    stdout = (stdout + text).slice(0, OUTPUT_CHARACTERS_MAX);
  });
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
    const failure = code === null ? `was killed by ${killedBy}` : `exited with code ${code}`;
    const end = (): void => resolve(code === 0 ? null : failure);
    child.once('close', end);
    setTimeout(end, LAST_OUTPUT_MS).unref();
  });
  const failure = await promise;
  clearTimeout(timer);
  signal.removeEventListener('abort', cancel);
  for (const stream of streams) stream.destroy();
  return { failure, stdout, output: printable(output.replace(/\s+/g, ' ').trim()) };
}
