import { existsSync } from 'node:fs';
import path from 'node:path';
import { lineOf } from '../../base/shell-quote.ts';
import { DCOS_FILE, dcosEtcd } from './dcos.ts';
import { MARATHON_FILE } from './marathon.ts';
import { readSetup } from './setup.ts';
import { serviceOf } from './systemd.ts';

export type PlatformName = 'systemd' | 'marathon' | 'dcos';

/** `init` writes one file for the platform. */
export function platformOf(directory: string): PlatformName {
  if (existsSync(path.join(directory, DCOS_FILE))) return 'dcos';
  return existsSync(path.join(directory, MARATHON_FILE)) ? 'marathon' : 'systemd';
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
