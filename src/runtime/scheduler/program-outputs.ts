import { remember } from '../../base/newest-entries.ts';
import type { ProgramOutput } from '../../protocol/api/view.ts';

/**
 * Keeps what an operator's programs have printed. The output may contain passwords, so it never becomes part of an
 * error, which would reach the public status and the cluster record, or of the log, which Mesos serves with the sandbox.
 * It goes only to API callers who have the token.
 */
export interface ProgramOutputs {
  /** @param output the end of a failed run's output, or `null` after a successful run */
  note(run: Omit<ProgramOutput, 'output'>, output: string | null): void;
  /** The output of each program's latest run for each host, if that run has failed. */
  list(): readonly ProgramOutput[];
}

export function createProgramOutputs(): ProgramOutputs {
  const latest = new Map<string, ProgramOutput>();
  return {
    note: ({ option, hostname }, output) => {
      const key = `${option} ${hostname}`;
      if (output === null || output === '') latest.delete(key);
      else remember(latest, key, { option, hostname, output });
    },
    list: () => [...latest.values()],
  };
}
