import { type Command, InvalidArgumentError, Option } from 'commander';
import { baseOf, parseHttpAddress } from '../../base/http-address.ts';
import type { SchedulerClient } from '../../runtime/http/scheduler-client.ts';

/** The scheduler's default port. */
const API_PORT = 23_400;
export const DEFAULT_URL = `http://127.0.0.1:${API_PORT}`;

export interface ConnectionFlags {
  readonly scheduler: string;
  readonly tokenFile?: string;
}

/** The flags of a read-only command. */
export interface QueryFlags extends ConnectionFlags {
  readonly json?: true;
}

export function addQueryOptions(command: Command): Command {
  return command.option('--json', 'Print the API response as JSON').addOption(schedulerOption());
}

export function schedulerOption(): Option {
  return new Option('--scheduler <url>', 'Address of the scheduler’s API')
    .env('ETCD_MESOS_SCHEDULER')
    .default(DEFAULT_URL)
    .argParser((text) => {
      const url = parseHttpAddress(text, API_PORT);
      if (url !== null) return baseOf(url);
      throw new InvalidArgumentError('It must be an address, such as http://127.0.0.1:23400.');
    });
}

/** The `--token-file` option, for commands that need the API token when run from another machine. */
export function tokenFileOption(): Option {
  return new Option(
    '--token-file <path>',
    'File with the API token; not needed if you run this command on the scheduler’s machine',
  ).env('ETCD_MESOS_TOKEN_FILE');
}

export async function connect({ scheduler, tokenFile }: ConnectionFlags): Promise<SchedulerClient> {
  const { createSchedulerClient, readToken } = await import('../../runtime/http/scheduler-client.ts');
  const token = tokenFile === undefined ? null : await readToken(tokenFile);
  return createSchedulerClient(scheduler, { retryDuringRestart: true, token });
}
