import { existsSync } from 'node:fs';
import path from 'node:path';
import { describeError } from '../../base/errors.ts';
import { OPTIONS_FILE } from '../../protocol/options/directory-options.ts';
import { readSettings } from '../setup/command-defaults.ts';
import { serviceOf, unitFileOf } from '../setup/systemd.ts';
import { parseUnit } from '../start/systemd-drop-ins.ts';
import { type FittedUnit, judgeEnvironment } from '../start/systemd-edits.ts';
import { serviceEnvironment } from '../start/systemd-environment.ts';
import { managerEnvironment, readInstalledUnit } from '../start/systemd-host.ts';
import { type Judged, judged } from './check-line.ts';

/** A unit runs whichever release is installed, so its variables must be judged before a new one is. */
export async function checkUnit(frameworkName: string, directory: string): Promise<readonly Judged[]> {
  const service = serviceOf('scheduler', frameworkName);
  if (!existsSync(unitFileOf(service))) return [];

  const seeUnit = `See systemctl cat ${service}`;
  try {
    const { problems, notes } = await judgeVariables(service, directory);
    return [
      ...problems.map((problem) => judged('failed', `${service} would not start: ${problem}`, seeUnit)),
      ...notes.map((note) => judged('warning', note)),
    ];
  } catch (error) {
    const cause = `the variables of ${service} were not read: ${describeError(error)}`;
    const advice = process.getuid?.() === 0 ? seeUnit : 'To observe this, run the check as root.';
    return [judged('unknown', cause, advice)];
  }
}

async function judgeVariables(
  service: string,
  directory: string,
): Promise<Pick<FittedUnit, 'problems' | 'notes'>> {
  const { text, dropIns } = await readInstalledUnit(service);
  const sources = { ...(await managerEnvironment()), planned: {} };
  const { variables } = await serviceEnvironment([...parseUnit(text, service), ...dropIns], sources);

  const values = await readSettings(path.join(directory, OPTIONS_FILE));
  return judgeEnvironment({ role: 'scheduler', service }, values, variables, '');
}
