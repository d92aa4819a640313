import { createHash } from 'node:crypto';
import path from 'node:path';
import { flattenFrameworkName } from '../../protocol/identifiers.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { findExecutable } from '../../runtime/machine/executables.ts';
import { programWords } from '../../runtime/machine/installation.ts';

/*
 * A service reads a copy of its files in /etc/NAME, and runs as a user of its own. So the directory can lie anywhere and
 * stays its owner's, and one cluster's scheduler cannot read another's keys.
 */

type Role = 'scheduler' | 'proxy';

export interface Unit {
  readonly role: Role;
  readonly service: string;
  readonly searchPath: string;
  /** Further lines of the section [Service]. */
  readonly settings: readonly string[];
  /** Lines that take rights away. They are left out if the service may need those rights. */
  readonly restrictions: readonly string[];
}

export const serviceOf = (role: Role, frameworkName: string): string =>
  `${role === 'proxy' ? 'etcd-proxy' : 'etcd-mesos'}-${flattenFrameworkName(frameworkName)}`;

export const homeOf = (service: string): string => `/etc/${service}`;
export const unitFileOf = (service: string): string => `/etc/systemd/system/${service}.service`;
/** Holds the options for one start. A reboot empties /run. */
export const oneStartFileOf = (service: string): string => `/run/${service}.env`;

const USER_CHARACTERS_MAX = 31;

/** A name that has to be altered gets a hash, so that no two services share a user. */
export function userOf(service: string): string {
  const name = service.toLowerCase().replaceAll('.', '-');
  if (name === service && name.length <= USER_CHARACTERS_MAX) return name;
  const suffix = `-${createHash('sha256').update(service).digest('hex').slice(0, 6)}`;
  return name.slice(0, USER_CHARACTERS_MAX - suffix.length) + suffix;
}

/** systemd expands `%` and `$` even within quotes. */
export function unitWord(word: string): string {
  return /^[\w@+=:,./-]+$/.test(word) ? word : JSON.stringify(word).replaceAll(/[%$]/g, '$&$&');
}

const SYSTEM_FOLDERS = ['/usr/local/bin', '/usr/bin', '/bin'];
/** Each of these would also keep sudo from working. */
const FEWER_PRIVILEGES = [
  'NoNewPrivileges=yes',
  // Only a drop-in with User=root gets any of these, and it needs them for the files of the unit's own user.
  'CapabilityBoundingSet=CAP_CHOWN CAP_DAC_OVERRIDE CAP_FOWNER CAP_NET_BIND_SERVICE',
  'LockPersonality=yes',
  'RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6 AF_NETLINK',
  'RestrictNamespaces=yes',
  'RestrictRealtime=yes',
  'RestrictSUIDSGID=yes',
  'SystemCallArchitectures=native',
  'SystemCallFilter=~@clock @cpu-emulation @debug @module @mount @obsolete @raw-io @reboot @swap',
  'SystemCallErrorNumber=EPERM',
];
/** Not for the scheduler, whose backups may lie anywhere and be mounted at any time. */
const FEWER_PATHS = ['ProtectControlGroups=yes', 'ProtectKernelModules=yes', 'ProtectKernelTunables=yes'];
/** The folders that `ProtectSystem=full` makes read-only. */
const SYSTEM_PATH = /^\/(boot|efi|etc|usr)(\/|$)/;

/** Such a port may be opened with a capability of Node's file, which `NoNewPrivileges` ignores. */
const isPrivileged = (port: number): boolean => port > 0 && port < 1024;

export async function schedulerUnitOf(options: SchedulerOptions): Promise<Unit> {
  const service = serviceOf('scheduler', options.frameworkName);
  const etcd = await findExecutable('etcd');
  const folders = new Set([...(etcd === null ? [] : [path.dirname(etcd)]), ...SYSTEM_FOLDERS]);
  const runsCommands = options.powerCheckCommand !== null || options.fenceCommand !== null;
  return {
    role: 'scheduler',
    service,
    searchPath: [...folders].join(':'),
    settings: [`EnvironmentFile=-${oneStartFileOf(service)}`],
    restrictions: runsCommands || isPrivileged(options.port) ? [] : FEWER_PRIVILEGES,
  };
}

export interface ProxyNeeds {
  readonly socketGroup?: string | undefined;
  /** Its sockets and its data directory, after their links. */
  readonly writtenPaths?: readonly string[];
  readonly ports?: readonly number[];
}

export function proxyUnitOf(
  frameworkName: string,
  { socketGroup, writtenPaths = [], ports = [] }: ProxyNeeds,
): Unit {
  const restrictions = [...FEWER_PRIVILEGES];
  if (!writtenPaths.some((written) => SYSTEM_PATH.test(written))) restrictions.push('ProtectSystem=full');
  restrictions.push(...FEWER_PATHS);

  return {
    role: 'proxy',
    service: serviceOf('proxy', frameworkName),
    searchPath: SYSTEM_FOLDERS.join(':'),
    settings: socketGroup === undefined ? [] : [`SupplementaryGroups=${socketGroup}`],
    restrictions: ports.some(isPrivileged) ? [] : restrictions,
  };
}

/** Returns arguments for `env`, which would take a program with `=` in its path for another variable. */
export function withSearchPath(searchPath: string, words: readonly string[]): readonly string[] {
  const shell = words[0]?.includes('=') === true ? ['/bin/sh', '-c', 'exec "$0" "$@"'] : [];
  return [`PATH=${searchPath}`, ...shell, ...words];
}

export function unitOf(
  { role, service, searchPath, settings, restrictions }: Unit,
  user: string = userOf(service),
): string {
  const command = [...programWords(), role, '--config', homeOf(service)];
  // The first word of ExecStart cannot be quoted like the others.
  const start = ['/usr/bin/env', ...withSearchPath(searchPath, command)];
  return `# etcd-mesos start writes this unit and ${homeOf(service)} anew. For changes of your own, use systemctl edit.
[Unit]
Description=etcd-mesos ${role}
Wants=network-online.target
After=network-online.target remote-fs.target

[Service]
User=${user}
ExecStart=${start.map(unitWord).join(' ')}
SyslogIdentifier=${service}
# The page cache counts too, so a test restore cannot push out that of other programs.
MemoryHigh=2G
Restart=always
RestartSec=5
# Errors that a restart does not fix: bad options, a framework that Mesos rejects, missing state, another cluster.
RestartPreventExitStatus=2 6 8 10 14
${[...settings, ...restrictions].join('\n')}

[Install]
WantedBy=multi-user.target
`;
}
