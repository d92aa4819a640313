import { lineOf, quote } from '../../base/shell-quote.ts';
import type { KeyUser, Leftovers } from './leftovers.ts';

/* Looks at what a host has of some leftovers. Its script runs as root, and changes nothing. */

/** The folder in a node's directory that `node.sh` fills. */
export const NODE_STATE = 'running-node';

export interface FoundFile {
  /** Relative to its folder. */
  readonly name: string;
  /** Its SHA-256, or an empty text if it is no regular file. */
  readonly digest: string;
  /** Its inode and its time, which are the same on every host that mounts it. */
  readonly stamp: string;
}

export interface FoundUser {
  readonly id: number;
  readonly shell: string;
  readonly hasProcess: boolean;
  readonly sharesGroup: boolean;
  /** The backup directories in which it owns something, or which cannot be read now. */
  readonly places: readonly string[];
  /** Its files in /etc and in the key folders. */
  readonly files: readonly string[];
}

export interface Survey {
  filesIn(folder: string): readonly FoundFile[];
  runs(app: string): boolean;
  /** Returns `null` if no node's keys are there. */
  nodeIn(home: string): { readonly authorityDigest: string; readonly isRunning: boolean } | null;
  user(name: string): FoundUser | null;
}

/** Each fact has a kind, a subject and a value. A zero byte comes before each, because a login may print text too. */
const DEFINE_FACT = `fact() { printf '\\0%s\\0%s\\0%s' "$1" "$2" "$3"; }`;
const FACT = /\0([^\0]*)\0([^\0]*)\0([^\0]*)/g;

const DESCRIBE_FILES = `set -e; ${DEFINE_FACT}; for name; do
  digest=; if [ -f "$name" ] && [ ! -L "$name" ]; then digest=$(sha256sum <"$name"); fi
  fact file "$0" "$(stat -c %i:%Y "$name") \${digest%% *} \${name#./}"; done`;

/** Succeeds only if it is certain that the user with the ID $1 owns nothing in the backup directory $0. */
const OWNS_NOTHING = `! findmnt -s "$0" >/dev/null 2>&1 || mountpoint -q "$0" || exit 1
  LC_ALL=C ls -d "$0" 2>&1 | grep -q "No such file" ||
    { own=$(find -H "$0" -maxdepth 3 -uid "$1" -print -quit) && [ -z "$own" ]; }`;

export function surveyScriptOf({ folders, nodeHomes, users }: Leftovers): readonly string[] {
  const paths = folders.map(({ path }) => `${path}/`);
  return [
    `set -e; ${DEFINE_FACT}`,
    ...folders.flatMap(({ path }) => [
      `folder=${quote(path)}; if [ -d "$folder" ]; then cd "$folder"`,
      `  find . ! -type d -exec sh -c ${quote(DESCRIBE_FILES)} "$folder" {} +; fi`,
    ]),
    ...[...new Set(folders.flatMap(({ apps }) => apps))].map(
      (app) =>
        `if grep -qszxF ${quote(`MARATHON_APP_ID=${app}`)} /proc/[0-9]*/environ; then fact task ${quote(app)}; fi`,
    ),
    ...nodeHomes.flatMap(({ path }) => [
      `home=${quote(path)}; if [ -f "$home/${NODE_STATE}/ca.crt" ]; then`,
      `  fact node "$home" "$(sha256sum <"$home/${NODE_STATE}/ca.crt" | cut -c -64)"`,
      '  [ ! -e "$home/lock" ] || flock -n "$home/lock" true || fact locked "$home"; fi',
    ]),
    ...users.flatMap((user) => userLines(user, paths)),
  ];
}

function userLines({ name, places }: KeyUser, folders: readonly string[]): readonly string[] {
  return [
    `user=${quote(name)}; if entry=$(getent passwd "$user"); then`,
    '  fact user "$user" "$entry"; uid=$(id -u "$user"); gid=$(id -g "$user")',
    '  if grep -qsE "^Uid:.*[[:space:]]$uid([[:space:]]|$)" /proc/[0-9]*/status; then fact process "$user"; fi',
    '  members=$(getent group "$gid" | cut -d : -f 4); count=$(cut -d : -f 4 /etc/passwd | grep -cx "$gid" || :)',
    '  [ -z "$members" ] && [ "$count" -le 1 ] || fact group "$user"',
    `  for place in ${lineOf(places)}; do`,
    `    timeout -s KILL 15 sh -c ${quote(OWNS_NOTHING)} "$place" "$uid" >/dev/null 2>&1 || fact place "$user" "$place"`,
    '  done',
    `  for folder in /etc/ ${lineOf(folders)}; do [ ! -d "$folder" ] ||`,
    '    find "$folder" -ignore_readdir_race -xdev \\( -uid "$uid" -o -gid "$gid" \\) -printf "\\000owns\\000$user\\000%p"',
    '  done; fi',
  ];
}

export function parseSurvey(printed: string): Survey {
  const facts = [...printed.matchAll(FACT)];
  const valuesOf = (kind: string, subject: string): readonly string[] =>
    facts.filter((fact) => fact[1] === kind && fact[2] === subject).map(([, , , value = '']) => value);
  const holds = (kind: string, subject: string): boolean => valuesOf(kind, subject).length > 0;

  return {
    filesIn: (folder) =>
      [...new Set(valuesOf('file', folder))]
        .map((value): FoundFile => {
          const [stamp = '', digest = '', ...name] = value.split(' ');
          return { stamp, digest, name: name.join(' ') };
        })
        .toSorted((a, b) => (a.name < b.name ? -1 : 1)),
    runs: (app) => holds('task', app),
    nodeIn(home) {
      const [authorityDigest] = valuesOf('node', home);
      return authorityDigest === undefined ? null : { authorityDigest, isRunning: holds('locked', home) };
    },
    user(name) {
      const [entry] = valuesOf('user', name);
      if (entry === undefined) return null;

      const fields = entry.split(':');
      return {
        id: Number(fields[2]),
        shell: fields[6] ?? '',
        hasProcess: holds('process', name),
        sharesGroup: holds('group', name),
        places: valuesOf('place', name),
        files: valuesOf('owns', name),
      };
    },
  };
}
