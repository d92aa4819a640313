import path from 'node:path';
import { ARCHIVE_KEY } from '../../backup/format/object-keys.ts';
import { lineOf, quote } from '../../base/shell-quote.ts';
import { SERVICE_NAME_FILE } from '../../protocol/delivered-keys.ts';
import { SHARED_USER } from '../../protocol/member-user.ts';
import type { AgentKeys } from './key-sets.ts';
import { USER_SHELL, userIdOf } from './users.ts';

/*
 * The shell scripts that run on an agent, as root or with sudo. A delivery takes nothing from the keys' former owner,
 * whose task may have to start again: it lets the new user's group read them too. A hand-over ends that.
 */

/** A delivery prints this line if the keys keep a former owner. */
export const SHARED_NOTE = 'The former owner keeps the keys until the new task runs.';

export const AS_ROOT = 'sudo=sudo; [ "$(id -u)" != 0 ] || sudo=';

/** Keeps a name that begins with a dash from being read as an option. */
const asOperand = (name: string): string => (name.startsWith('-') ? `./${name}` : name);

/** The command that writes the input of {@link deliveryScriptOf}. */
export function packCommandOf({ from, files }: AgentKeys): string {
  return `tar -chf - -C ${lineOf([from, ...files.map(({ file }) => asOperand(file))])}`;
}

export function deliveryScriptOf(set: AgentKeys): readonly string[] {
  return [
    // A node on this agent hides /dev/shm from its pods.
    'set -e; draft=$(mktemp -d -p /dev/shm 2>/dev/null || mktemp -d); trap "rm -r $draft" EXIT',
    'cd "$draft"; tar -xf -',
    `echo ${quote(set.service)} >${SERVICE_NAME_FILE}; user=${quote(set.user)}; ${AS_ROOT}`,
    ...refuseOtherKeys(set),
    'id "$user" >/dev/null 2>&1 ||',
    `  $sudo useradd -r -u ${userIdOf(set.user)} -K SYS_UID_MAX=65533 -U -s ${USER_SHELL} "$user"`,
    ...installFiles(set),
    ...(set.places ?? []).flatMap(preparePlace),
  ];
}

/** Compares only the characters of a key, so that its line ends and its encoding do not count. */
function refuseOtherKeys({ identity, onAgents }: AgentKeys): readonly string[] {
  const names = [...(identity === undefined ? [] : [identity]), SERVICE_NAME_FILE];
  return [
    `to=${quote(onAgents)}; key() { $sudo cat "$1" | LC_ALL=C tr -cd A-Za-z0-9+/; }`,
    `for name in ${lineOf(names.map(asOperand))}; do`,
    '  $sudo test ! -e "$to/$name" || [ "$(key "$name")" = "$(key "$to/$name")" ] ||',
    '    { echo "This agent has the keys of another cluster in $to." >&2; exit 1; }; done',
  ];
}

function installFiles({ files, identity = SERVICE_NAME_FILE }: AgentKeys): readonly string[] {
  const folderOf = (name: string): string =>
    path.dirname(name) === '.' ? '"$to"' : `"$to"/${quote(path.dirname(name))}`;
  const all: AgentKeys['files'] = [...files, { file: SERVICE_NAME_FILE, secret: '' }];
  const folders = new Set(all.map(({ file }) => folderOf(file)));
  const installs = Map.groupBy(
    all,
    ({ file, isProgram }) => `-m ${isProgram ? '"u=rx,$group"' : '"u=r,$group"'} -t ${folderOf(file)}`,
  );

  return [
    `uid=$(id -u "$user"); owner=$($sudo stat -c %u "$to"/${quote(identity)} 2>/dev/null || echo "$uid")`,
    `group=g=; [ "$owner" = "$uid" ] || { group=g=u; echo ${SHARED_NOTE}; }`,
    // Before coreutils 8.23, as on CentOS 7, `install -D -t` does not create the folder.
    ...[...folders].map((folder) => `$sudo test -d ${folder} || $sudo install -d -m 755 ${folder}`),
    ...[...installs].map(
      ([flags, own]) =>
        `$sudo install -o "$owner" -g "$(id -g "$user")" ${flags} ${lineOf(own.map(({ file }) => asOperand(file)))}`,
    ),
  ];
}

/**
 * Gives an empty backup location to the user. Backups stay their owner's, because a scheduler may still write them (rule
 * H8), but root must be able to hand them over. A bare mount point stays root's, or the scheduler would fill that disk.
 */
function preparePlace(place: string): readonly string[] {
  return [
    `place=${quote(place)}; denied="Root cannot give $place to $user. On its file server, run chown -hR $uid on it."`,
    'if ! $sudo test -d "$place" || { findmnt -s "$place" >/dev/null 2>&1 && ! mountpoint -q "$place"; }; then',
    '  echo "$place is missing or not mounted. Mount it, and deliver the keys again."',
    'elif [ "$($sudo stat -Lc %u "$place")" = "$uid" ]; then :',
    `elif ! $sudo test -e "$place"/${ARCHIVE_KEY}; then`,
    '  [ "$($sudo ls -A "$place" 2>&1 | grep -cvx lost+found)" = 0 ] && $sudo chown "$uid" "$place" ||',
    '    echo "$place keeps its owner. $user, whose ID is $uid, must be able to write there."',
    'else probe=$place/.owner-$$; $sudo install -o "$uid" /dev/null "$probe" && denied=; $sudo rm -f "$probe"',
    '  [ -z "$denied" ] || { echo "$denied" >&2; exit 1; }',
    '  echo "The backups in $place keep their owner for now. For a restore, run: chown -hR $uid $place/."; fi',
  ];
}

/** `chown` changes a directory after its content, so the owner of a location tells whether it is done. */
export function handOverScriptOf({ user, onAgents, files, places = [] }: AgentKeys): readonly string[] {
  const names = lineOf([...files.map(({ file }) => asOperand(file)), SERVICE_NAME_FILE]);
  return [
    `set -e; user=${quote(user)}; uid=$(id -u "$user"); to=${quote(onAgents)}; ${AS_ROOT}`,
    ...places.flatMap((place) => [
      `place=${quote(place)}; if [ "$($sudo stat -Lc %u "$place")" != "$uid" ] && $sudo test -e "$place"/${ARCHIVE_KEY}`,
      'then $sudo chown -hR "$uid" "$place/."; fi',
    ]),
    `for name in ${names}; do`,
    '  if $sudo test -e "$to/$name"; then $sudo chown "$uid" "$to/$name"; $sudo chmod go= "$to/$name"; fi; done',
    // These are keys that the options have ceased to name.
    `$sudo find "$to/" -type f -user ${SHARED_USER} -exec chown "$uid" {} +`,
  ];
}
