import { existsSync } from 'node:fs';
import path from 'node:path';
import type { Clock } from '../../base/ports.ts';
import { lineOf } from '../../base/shell-quote.ts';
import { OPTIONS_FILE } from '../../protocol/options/directory-options.ts';
import { readSetup } from '../setup/setup.ts';
import { homeOf, serviceOf, unitFileOf } from '../setup/systemd.ts';
import { apply, commandStep } from './steps.ts';
import { openSystemd } from './systemd.ts';
import { filesBelow } from './systemd-files.ts';
import { createWaiter } from './waiting.ts';

/**
 * Disables this host's services of an uninstalled cluster. Returns what the operator has to know, or
 * `null` if its scheduler is no service of this host.
 */
export async function retireServices(frameworkName: string, clock: Clock): Promise<readonly string[] | null> {
  const own = serviceOf('scheduler', frameworkName);
  const services = [own, serviceOf('proxy', frameworkName)].filter((service) =>
    existsSync(unitFileOf(service)),
  );
  if (!services.includes(own) || !existsSync(path.join(homeOf(own), OPTIONS_FILE))) return null;
  if (process.getuid?.() !== 0) {
    return [
      `disable the scheduler’s service. If it is this host’s, run: ${lineOf(['sudo', 'systemctl', 'disable', '--now', ...services])}`,
      `Its keys and tokens remain in ${services.map(homeOf).join(' and ')}.`,
    ];
  }

  const waiter = createWaiter(clock);
  const installed = await readSetup(homeOf(own));
  // The command may have gone to another site's cluster of the same name.
  const sighting = await (await openSystemd(installed, waiter)).look();
  if (sighting.state !== 'answers' || sighting.view.uninstall?.done !== true) return null;
  for (const verb of ['disable', 'stop'])
    await apply(
      services.map((service) => commandStep('systemctl', verb, service)),
      waiter,
    );
  const files = await Promise.all(services.map((service) => filesBelow(homeOf(service))));
  return [
    `stopped and disabled ${services.join(' and ')}`,
    'These keys, tokens and options remain. Without the archive’s key and the order key, the backups cannot be restored:',
    ...files.flat().map((file) => `  ${file}`),
    `The units, their users and ${installed.options.stateDir} remain too. See docs/uninstall.md.`,
  ];
}
