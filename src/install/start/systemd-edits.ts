import { OPTIONS_FILE } from '../../protocol/options/directory-options.ts';
import { findOption } from '../../protocol/options/option-names.ts';
import { readOptionTable } from '../../protocol/options/option-reader.ts';
import { givenOptions, OptionsError } from '../../protocol/options/option-sources.ts';
import { SCHEDULER_TABLE } from '../../protocol/options/option-table.ts';
import { optionSpec, variableOf } from '../../protocol/options/options.ts';
import { admitDoubts } from '../../runtime/option-doubts.ts';
import { oneStartFileOf, type Unit, unitOf } from '../setup/systemd.ts';
import type { Settings } from './platform.ts';
import type { Account } from './systemd-account.ts';
import { type Assignment, parseUnit, unforeseenSetting } from './systemd-drop-ins.ts';
import { serviceEnvironment } from './systemd-environment.ts';
import { type InstalledUnit, managerEnvironment } from './systemd-host.ts';

/*
 * Fits a unit to the operator's edits. A proxy gets a new unit without a restart, so nothing would show that the unit
 * breaks it. Therefore a service is restricted only if it is known to need nothing that the restrictions take away.
 */

export interface FittedUnit {
  readonly text: string;
  /** Of the unit and its drop-ins. */
  readonly assignments: readonly Assignment[];
  /** Whether `start` knows which files, rights and variables the process gets. */
  readonly isForeseeable: boolean;
  /** Why the process would not start with its environment. */
  readonly problems: readonly string[];
  readonly notes: readonly string[];
}

interface Request {
  readonly unit: Unit;
  readonly installedUnit: InstalledUnit;
  readonly account: Account;
  readonly values: Settings;
  /** The file of variables with the options for one start. */
  readonly oneStartText: string;
}

/** The options on which the restrictions depend. */
const NEEDS_RIGHTS = /^ETCD_MESOS_(\w+_COMMAND|PORT|DATA_DIR|LISTEN_\w+)$/;

export async function fitUnit({
  unit,
  installedUnit,
  account,
  values,
  oneStartText,
}: Request): Promise<FittedUnit> {
  const { service } = unit;
  const unrestricted = unitOf({ ...unit, restrictions: [] }, account.unitUser);
  const assignments = [...parseUnit(unrestricted, service), ...installedUnit.dropIns];
  const { variables, missingFiles } = await serviceEnvironment(assignments, {
    ...(await managerEnvironment()),
    planned: { [oneStartFileOf(service)]: oneStartText },
  });

  const unforeseen = unforeseenSetting(installedUnit.dropIns);
  const variable = Object.keys(variables).find((name) => NEEDS_RIGHTS.test(name) && variables[name] !== '');
  const edit = account.uid === 0 ? 'User=root' : (unforeseen ?? variable);
  const text = edit === undefined ? unitOf(unit, account.unitUser) : unrestricted;

  const environment = judgeEnvironment(unit, values, variables, oneStartText);
  const notes = [...environment.notes];
  if (edit !== undefined && unit.restrictions.length > 0 && text !== installedUnit.text) {
    notes.push(
      `${service} has ${edit}, so its unit restricts none of its rights. To add restrictions, run: systemctl edit ${service}`,
    );
  }
  return {
    text,
    assignments,
    isForeseeable: unforeseen === null,
    problems: [
      ...missingFiles.map((file) => `its EnvironmentFile ${file} does not exist`),
      ...environment.problems,
    ],
    notes,
  };
}

/** Finds the directory's values that the environment keeps from taking effect (rule H9). */
export function judgeEnvironment(
  { role, service }: Pick<Unit, 'role' | 'service'>,
  values: Settings,
  variables: Settings,
  oneStartText: string,
): Pick<FittedUnit, 'problems' | 'notes'> {
  const ours = oneStartText.split('\n').filter((line) => line !== '');
  const present = Object.entries(variables).map(([name, value]) => `${name}=${value}`);
  const problems = ours
    .filter((line) => !present.includes(line))
    .map((line) => `${line} would not reach it, because a drop-in changes its environment`);

  const theirs = Object.keys(variables).filter(
    (name) => variables[name] !== '' && !ours.includes(`${name}=${variables[name]}`),
  );
  let overriding = Object.keys(values).map((option) => ({ option, name: variableOf(option) }));
  try {
    if (role === 'scheduler') overriding = schedulerVariables(variables, values);
  } catch (error) {
    if (!(error instanceof OptionsError)) throw error;
    for (const { message, hint } of error.problems)
      problems.push(`its environment is invalid: ${message}. ${String(hint)}`);
  }

  const notes = overriding
    .filter(({ option, name }) => option in values && theirs.includes(name))
    .map(
      ({ option, name }) =>
        `The directory’s ${option} has no effect, because ${service} gets ${name} from systemd. ` +
        `See systemctl cat ${service}, and systemctl show-environment`,
    );
  const ignored = role === 'scheduler' ? describeIgnored(service, variables) : [];
  return { problems, notes: [...notes, ...ignored] };
}

/** The scheduler would only log these. */
function describeIgnored(service: string, environment: Settings): readonly string[] {
  const { warnings } = readOptionTable(SCHEDULER_TABLE, { argv: [], environment, file: null }).findings;
  return warnings.map((warning) => `In the environment of ${service}, ${String(warning)}`);
}

/** A scheduler also reads the names of older packages. Throws an {@link OptionsError} if it would refuse a variable. */
function schedulerVariables(
  environment: Settings,
  values: Settings,
): { readonly option: string; readonly name: string }[] {
  const given = givenOptions({ argv: [], environment, file: null });

  const file = { name: OPTIONS_FILE, content: values };
  const { doubts } = readOptionTable(SCHEDULER_TABLE, { argv: [], environment, file }).findings;
  admitDoubts(doubts.filter(({ where }) => where in environment));

  return Object.keys(environment).flatMap((name) => {
    const key = findOption('environment', name)?.option;
    return key !== undefined && key in given ? [{ option: optionSpec(key).name, name }] : [];
  });
}
