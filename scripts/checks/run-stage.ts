import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describeError } from '../../src/base/errors.ts';
import { countOf } from '../../src/base/quantities.ts';
import { SET_UP_REPEATED } from '../../test/wait.ts';
import { addResults, NOTHING, type Result } from './results.ts';
import { forgetResults, RESULTS_VARIABLE, readResult, resultsFolder } from './saved-results.ts';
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

export function logFileOf({ name }: Stage, directory: string): string {
  return path.join(directory, `${name.replaceAll(/[/ ]/g, '-')}.log`);
}

export async function runStage(stage: Stage, { directory, print, signal }: Surroundings): Promise<Result> {
  const { name, obstacle, files = [] } = stage;
  if (obstacle !== undefined) return { ...NOTHING, name, skipped: [`${name}: ${obstacle}`] };

  const folder = resultsFolder(stage, directory);
  const logFile = logFileOf(stage, directory);
  forgetResults(folder, files);
  mkdirSync(directory, { recursive: true });
  writeFileSync(logFile, '');
  const write = (text: string): void => {
    appendFileSync(logFile, text);
    print(text);
  };

  write(`\n== ${name}: ${stage.command.join(' ')}\n`);
  const startedMs = performance.now();
  const environment = { ...stage.environment, [RESULTS_VARIABLE]: folder };
  const succeeded = await run({ ...stage, environment }, write, signal);

  const results = files.flatMap((file) => readResult(folder, file) ?? []);
  const total = addResults(name, results);
  const failed = [...total.failed];
  const missing = stage.isSelective === true ? 0 : files.length - results.length;
  if (missing > 0) failed.push(`${name}: no result of ${countOf(missing, 'file')}`);
  if (!succeeded && failed.length === 0) {
    // Any of the files may be the cause.
    forgetResults(folder, files);
    failed.push(name);
  }

  return {
    ...total,
    seconds: (performance.now() - startedMs) / 1000,
    failed,
    repeatedSetUps: readFileSync(logFile, 'utf8').split(`\n${SET_UP_REPEATED}`).length - 1,
  };
}

/**
 * Runs its arguments, and kills their process group when its standard input closes. So no test outlives the runner, not
 * even one that was killed with SIGKILL.
 */
const LIFELINE = 'exec 3<&0 </dev/null; (read -r _ <&3; kill -KILL 0) >/dev/null 2>&1 & exec "$@" 3<&-';

/** Returns whether the command exited with code 0 within its time limit. */
async function run(stage: Stage, write: (text: string) => void, signal: AbortSignal): Promise<boolean> {
  const child = spawn('sh', ['-c', LIFELINE, 'sh', ...stage.command, ...(stage.files ?? [])], {
    cwd: ROOT,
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
  const kill = (): void => void child.stdin.destroy();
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
