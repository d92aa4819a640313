import { type Command, InvalidArgumentError, Option } from 'commander';
import { baseOf, parseHttpAddress } from '../../base/http-address.ts';
import type { Message } from '../../base/message.ts';
import { type OptionKind, pathKind } from '../../protocol/options/option-kinds.ts';
import { option } from '../../protocol/options/option-spec.ts';
import type { SchedulerClient, SchedulerClientOptions } from '../../runtime/http/scheduler-client.ts';
import { addGroup, SHARED_HEADINGS } from '../help/headings.ts';
import { knownCircumstances, noteCircumstances } from './advised-options.ts';
import { dcosMode } from './dcos-mode.ts';
import { RowOption } from './option-rows.ts';
import { parsePath } from './option-values.ts';

/** The scheduler's default port. */
const API_PORT = 23_400;
const SCHEDULER_VARIABLE = 'ETCD_MESOS_SCHEDULER';
const TOKEN_FILE_VARIABLE = 'ETCD_MESOS_TOKEN_FILE';

export const addressKind: OptionKind<string> = {
  name: 'URL',
  accepts: 'an address, such as http://127.0.0.1:23400',
  schema: { type: 'string' },
  parse: (text) => {
    const url = parseHttpAddress(text, API_PORT);
    return url && { value: baseOf(url) };
  },
  format: (value) => value,
};

/**
 * Returns the URL of the scheduler on this machine. Inside the scheduler's Marathon task, uses the port that Marathon
 * assigned. The scheduler's task is recognized by the package's label or by ETCD_MESOS_MASTER. PORT_API is not enough,
 * because any task can have it.
 */
export function defaultSchedulerUrl(environment: Readonly<Record<string, string | undefined>>): string {
  const isSchedulerTask =
    environment['MARATHON_APP_LABEL_DCOS_PACKAGE_NAME'] === 'etcd' ||
    (environment['MARATHON_APP_ID'] !== undefined && environment['ETCD_MESOS_MASTER'] !== undefined);
  const ports = isSchedulerTask
    ? ['ETCD_MESOS_PORT', 'PORT_API', 'PORT0'].map((name) => environment[name])
    : [];
  return `http://127.0.0.1:${ports.find((port) => /^[1-9]\d*$/.test(port ?? '')) ?? API_PORT}`;
}

/** Returns the URL unless a command without `--scheduler` is sure to use it, with or without this environment. */
export function unlessFoundAnyway(scheduler: string): string | undefined {
  const isOverridden = process.env[SCHEDULER_VARIABLE] !== undefined;
  const isDefault = scheduler === defaultSchedulerUrl(process.env) && !isOverridden;
  return isDefault || dcosMode() !== null ? undefined : scheduler;
}

export interface ConnectionFlags {
  readonly scheduler: string;
  readonly tokenFile?: string;
}

/** The flags of a read-only command. */
export interface QueryFlags extends ConnectionFlags {
  readonly json?: true;
}

export function addQueryOptions(command: Command): Command {
  return addConnectionOptions(command.option('--json', 'Print the API response as JSON'));
}

/** Adds the options of {@link ConnectionFlags}. Every command that talks to the scheduler has them. */
export function addConnectionOptions(command: Command): Command {
  return addGroup(command, SHARED_HEADINGS.scheduler, () =>
    command
      .addOption(schedulerOption().default(defaultSchedulerUrl(process.env)))
      .addOption(new RowOption(TOKEN_FILE, TOKEN_FILE.about)),
  );
}

/** Rewords the options of {@link addConnectionOptions} for a command that a backup follower answers too. */
export function mentionFollower(command: Command): Command {
  if (dcosMode() !== null) return command;

  for (const flag of command.options) {
    if (flag.helpGroupHeading === SHARED_HEADINGS.scheduler) flag.helpGroup(SHARED_HEADINGS.archiver);
    if (flag.name() === 'scheduler') {
      flag.description = `Address of its API; or set ${SCHEDULER_VARIABLE}`;
      flag.defaultValueDescription = `${flag.defaultValue}, or else a backup follower on this host`;
    }
  }
  return command;
}

const SCHEDULER = option({
  name: 'scheduler',
  group: 'usual',
  kind: addressKind,
  otherwise: 'the scheduler on this machine',
  about: `Address of the scheduler’s API; or set ${SCHEDULER_VARIABLE}`,
});

const TOKEN_FILE = option({
  name: 'token-file',
  group: 'usual',
  kind: pathKind,
  whenAbsent: 'the token in ETCD_MESOS_API_TOKEN',
  about: `File with the API token; default: ${TOKEN_FILE_VARIABLE}, or the token in ETCD_MESOS_API_TOKEN`,
});

function schedulerOption(): Option {
  if (dcosMode() === null) return new RowOption(SCHEDULER, SCHEDULER.about);

  return new Option('--scheduler <url>').hideHelp().argParser(() => {
    throw new InvalidArgumentError(
      'dcos etcd connects only to the attached cluster. Select a service with --name.',
    );
  });
}

/** The `--etcd-password-file` option, for commands that write to the running cluster. */
export function etcdPasswordOption(description: string): Option {
  return new Option('--etcd-password-file <file>', description).argParser(parsePath);
}

/** Lets the commands that we print reach the same scheduler. */
export function noteConnection({ scheduler, tokenFile }: ConnectionFlags): void {
  noteCircumstances({ scheduler: unlessFoundAnyway(scheduler), tokenFile });
}

/** Call this once in a command, because the token file may be a pipe. */
export async function connect(flags: ConnectionFlags, ifAbsent?: Message): Promise<SchedulerClient> {
  const { createSchedulerClient, followerRoute } = await import('../../runtime/http/scheduler-client.ts');
  noteConnection(flags);
  noteCircumstances({ configuration: { kind: 'scheduler-flags' } });

  const { scheduler, tokenFile } = flags;
  const token = await tokenOf(tokenFile);
  const { directory, isFollower } = knownCircumstances();
  const target = (await dcosMode()?.route()) ?? (isFollower ? followerRoute(scheduler) : scheduler);
  const absenceAdvice =
    directory && !isFollower
      ? await (await import('../../install/setup/platform-name.ts')).absenceAdviceOf(directory)
      : ifAbsent;
  return createSchedulerClient(target, {
    retryDuringRestart: true,
    absenceAdvice,
    onLearned: noteCircumstances,
    ...token,
  });
}

/** Prints the answer to a GET request: unchanged with `--json`, and otherwise as lines. */
export async function printAnswer(
  flags: QueryFlags,
  path: string,
  linesOf: (answer: unknown) => readonly string[],
): Promise<void> {
  const text = await (await connect(flags)).text(path);
  process.stdout.write(flags.json === true ? text : [...linesOf(JSON.parse(text)), ''].join('\n'));
}

async function tokenOf(
  file: string | undefined,
): Promise<Pick<SchedulerClientOptions, 'token' | 'tokenFile' | 'tokenError'>> {
  const { readToken, tokenIn } = await import('../../runtime/http/api-token.ts');
  if (file === undefined) return { token: tokenIn(process.env) };
  try {
    return { token: await readToken(file), tokenFile: file };
  } catch (tokenError) {
    // The environment may name a file that this user cannot read. Most queries do not need it.
    if (file !== process.env[TOKEN_FILE_VARIABLE] || !(tokenError instanceof Error)) throw tokenError;
    return { token: tokenIn(process.env), tokenError };
  }
}
