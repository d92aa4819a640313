import { existsSync, readdirSync } from 'node:fs';
import path from 'node:path';
import { lineOf } from '../../base/shell-quote.ts';
import { MARATHON_FILE } from '../../protocol/marathon-file.ts';
import { DCOS_FILE, dcosEtcd } from './dcos.ts';
import { readSetup, type Setup, SetupError } from './setup.ts';
import { serviceOf, unitFileOf } from './systemd.ts';

export type PlatformName = 'systemd' | 'marathon' | 'dcos';

/** `init` writes one file for the platform. */
export function platformOf(directory: string): PlatformName {
  if (existsSync(path.join(directory, DCOS_FILE))) return 'dcos';
  return existsSync(path.join(directory, MARATHON_FILE)) ? 'marathon' : 'systemd';
}

/** Rejects if a directory seems to have lost that file, because its scheduler would then be installed on this host. */
export function assertKnownPlatform({ directory, options }: Setup): void {
  const service = serviceOf('scheduler', options.frameworkName);
  const hasUnit =
    readdirSync(directory).some((name) => name.endsWith('.service')) || existsSync(unitFileOf(service));
  // A scheduler that runs as a task always has its state in ZooKeeper.
  if (platformOf(directory) !== 'systemd' || hasUnit || options.zkState === null) return;

  throw new SetupError(
    'directory-incomplete',
    `${directory} has none of ${MARATHON_FILE}, ${DCOS_FILE} and ${service}.service, so it is unknown what runs the scheduler`,
    {
      hint:
        'Take the file from another copy of the directory. Otherwise, run init with the same options for a new ' +
        'directory, and take only that file from there.',
    },
  );
}

/** Where to look if the scheduler of this directory does not answer. */
export async function absenceAdviceOf(directory: string): Promise<string> {
  const setup = await readSetup(directory);
  const service = serviceOf('scheduler', setup.options.frameworkName);
  const lookup = `The address comes from ${setup.options.masterUrls.join()}, or is this machine’s if no master tells it.`;
  const advice: Readonly<Record<PlatformName, string>> = {
    systemd: `On the scheduler’s host, run: systemctl status ${service}; journalctl -u ${service}`,
    marathon: `${lookup} Look at the app in Marathon.`,
    dcos: `${lookup} From outside the cluster, begin the command with: ${lineOf(dcosEtcd(setup))}`,
  };
  return advice[platformOf(directory)];
}
