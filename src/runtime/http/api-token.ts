import { describeError } from '../../base/errors.ts';
import { secretProblem } from '../../text/secret-text.ts';
import { readTextFile } from '../machine/text-file.ts';
import { SchedulerClientError } from './scheduler-client.ts';

/** Reads the API token. Rejects with a {@link SchedulerClientError} (`token-unreadable`) on failure. */
export async function readToken(file: string): Promise<string> {
  let token: string;
  try {
    token = (await readTextFile(file)).trim();
  } catch (cause) {
    throw unreadable(file, describeError(cause), cause);
  }
  const problem = secretProblem(token, 'header');
  if (problem !== null) throw unreadable(file, `it ${problem}`, undefined);
  return token;
}

/** Returns the API token in ETCD_MESOS_API_TOKEN, or `null` if the variable is unset or empty. */
export function tokenIn(environment: Readonly<Record<string, string | undefined>>): string | null {
  const token = environment['ETCD_MESOS_API_TOKEN']?.trim() ?? '';
  if (token === '') return null;
  const problem = secretProblem(token, 'header');
  if (problem === null) return token;
  throw new SchedulerClientError('token-unreadable', `ETCD_MESOS_API_TOKEN ${problem}`, {
    hint: 'The variable must contain only the scheduler’s API token.',
  });
}

function unreadable(file: string, reason: string, cause: unknown): SchedulerClientError {
  return new SchedulerClientError('token-unreadable', `the token file ${file} cannot be used: ${reason}`, {
    cause,
    hint: 'The file must contain only one token from the scheduler’s --api-token-file or --api-roles-file.',
  });
}
