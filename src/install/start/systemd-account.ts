import { isProgramOption } from '../../protocol/options/option-groups.ts';
import { programWords } from '../../runtime/machine/installation.ts';
import { attempt } from '../../runtime/machine/run-program.ts';
import { SetupError } from '../setup/setup.ts';
import { type Unit, userOf, withSearchPath } from '../setup/systemd.ts';
import type { Settings, Step } from './platform.ts';
import { run } from './programs.ts';
import { commandStep, when } from './steps.ts';
import { type Assignment, lastValue, listedWords, parseUnit } from './systemd-drop-ins.ts';
import type { InstalledUnit } from './systemd-host.ts';

/* Finds out as whom a service runs, and tries its files as that user. */

export interface Account {
  /** The user that the unit itself names. A drop-in may name another. */
  readonly unitUser: string;
  /** The user that the service runs as, and that owns its files. */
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
export async function accountOf(
  service: string,
  { text, dropIns }: InstalledUnit,
  preferredUid?: number,
): Promise<Account> {
  const unitUser = lastValue(parseUnit(text, service), 'User') || userOf(service);
  const effective = (lastValue(dropIns, 'User') ?? unitUser) || 'root';
  const present = await lookUp('passwd', effective);
  if (present !== null) return { unitUser, user: present.name, uid: present.id, create: [] };
  if (effective !== unitUser) {
    throw new SetupError(
      'check-failed',
      `a drop-in runs ${service} as ${effective}, but there is no such user`,
      {
        hint: 'The service was left as it is. Create the user, or correct the drop-in, and repeat your command.',
      },
    );
  }

  const isFree = preferredUid !== undefined && (await lookUp('passwd', `${preferredUid}`)) === null;
  const flags = [
    '--system',
    '--no-create-home',
    '--shell=/usr/sbin/nologin',
    ...when(isFree, `--uid=${preferredUid}`),
  ];
  const create = [commandStep('useradd', ...flags, unitUser)];
  return { unitUser, user: unitUser, uid: isFree ? preferredUid : null, create };
}

/** Returns `null` if there is no such user or group. */
export async function lookUp(
  database: 'passwd' | 'group',
  key: string,
): Promise<{ readonly name: string; readonly id: number } | null> {
  const { code, stdout, failure } = await attempt(['getent', database, key]);
  if (code === 2) return null;
  if (failure !== null) throw new SetupError('step-failed', `getent cannot look up ${key}: ${failure}`);
  const [name = '', , id] = stdout.split(':');
  return { name, id: Number(id) };
}

export interface Needs {
  /** The files and programs outside the service's own folder, by option. */
  readonly outside: Settings;
  /** Folders in which another user has written for the service. */
  readonly inherited: readonly string[];
}

const NOBODY = 65_534;
const TRIAL_MS_MAX = 60_000;
const FIND_PROGRAM =
  'test -x "$(command -v "$0")" || { echo "it is no executable file, with PATH=$PATH" >&2; exit 1; }';
const FIND_CLOSED = `closed=$(find -H "$0" -maxdepth 3 -name lost+found -prune -o \\( -type f ! -readable -o -type d ! -writable \\) -print -quit)
test -z "$closed" || { echo "$closed is closed to that user. Stop the service, and run: chown -RH $1 $0" >&2; exit 1; }`;

/**
 * Opens what the service needs, as its user, with its groups and with its PATH.
 * @param assignments of the unit and its drop-ins
 */
export async function checkAccess(
  { searchPath }: Unit,
  account: Account,
  assignments: readonly Assignment[],
  { outside, inherited }: Needs,
): Promise<{ readonly problems: readonly string[]; readonly notes: readonly string[] }> {
  const { user, uid } = account;
  const groups = await groupsOf(account, assignments);
  if (typeof groups === 'string') return { problems: [`there is no group ${groups}`], notes: [] };

  const identity = [`--reuid=${uid ?? NOBODY}`, `--regid=${groups[0]}`, `--groups=${groups.join()}`];
  const tryAsUser = async (words: readonly string[]): Promise<string | null> => {
    const command = ['setpriv', ...identity, 'env', '-i', '-C', '/', ...withSearchPath(searchPath, words)];
    return (await attempt(command, { timeoutMs: TRIAL_MS_MAX })).failure;
  };
  const obstacle = await tryAsUser(['true']);
  if (obstacle !== null)
    return { problems: [], notes: [`The files were not opened as the user ${user}: ${obstacle}`] };

  const trials = [{ what: 'run etcd-mesos', words: [...programWords(), '--version'] }];
  for (const [option, file] of Object.entries(outside)) {
    if (isProgramOption(option))
      trials.push({ what: `run ${file} (--${option})`, words: ['sh', '-c', FIND_PROGRAM, file] });
    else trials.push({ what: `read ${file} (--${option})`, words: ['head', '-c1', file] });
  }
  for (const folder of inherited)
    trials.push({ what: `use ${folder}`, words: ['sh', '-c', FIND_CLOSED, folder, user] });

  const problems: string[] = [];
  for (const { what, words } of trials) {
    const failure = await tryAsUser(words);
    if (failure !== null) problems.push(`the user ${user} cannot ${what}: ${failure}`);
  }
  return { problems, notes: [] };
}

/** Returns the IDs with the primary group first, or the name of a group that does not exist. */
async function groupsOf(
  { user, create }: Account,
  assignments: readonly Assignment[],
): Promise<readonly number[] | string> {
  const ids = create.length > 0 ? [NOBODY] : (await run(['id', '-G', user])).split(' ').map(Number);
  const primary = lastValue(assignments, 'Group');
  const named = [...(primary ? [primary] : []), ...listedWords(assignments, 'SupplementaryGroups')];

  for (const name of named) {
    // The user's own group is created with the user.
    if (name === user && create.length > 0) continue;
    const group = await lookUp('group', name);
    if (group === null) return name;
    if (name === primary) ids[0] = group.id;
    else ids.push(group.id);
  }
  return ids;
}
