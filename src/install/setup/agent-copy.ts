import path from 'node:path';
import { lineOf, quote } from '../../base/shell-quote.ts';

/** Files that an app reads from a folder of its agents. */
export interface AgentFiles {
  readonly from: string;
  readonly to: string;
  readonly user: string;
  /** Relative to both folders. */
  readonly names: readonly string[];
  readonly programs?: readonly string[];
  /** The one among the names that tells clusters apart. An agent that has another one gets nothing. */
  readonly identity?: string | undefined;
}

/**
 * Returns the lines of an instruction with one shell loop, which needs SSH, and root or sudo on the agents. The loop
 * tries every agent, and fails if any of them has failed.
 */
export function agentCopyLines(what: string, sets: readonly AgentFiles[]): readonly string[] {
  return [
    `Copy the files to each agent that may run ${what}. Set AGENTS to their SSH addresses, and run:`,
    '  failed=',
    `  for agent in \${AGENTS:?}; do`,
    ...`${sets.map(copyCommandOf).join(' &&\n')} || failed="$failed $agent"`.split('\n'),
    '    [ -z "$failed" ] || { echo "Not copied to:$failed" >&2; false; }',
    '  done',
  ];
}

/** Keeps a name that begins with a dash from being read as an option. */
const asOperand = (name: string): string => (name.startsWith('-') ? `./${name}` : name);

function copyCommandOf({ from, to, user, names, programs = [], identity }: AgentFiles): string {
  const script = [
    'set -e; draft=$(mktemp -d); trap "rm -r $draft" EXIT; cd "$draft"; tar -xf -',
    'sudo=sudo; [ "$(id -u)" != 0 ] || sudo=',
  ];
  if (identity !== undefined) script.push(...guardOf(asOperand(identity), path.join(to, identity)));

  // Before coreutils 8.23, as on CentOS 7, `install -D -t` does not create the folder.
  const folderOf = (name: string): string => quote(path.join(to, path.dirname(name)));
  for (const folder of new Set(names.map(folderOf)))
    script.push(`$sudo test -d ${folder} || $sudo install -d -m 755 ${folder}`);

  const installs = Map.groupBy(
    names,
    (name) => `install -D -o ${quote(user)} -m ${programs.includes(name) ? 500 : 400} -t ${folderOf(name)}`,
  );
  for (const [install, own] of installs)
    script.push('$sudo \\', `  ${install} ${lineOf(own.map(asOperand))}`);

  const remote = `\n${script.map((line) => `      ${line}\n`).join('')}    `;
  return `    tar -chf - -C ${lineOf([from, ...names.map(asOperand)])} | ssh "$agent" ${quote(remote)}`;
}

/** Compares only the characters of a key, so that its line ends and its encoding do not count. */
function guardOf(name: string, installed: string): readonly string[] {
  return [
    'key() { $sudo cat "$1" | LC_ALL=C tr -cd A-Za-z0-9+/; }',
    `$sudo test ! -e ${quote(installed)} || [ "$(key ${quote(name)})" = "$(key ${quote(installed)})" ] ||`,
    '  { echo This agent has the keys of another cluster. >&2; exit 1; }',
  ];
}
