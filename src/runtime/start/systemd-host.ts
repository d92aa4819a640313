import { existsSync } from 'node:fs';
import { readFile, readlink } from 'node:fs/promises';
import { hasCode } from '../../base/errors.ts';
import { lineOf } from '../../base/shell-quote.ts';
import { isProgramOption } from '../../protocol/options/option-groups.ts';
import { programWords } from '../machine/installation.ts';
import { listeningUrls } from '../machine/listening-urls.ts';
import { unlessAbsent } from '../machine/unless-absent.ts';
import { SetupError } from '../setup/setup.ts';
import { type Unit, unitFileOf, userOf } from '../setup/systemd.ts';
import type { Exit, Settings, Step } from './platform.ts';
import { attempt, run } from './programs.ts';
import { commandStep, when } from './steps.ts';

/* Asks this host about a service and its user. */

export function assertRoot(service: string): void {
  if (process.getuid?.() === 0) return;
  throw new SetupError('step-failed', `only root can install ${service}`, { hint: 'Repeat this with sudo.' });
}

export async function propertyOf(service: string, name: string): Promise<string> {
  return (await run(['systemctl', 'show', `--property=${name}`, '--value', service])).trim();
}

/**
 * Until the service's process has a port, whatever answers at its address is another server. Returns `null` if the
 * process has ended, or if root may not inspect it, as in a container.
 */
export async function portsOf(service: string): Promise<readonly string[] | null> {
  const pid = Number(await propertyOf(service, 'MainPID'));
  try {
    await readlink(`/proc/${pid}/exe`);
    return await listeningUrls(pid);
  } catch (error) {
    if (hasCode(error, 'ENOENT', 'ESRCH', 'EACCES')) return null;
    throw error;
  }
}

export const journalOf = (service: string): readonly string[] => ['journalctl', '--unit', service];

export async function processOf(service: string): Promise<'running' | 'stopped' | Exit> {
  const state = await propertyOf(service, 'SubState');
  if (state === 'running') return 'running';
  if (!/failed|auto-restart/.test(state)) return 'stopped';
  // After a signal, the status is that signal's number.
  const hasExited = (await propertyOf(service, 'ExecMainCode')) === '1';
  const code = hasExited ? Number(await propertyOf(service, 'ExecMainStatus')) : null;
  const invocation = `_SYSTEMD_INVOCATION_ID=${await propertyOf(service, 'InvocationID')}`;
  // The journal may not find out the unit of a process that has already ended, but it knows its ID.
  const byPid = [`_PID=${await propertyOf(service, 'ExecMainPID')}`, `SYSLOG_IDENTIFIER=${service}`];
  const { stdout, failure } = await attempt([
    'journalctl',
    '--quiet',
    '--output=cat',
    '--lines=20',
    invocation,
    '+',
    ...byPid,
  ]);
  const message = failure ?? stdout.replaceAll(/^\{.*\n/gm, '').trim();
  return { code, report: `${message}\nFor its log, run: ${lineOf(journalOf(service))}` };
}

export interface Account {
  readonly user: string;
  /** `null` if it will be chosen when the user is created. */
  readonly uid: number | null;
  /** Empty if the user exists. */
  readonly create: readonly Step[];
}

/**
 * An installed service keeps its user, who owns its files.
 * @param preferredUid the owner of the backups. With that ID, a new user takes nothing from a scheduler that still lives.
 */
export async function accountOf(service: string, preferredUid?: number): Promise<Account> {
  const unit = await unlessAbsent(readFile(unitFileOf(service), 'utf8'));
  const user = /^User=(.+)$/m.exec(unit ?? '')?.[1] ?? userOf(service);
  const present = await idIn('passwd', user);
  if (present !== null) return { user, uid: present, create: [] };
  const isFree = preferredUid !== undefined && (await idIn('passwd', `${preferredUid}`)) === null;
  const flags = [
    '--system',
    '--no-create-home',
    '--shell=/usr/sbin/nologin',
    ...when(isFree, `--uid=${preferredUid}`),
  ];
  return { user, uid: isFree ? preferredUid : null, create: [commandStep('useradd', ...flags, user)] };
}

/** Returns `null` if there is no such user or group. */
export async function idIn(database: 'passwd' | 'group', key: string): Promise<number | null> {
  const { code, stdout, failure } = await attempt(['getent', database, key]);
  if (code === 2) return null;
  if (failure !== null) throw new SetupError('step-failed', `getent cannot look up ${key}: ${failure}`);
  return Number(stdout.split(':')[2]);
}

const NOBODY = 65_534;

/**
 * Opens what lies outside the service's own folder, as its user and with its PATH.
 * @param outside the files, by option
 */
export async function checkAccess(
  { service, searchPath }: Unit,
  { user, uid, create }: Account,
  outside: Settings,
): Promise<{ readonly problems: readonly string[]; readonly notes: readonly string[] }> {
  const groups =
    create.length === 0
      ? [`--regid=${(await run(['id', '-g', user])).trim()}`, '--init-groups']
      : [`--regid=${NOBODY}`, '--clear-groups'];
  const asUser = [
    'setpriv',
    `--reuid=${uid ?? NOBODY}`,
    ...groups,
    'env',
    '-i',
    '-C',
    '/',
    `PATH=${searchPath}`,
  ];
  const { failure: obstacle } = await attempt([...asUser, 'true']);
  if (obstacle !== null)
    return { problems: [], notes: [`The files were not opened as the user ${user}: ${obstacle}`] };
  const findProgram =
    'test -x "$(command -v "$0")" || { echo "it is no executable file, with PATH=$PATH" >&2; exit 1; }';
  const trials = [
    { what: 'run etcd-mesos', words: [...programWords(), '--version'] },
    ...Object.entries(outside).map(([option, file]) =>
      isProgramOption(option)
        ? { what: `run ${file} (--${option})`, words: ['sh', '-c', findProgram, file] }
        : { what: `read ${file} (--${option})`, words: ['head', '-c1', file] },
    ),
  ];
  const failures: string[] = [];
  for (const { what, words } of trials) {
    const { failure } = await attempt([...asUser, ...words]);
    if (failure !== null) failures.push(`the user ${user} cannot ${what}: ${failure}`);
  }
  // `systemctl edit` may have given the service other rights.
  const isEdited = existsSync(`${unitFileOf(service)}.d`) && (await hasOtherRights(service, user));
  return isEdited ? { problems: [], notes: failures } : { problems: failures, notes: [] };
}

async function hasOtherRights(service: string, user: string): Promise<boolean> {
  const groups = (await propertyOf(service, 'Group')) + (await propertyOf(service, 'SupplementaryGroups'));
  return groups !== '' || (await propertyOf(service, 'User')) !== user;
}
