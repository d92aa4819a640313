import { expect } from 'vitest';
import { until } from '../wait.ts';
import { PHASE_MS_MAX, type Trial } from './trial.ts';

/** Waits until `status` prints these words. Returns its output from there on, as one line. */
export async function awaitStatus(trial: Trial, words: string): Promise<string> {
  return await until(`status to say "${words}"`, PHASE_MS_MAX, async () => {
    const printed = (await trial.cli('status')).stdout.replace(/[\s\\]+/g, ' ');
    return printed.includes(words) && printed.slice(printed.indexOf(words));
  });
}

/** Runs the first command that `status` prints after these words. */
export async function followStatus(trial: Trial, words: string, ...more: readonly string[]): Promise<void> {
  const printed = await awaitStatus(trial, words);
  const command = /etcd-mesos ([^`]+)/.exec(printed)?.[1] ?? expect.unreachable(printed);
  await trial.command(...command.trim().split(' '), ...more);
}
