import { expect, type TestContext } from 'vitest';
import { skipWithout } from '../../needs.ts';
import { type DrillCommand, leftoversIn, newWorkDirectory, startDrill } from './drill-process.ts';

/** Starts drills on a copy without a scheduler. `reports` also checks that nothing is left behind. */
export function startLoneCopy(context: TestContext, ...args: readonly string[]): DrillCommand {
  skipWithout(context, 'etcd', 'setpriv');
  const within = newWorkDirectory();
  const command = startDrill([...args, '--no-scheduler', '--work-dir', within]);
  return {
    ...command,
    reports: async (code) => {
      const reports = await command.reports(code);
      expect(leftoversIn(within)).toEqual([]);
      return reports;
    },
  };
}
