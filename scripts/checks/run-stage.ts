import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describeError } from '../../src/base/errors.ts';
import { SET_UP_REPEATED } from '../../test/wait.ts';
import { NOTHING, type Result, readCounts } from './results.ts';
import type { Stage } from './stages.ts';

export const ROOT = path.resolve(import.meta.dirname, '../..');

/** A process that a stage has left behind may hold its output open for good. */
const LAST_OUTPUT_MS = 2_000;

export interface Surroundings {
  /** Where logs and results are kept. */
  readonly directory: string;
  /** Gets the stage's output as it arrives. */
  readonly print: (text: string) => void;
  /** Kills the stage with all its processes. */
  readonly signal: AbortSignal;
}

export const logFileOf = ({ name }: Stage, directory: string): string =>
  path.join(directory, `${name.replaceAll('/', '-')}.log`);

export async function runStage(stage: Stage, { directory, print, signal }: Surroundings): Promise<Result> {
  const { name, obstacle, hasTests } = stage;
  if (obstacle !== undefined) return { ...NOTHING, name, seconds: 0, skipped: [`${name}: ${obstacle}`] };
  const logFile = logFileOf(stage, directory);
  const resultsFile = logFile.replace(/log$/, `${process.pid}.json`);
  mkdirSync(directory, { recursive: true });
  writeFileSync(logFile, '');
  const write = (text: string): void => {
    appendFileSync(logFile, text);
    print(text);
  };
  write(`\n== ${name}: ${stage.command.join(' ')}\n`);
  const startedMs = performance.now();
  const reporting = hasTests ? ['--reporter=json', `--outputFile.json=${resultsFile}`] : [];
  const succeeded = await run({ ...stage, command: [...stage.command, ...reporting] }, write, signal);
  const counts = hasTests ? readCounts(resultsFile, ROOT) : NOTHING;
  rmSync(resultsFile, { force: true });
  return {
    ...counts,
    name,
    seconds: (performance.now() - startedMs) / 1000,
    failed: succeeded || counts.failed.length > 0 ? counts.failed : [name],
    repeatedSetUps: readFileSync(logFile, 'utf8').split(`\n${SET_UP_REPEATED}`).length - 1,
  };
}

/** Returns whether the command exited with code 0 within its time limit. */
async function run(stage: Stage, write: (text: string) => void, signal: AbortSignal): Promise<boolean> {
  const [program = '', ...args] = stage.command;
  const child = spawn(program, args, {
    cwd: ROOT,
    stdio: ['ignore', 'pipe', 'pipe'],
    env: {
      ...process.env,
      ...stage.environment,
      PATH: `${path.join(ROOT, 'node_modules/.bin')}:${process.env['PATH'] ?? ''}`,
    },
    // In a group of their own, all of the stage's processes can be killed.
    detached: true,
  });
  const outputs = [child.stdout, child.stderr];
  for (const output of outputs) output.setEncoding('utf8').on('data', write);
  const kill = (): void => {
    const isRunning = child.exitCode === null && child.signalCode === null;
    if (child.pid !== undefined && isRunning) process.kill(-child.pid, 'SIGKILL');
  };
  const timer = setTimeout(() => {
    write(`\n${stage.name} was stopped after its limit of ${stage.limitMin} minutes\n`);
    kill();
  }, stage.limitMin * 60_000);
  signal.addEventListener('abort', kill);
  try {
    const exited = once(child, 'exit').then(() => sleep(LAST_OUTPUT_MS, undefined, { ref: false }));
    await Promise.race([once(child, 'close'), exited]);
    return child.exitCode === 0;
  } catch (error) {
    write(`${stage.name} could not be started: ${describeError(error)}\n`);
    return false;
  } finally {
    clearTimeout(timer);
    signal.removeEventListener('abort', kill);
    for (const output of outputs) output.destroy();
  }
}
