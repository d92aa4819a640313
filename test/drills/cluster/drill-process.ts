import { spawn } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import type { DrillReport } from '../../../src/protocol/api/drill-report.ts';
import { PROGRAM } from '../../built-program.ts';
import type { CliResult } from '../../cli/run-cli.ts';
import { processesIn } from '../../e2e/processes.ts';
import { PHASE_MS_MAX } from '../../production/trial.ts';
import { GiveUp, until } from '../../wait.ts';

/** `etcd-mesos drill run --json`, which a test can watch and disturb. */
export interface DrillCommand {
  readonly pid: number;
  /** Waits for a line of progress, and returns the match. */
  says(pattern: RegExp, limitMs?: number): Promise<RegExpExecArray>;
  kill(signal: NodeJS.Signals): void;
  readonly ended: Promise<CliResult>;
  /** Waits for the command to exit with this code, and returns its reports. */
  reports(code: number): Promise<readonly DrillReport[]>;
}

export function startDrill(args: readonly string[], environment: NodeJS.ProcessEnv = {}): DrillCommand {
  const child = spawn(process.execPath, [PROGRAM, 'drill', 'run', '--json', '--verbose', ...args], {
    env: { PATH: process.env['PATH'], AWS_EC2_METADATA_DISABLED: 'true', ...environment },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const output = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr'] as const)
    child[name].on('data', (chunk: Buffer) => (output[name] += chunk.toString()));
  let hasEnded = false;
  const ended = new Promise<CliResult>((resolve) =>
    child.once('close', (code, signal) => {
      hasEnded = true;
      resolve({ code, signal, ...output });
    }),
  );
  onTestFinished(async () => {
    child.kill('SIGKILL');
    await ended;
  });
  return {
    pid: child.pid ?? Number.NaN,
    ended,
    kill: (signal) => void child.kill(signal),
    says: (pattern, limitMs = PHASE_MS_MAX) =>
      until(`the drill to say ${pattern}`, limitMs, () => {
        const found = pattern.exec(output.stderr.replace(/\s+/g, ' '));
        if (found === null && hasEnded) throw new GiveUp(`the drill has ended: ${output.stderr}`);
        return found;
      }),
    reports: async (expected) => {
      const { code, stdout, stderr } = await ended;
      expect(code, stderr + stdout).toBe(expected);
      expect(stdout, stderr).not.toBe('');
      return (JSON.parse(stdout) as { reports: DrillReport[] }).reports;
    },
  };
}

/** Checks that the command exits without having run a drill, and says why. */
export async function expectRefusal(command: DrillCommand, reason: RegExp, code = 1): Promise<void> {
  const ended = await command.ended;
  expect(ended.stderr.replace(/\s+/g, ' ')).toMatch(reason);
  expect(ended).toMatchObject({ code, stdout: '' });
}

/** Returns an empty directory for `--work-dir`, with a name that shells and encodings dislike. */
export function newWorkDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'etcd-mesos übung '));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }));
  return directory;
}

export const leftoversIn = (directory: string): readonly string[] => [
  ...readdirSync(directory),
  ...processesIn(directory),
];
