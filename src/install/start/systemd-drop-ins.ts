import { readdir, stat } from 'node:fs/promises';
import path from 'node:path';
import { readSmallFile } from '../../runtime/machine/text-file.ts';
import { unlessAbsent } from '../../runtime/machine/unless-absent.ts';

/*
 * Reads what the operator has added to a unit, as systemd.unit(5) and systemd.syntax(7) describe it. `systemctl show`
 * cannot tell, because it knows no drop-in before the unit exists, and no new one before a reload.
 */

/** A line of the section [Service]. An empty value resets the setting. */
export interface Assignment {
  readonly key: string;
  readonly value: string;
}

/** @param unitPath systemd's folders of units, in the order of their priority */
export async function readDropIns(
  service: string,
  unitPath: readonly string[],
): Promise<readonly Assignment[]> {
  const prefixes = Array.from(service.matchAll(/-/g), ({ index }) => service.slice(0, index + 1));
  const names = [service, ...prefixes.toReversed()].map((name) => `${name}.service.d`);
  const folders = [
    ...unitPath.flatMap((parent) => names.map((name) => path.join(parent, name))),
    ...unitPath.map((parent) => path.join(parent, 'service.d')),
  ];

  const files = new Map<string, string>();
  for (const folder of folders) {
    for (const name of (await unlessAbsent(readdir(folder))) ?? []) {
      if (/^[^.].*\.conf$/.test(name) && !files.has(name)) files.set(name, path.join(folder, name));
    }
  }

  const assignments: Assignment[] = [];
  for (const [, file] of [...files].toSorted(([one], [other]) => (one < other ? -1 : 1))) {
    // A link to /dev/null masks the drop-ins of that name.
    if ((await unlessAbsent(stat(file)))?.isFile() !== true) continue;
    assignments.push(...parseUnit(await readSystemFile(file), service));
  }
  return assignments;
}

/** Unlike the operator's files for etcd-mesos, these may have comments in any encoding. */
export async function readSystemFile(file: string): Promise<string> {
  return new TextDecoder().decode(await readSmallFile(file));
}

export function parseUnit(text: string, service: string): readonly Assignment[] {
  const lines = text
    .split(/\r?\n/)
    .filter((line) => !/^\s*[#;]/.test(line))
    .join('\n')
    .replaceAll('\\\n', ' ')
    .split('\n');

  const assignments: Assignment[] = [];
  let section = '';
  for (const line of lines) {
    section = /^\s*\[(.*)\]\s*$/.exec(line)?.[1] ?? section;
    const [, key, value = ''] = /^\s*([\w-]+)\s*=(.*)$/.exec(line) ?? [];
    if (section === 'Service' && key !== undefined)
      assignments.push({ key, value: expandSpecifiers(value.trim(), service) });
  }
  return assignments;
}

function expandSpecifiers(value: string, service: string): string {
  const specifiers: Readonly<Record<string, string>> = {
    '%%': '%',
    '%n': `${service}.service`,
    '%N': service,
    '%p': service,
    '%C': '/var/cache',
    '%E': '/etc',
    '%h': '/root',
    '%S': '/var/lib',
    '%t': '/run',
  };
  return value.replaceAll(/%./g, (specifier) => specifiers[specifier] ?? specifier);
}

/** Returns `undefined` if no line sets it. */
export function lastValue(assignments: readonly Assignment[], key: string): string | undefined {
  return assignments.findLast((assignment) => assignment.key === key)?.value;
}

/** For a setting whose lines add up. */
export function listedValues(assignments: readonly Assignment[], key: string): readonly string[] {
  const values = assignments.filter((assignment) => assignment.key === key).map(({ value }) => value);
  return values.slice(values.lastIndexOf('') + 1);
}

/** For a setting whose lines add up, and hold several words that may be quoted. */
export function listedWords(assignments: readonly Assignment[], key: string): readonly string[] {
  return listedValues(assignments, key)
    .flatMap((value) => value.match(/(?:"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|\\.|\S)+/g) ?? [])
    .map((word) => word.replaceAll(/"((?:\\.|[^"\\])*)"|'((?:\\.|[^'\\])*)'/g, '$1$2'))
    .map((word) => word.replaceAll(/\\(["'\\])/g, '$1'));
}

/** Settings that give a service no right, no program and no file that it would not have otherwise. */
const HARMLESS: readonly RegExp[] = [
  /^(User|Group|SupplementaryGroups|UMask|Type|(Pass|Unset)?Environment|EnvironmentFile)$/,
  /^(Restart|Timeout|StartLimit|Kill|SendSIG|SuccessExitStatus|Standard|Syslog|Log)/,
  /^(Startup)?(Memory|CPU|IO|BlockIO|Tasks|Allowed|Limit|ManagedOOM|OOM|Nice|Slice|IPA)/,
  /^(Protect|Private|Restrict|SystemCall|NoNewPrivileges|CapabilityBoundingSet|LockPersonality|ProcSubset)/,
  /^((ReadOnly|ReadWrite|Inaccessible)Paths|(Runtime|State|Cache|Configuration)Directory)/,
];

/** Returns a setting with which the service may need more than `start` can foresee, such as `ExecStartPre`. */
export function unforeseenSetting(assignments: readonly Assignment[]): string | null {
  const found = assignments.find(
    ({ key, value }) => value !== '' && !HARMLESS.some((pattern) => pattern.test(key)),
  );
  return found?.key ?? null;
}
