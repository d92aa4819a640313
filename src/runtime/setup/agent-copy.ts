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

/** Returns the lines of an instruction with one shell loop, which needs SSH, and root or sudo on the agents. */
export function agentCopyLines(what: string, sets: readonly AgentFiles[]): readonly string[] {
  return [
    `Copy the files to each agent that may run ${what}. Set AGENTS to their SSH addresses, and run:`,
    '  for agent in $AGENTS; do',
    ...sets.flatMap((set) => copyCommandOf(set).split('\n')),
    '  done',
  ];
}

function copyCommandOf({ from, to, user, names, programs = [], identity }: AgentFiles): string {
  const installs = Map.groupBy(names, (name) => {
    const folder = path.join(to, path.dirname(name));
    return `install -D -o ${quote(user)} -m ${programs.includes(name) ? 500 : 400} -t ${quote(folder)}`;
  });
  const guardOf = (name: string): string => {
    const installed = quote(path.join(to, name));
    return `$sudo test ! -e ${installed} || $sudo cmp ${quote(name)} ${installed} ||
        { echo This agent has the keys of another cluster. >&2; exit 1; }`;
  };
  const script = [
    'set -e; draft=$(mktemp -d); trap "rm -r $draft" EXIT; cd "$draft"; tar -xf -',
    'sudo=sudo; [ "$(id -u)" != 0 ] || sudo=',
    ...(identity === undefined ? [] : [guardOf(identity)]),
    ...[...installs].flatMap(([install, own]) => ['$sudo \\', `  ${install} ${lineOf(own)}`]),
  ];
  const remote = `\n${script.map((line) => `      ${line}\n`).join('')}    `;
  return `    tar -chf - -C ${lineOf([from, ...names])} | ssh "$agent" ${quote(remote)}`;
}
