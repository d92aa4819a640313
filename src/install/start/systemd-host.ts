import { readFile, readlink } from 'node:fs/promises';
import { hasCode } from '../../base/errors.ts';
import { lineOf } from '../../base/shell-quote.ts';
import { listeningUrls } from '../../runtime/machine/listening-urls.ts';
import { attempt } from '../../runtime/machine/run-program.ts';
import { unlessAbsent } from '../../runtime/machine/unless-absent.ts';
import { SetupError } from '../setup/setup.ts';
import { unitFileOf } from '../setup/systemd.ts';
import type { Exit } from './platform.ts';
import { run } from './programs.ts';
import { type Assignment, readDropIns, readSystemFile } from './systemd-drop-ins.ts';
import type { EnvironmentSources } from './systemd-environment.ts';

/* Asks this host about a service. */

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
  const pid = await propertyOf(service, 'ExecMainPID');
  const byPid = [`_PID=${pid}`, `SYSLOG_IDENTIFIER=${service}`];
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
  const report = `${message}\nFor its log, run: ${lineOf(journalOf(service))}`;
  // These are the codes of `env` and of systemd itself.
  const hasNeverRun = pid === '0' || (code !== null && (code === 126 || code === 127 || code >= 200));
  return hasNeverRun ? { code, report, unlaunched: { missingPath: null } } : { code, report };
}

/** Returns `null` unless it runs. */
export async function processUidOf(service: string): Promise<number | null> {
  const pid = await propertyOf(service, 'MainPID');
  const status = await readFile(`/proc/${pid}/status`, 'utf8').catch(() => '');
  const uid = /^Uid:\s+(\d+)/m.exec(status)?.[1];
  return uid === undefined ? null : Number(uid);
}

/** What is on the disk, whether or not systemd has loaded it. */
export interface InstalledUnit {
  /** Empty before the first start. */
  readonly text: string;
  readonly dropIns: readonly Assignment[];
}

export async function readInstalledUnit(service: string): Promise<InstalledUnit> {
  const unitPath = await run(['systemctl', 'show', '--property=UnitPath', '--value']);
  return {
    text: (await unlessAbsent(readSystemFile(unitFileOf(service)))) ?? '',
    dropIns: await readDropIns(service, unitPath.trim().split(' ')),
  };
}

export async function managerEnvironment(): Promise<Omit<EnvironmentSources, 'planned'>> {
  const shown = await run(['systemctl', 'show-environment']);
  // In a container, root may not inspect systemd's process.
  const own = await readFile('/proc/1/environ', 'utf8').catch(() => '');
  // A value with special characters is shown as $'…'.
  const ofManager = shown.split('\n').map((line) => line.replace(/=\$'(.*)'$/, '=$1'));
  return { ofManager, passable: own.split('\0') };
}
