import { expect } from 'vitest';
import { PHASE_MS_MAX, type Trial } from './trial.ts';

/** Waits until `status` prints these words. Returns its output from there on, as one line. */
export async function awaitStatus(trial: Trial, words: string): Promise<string> {
  let printed = '';
  const read = async (): Promise<string> => {
    const { stdout, stderr } = await trial.cli('status');
    printed = `${stderr} ${stdout}`.replace(/[\s\\]+/g, ' ');
    return printed;
  };
  await expect.poll(read, { timeout: PHASE_MS_MAX, interval: 500 }).toContain(words);
  return printed.slice(printed.indexOf(words));
}

/** Runs the first command that `status` prints after these words. */
export async function followStatus(trial: Trial, words: string, ...more: readonly string[]): Promise<void> {
  const printed = await awaitStatus(trial, words);
  const command = /etcd-mesos ([^`]+)/.exec(printed)?.[1] ?? expect.unreachable(printed);
  await trial.command(...command.trim().split(' '), ...more);
}
