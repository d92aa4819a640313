import { commandName, type Message, option, sentences } from '../../base/message.ts';
import { wrongDataOf } from '../etcd-versions.ts';
import { SHARED_USER } from '../member-user.ts';
import { type Declined, NONE } from './declined.ts';
import type { OptionProblem } from './option-reading.ts';
import { OptionsError, throwIfAny } from './option-sources.ts';
import type { SchedulerOptions } from './options.ts';

/* What only the operator can choose, and has not chosen. A new cluster or archive is refused for it (rule D1). */

/** What the cluster would get without a choice. */
export interface MemberDefaults {
  /** Whether the scheduler is the DC/OS package's, and runs as the shared user. It then takes `user` too. */
  readonly sharesUser?: boolean;
  /** `null` if it is not known before a member runs. */
  readonly etcdVersion: string | null;
}

export type KeyChoice = Declined & Pick<SchedulerOptions, 'archiveKeyFile'>;

export const isKeyUnchosen = ({ archiveKeyFile, declined }: KeyChoice): boolean =>
  archiveKeyFile === null && !declined.includes('archiveKeyFile');

/** An unencrypted archive goes on, but its new second location has no key to inherit. */
export function isCopyKeyUnchosen(
  options: KeyChoice & Pick<SchedulerOptions, 'archiveCopyKeyFile'>,
): boolean {
  return options.archiveCopyKeyFile === null && isKeyUnchosen(options);
}

export const UNCHOSEN_COPY_KEY: { readonly message: string; readonly hint: Message } = {
  message: 'a new second backup location needs a file for its key',
  hint: sentences`Create one with \`openssl rand -hex 32\`, and set ${option('--archive-copy-key-file')}. For backups that any reader can open, set ${option('--archive-key-file', NONE)}.`,
};

const UNCHOSEN_KEY = unchosen(
  '--archive-key-file',
  'a file for the key of its backups',
  sentences`Set ${option('--archive-key-file')}. For a new archive, a file that does not exist is created. For backups that any reader can open, set ${option('--archive-key-file', NONE)}.`,
);

/** Only a delivery of the keys over SSH can create a user for the scheduler. */
export const UNCHOSEN_USER: OptionProblem = unchosen(
  '--user',
  `a user for its scheduler, because every task of ${SHARED_USER} could read its secrets`,
  sentences`Create a user on the agents, and set ${option('--user')} to its name. To accept the risk, set ${option('--user', SHARED_USER)}.`,
);

export function unchosenForCluster(
  options: SchedulerOptions,
  members: MemberDefaults,
): readonly OptionProblem[] {
  return [
    ...unchosenBackups(options),
    ...unchosenInZooKeeper(options),
    ...unchosenUser(options, members),
    ...unchosenEtcd(options, members),
  ];
}

function unchosenBackups(options: SchedulerOptions): readonly OptionProblem[] {
  if (options.declined.includes('archive')) return [];

  const location = unchosen(
    '--archive',
    'a backup location',
    sentences`Set ${option('--archive')} to a directory or a bucket. To run without backups, set ${option('--archive', NONE)}.`,
  );
  return [...(options.archive === null ? [location] : []), ...(isKeyUnchosen(options) ? [UNCHOSEN_KEY] : [])];
}

function unchosenInZooKeeper({
  zkState,
  zkAuthFile,
  orderKeyFile,
}: SchedulerOptions): readonly OptionProblem[] {
  if (zkState === null) return [];

  const login = unchosen(
    '--zk-auth-file',
    'a login for ZooKeeper, without which anyone can change its state',
    sentences`Write a new user:password to a file, and give it to every scheduler as ${option('--zk-auth-file')}.`,
  );
  const key = unchosen(
    '--order-key-file',
    'a file for its order key, which would otherwise lie in ZooKeeper',
    sentences`Set ${option('--order-key-file')}. A file that does not exist is created, and every scheduler needs a copy.`,
  );
  return [...(zkAuthFile === null ? [login] : []), ...(orderKeyFile === null ? [key] : [])];
}

function unchosenUser({ user }: SchedulerOptions, { sharesUser }: MemberDefaults): readonly OptionProblem[] {
  return user === null && sharesUser === true ? [UNCHOSEN_USER] : [];
}

function unchosenEtcd(options: SchedulerOptions, { etcdVersion }: MemberDefaults): readonly OptionProblem[] {
  const defect = options.allowDefectiveEtcd === 'true' ? null : wrongDataOf(etcdVersion);
  if (defect === null) return [];

  const hint = sentences`Set ${option('--etcd-binary')} to such an etcd. To accept wrong data, add ${option('--allow-defective-etcd')}.`;
  return [unchosen('--etcd-binary', `another etcd, because ${defect}`, hint)];
}

function unchosen(where: string, what: string, hint: Message): OptionProblem {
  return { code: 'missing', where, message: `a new cluster needs ${what}`, hint };
}

/** Throws one `OptionsError` with all that is missing. */
export function assertNothingUnchosen(missing: readonly OptionProblem[]): void {
  if (missing.length === 0) return;

  const hint = sentences`The short way is ${commandName('init')}, which asks what it cannot know, and makes the keys. For a cluster that has lost its state, add ${option('--bootstrap', 'adopt')}, or ${option('--bootstrap', 'restore')} if its members are lost too.`;
  throwIfAny([...missing, { code: 'missing', where: 'scheduler', message: 'no cluster was created', hint }]);
}

export const UNCHOSEN_ARCHIVE_KEY: OptionProblem = {
  ...UNCHOSEN_KEY,
  message: 'a new archive needs a file for its key',
};

export function newArchiveRefusal(location: string): OptionsError {
  const message = `no archive was found in ${location}, and ${UNCHOSEN_ARCHIVE_KEY.message}`;
  return new OptionsError([{ ...UNCHOSEN_ARCHIVE_KEY, message }]);
}
