import { existsSync } from 'node:fs';
import { readFile, realpath, stat } from 'node:fs/promises';
import path from 'node:path';
import { ONE_START_KEYS } from '../../protocol/options/option-groups.ts';
import { optionSpec, variableOf } from '../../protocol/options/options.ts';
import { unlessAbsent } from '../machine/unless-absent.ts';
import { readSettings } from '../setup/command-defaults.ts';
import { OPTIONS_FILE, PROXY_FILE } from '../setup/directory-options.ts';
import { jsonText } from '../setup/setup.ts';
import { homeOf, oneStartFileOf, type Unit, unitFileOf, unitOf } from '../setup/systemd.ts';
import { changesBetween } from './changes.ts';
import type { Service, Settings, Step } from './platform.ts';
import { commandStep, removeStep, when, writeStep } from './steps.ts';
import {
  type Copy,
  filesIn,
  hashOf,
  inspectCopy,
  inspectLeftovers,
  RECEIPT_FILE,
  type Receipt,
  readReceipt,
} from './systemd-files.ts';
import { type Account, checkAccess, propertyOf } from './systemd-host.ts';

/** A scheduler or a proxy, as systemd should have it. */
export interface Installation {
  readonly unit: Unit;
  /** The unit that suits the installed values. */
  readonly formerUnit: Unit;
  readonly account: Account;
  /** The folder at which the relative paths among the values start. */
  readonly source: string;
  readonly values: Settings;
  /** Programs that it runs although no value names them, by option. */
  readonly programs: Settings;
  readonly locations: readonly string[];
}

const ONE_START_NAMES = ONE_START_KEYS.map((key) => optionSpec(key).name);

const valuesFileOf = ({ role, service }: Unit): string =>
  path.join(homeOf(service), role === 'proxy' ? PROXY_FILE : OPTIONS_FILE);

const textOf = async (file: string): Promise<string> => (await unlessAbsent(readFile(file, 'utf8'))) ?? '';

/** Includes the options for one start. Returns `null` before the first start. */
export async function installedValuesOf(unit: Unit): Promise<Settings | null> {
  if (!existsSync(valuesFileOf(unit))) return null;
  const variables = await textOf(oneStartFileOf(unit.service));
  const once = ONE_START_NAMES.flatMap((name) => {
    const value = new RegExp(`^${variableOf(name)}=(.*)$`, 'm').exec(variables)?.[1];
    return value === undefined ? [] : [[name, value]];
  });
  return { ...(await readSettings(valuesFileOf(unit))), ...Object.fromEntries(once) };
}

export async function inspectService(wanted: Installation): Promise<Service> {
  const { unit, account, values } = wanted;
  const { service } = unit;
  const installed = await installedValuesOf(unit);
  const files = await inspectFiles(wanted, installed ?? {});
  const access = await checkAccess(unit, account, { ...wanted.programs, ...filesIn(values).outside });
  const unitText = unitOf(unit, account.user);
  const isUnitNew = unitText !== (await textOf(unitFileOf(service)));
  const isLoaded = !isUnitNew && (await propertyOf(service, 'NeedDaemonReload')) === 'no';
  const isEnabled = (await propertyOf(service, 'UnitFileState')) === 'enabled';
  // Once the files are written, only this mark shows that the process is older than they are.
  const mark = `/run/${service}.restart-due`;
  const changes =
    installed === null
      ? []
      : changesBetween(installed, files.isInPlace ? { ...lastingIn(installed), ...onceIn(values) } : values);
  const outdated = [
    ...files.changed.map((name) => `${name} has changed`),
    ...when(installed !== null && isUnitNew && unit.role === 'scheduler', 'its unit has changed'),
  ];
  const reload = commandStep('systemctl', 'daemon-reload');
  const restart = [commandStep('systemctl', 'restart', service), removeStep(mark)];
  return {
    name: service,
    changes,
    outdated: [...outdated, ...when(existsSync(mark), 'an earlier start was interrupted')],
    problems: access.problems,
    notes: [...access.notes, ...files.notes, ...(await overrideNotesOf(service, values))],
    prepare: [
      ...when(changes.length + outdated.length > 0, writeStep(mark, '')),
      ...files.steps,
      ...(await oneStartSteps(service, values)),
      ...when(isUnitNew, writeStep(unitFileOf(service), unitText, 0o644)),
      ...when(!isLoaded, reload),
      ...when(!isEnabled, commandStep('systemctl', 'enable', service)),
    ],
    restart,
    tidy: files.tidy,
    revert: [
      writeStep(mark, ''),
      writeStep(valuesFileOf(unit), jsonText(installed ?? {}), 0o600, account.user),
      writeStep(unitFileOf(service), unitOf(wanted.formerUnit, account.user), 0o644),
      reload,
      ...restart,
    ],
  };
}

async function overrideNotesOf(service: string, values: Settings): Promise<readonly string[]> {
  const variables = await propertyOf(service, 'Environment');
  return Object.keys(values)
    .filter((name) => variables.includes(`${variableOf(name)}=`))
    .map(
      (name) =>
        `The directory’s ${name} has no effect, because ${service} sets ${variableOf(name)}. See systemctl cat ${service}`,
    );
}

const onceIn = (values: Settings): Settings =>
  Object.fromEntries(Object.entries(values).filter(([name]) => ONE_START_NAMES.includes(name)));
const lastingIn = (values: Settings): Settings =>
  Object.fromEntries(Object.entries(values).filter(([name]) => !ONE_START_NAMES.includes(name)));

async function oneStartSteps(service: string, values: Settings): Promise<readonly Step[]> {
  const file = oneStartFileOf(service);
  const text = Object.entries(onceIn(values))
    .map(([name, value]) => `${variableOf(name)}=${value}\n`)
    .join('');
  return when(text !== (await textOf(file)), text === '' ? removeStep(file) : writeStep(file, text));
}

interface InspectedFiles extends Pick<Service, 'tidy' | 'notes'> {
  /** Whether the operator keeps the directory where the service reads it, so that nothing there is a copy. */
  readonly isInPlace: boolean;
  readonly changed: readonly string[];
  readonly steps: readonly Step[];
}

async function inspectFiles(
  { unit, account, source, values, locations }: Installation,
  installed: Settings,
): Promise<InspectedFiles> {
  const home = homeOf(unit.service);
  const isInPlace = (await realpath(source)) === home;
  const named = filesIn(values);
  const copies: Copy[] = [];
  for (const [name, option] of Object.entries(named.copies))
    copies.push({ name, option, content: await readFile(path.join(source, name)) });
  const ofValues: Copy = {
    name: path.basename(valuesFileOf(unit)),
    option: 'config',
    content: isInPlace ? await readFile(valuesFileOf(unit)) : Buffer.from(jsonText(lastingIn(values))),
  };
  const inspected = await Promise.all(copies.map((copy) => inspectCopy(home, copy, account)));

  const hashes: Record<string, string> = {};
  for (const { name, content } of when(isInPlace, ...copies, ofValues)) hashes[name] = hashOf(content);
  // A scheduler tells by itself whether such a file has changed.
  for (const file of when(unit.role === 'proxy', ...Object.values(named.outside)))
    hashes[file] = hashOf((await unlessAbsent(readFile(file))) ?? Buffer.of());
  const old = await readReceipt(home);
  const receipt: Receipt = {
    copies: { ...old?.copies, ...filesIn(installed).copies, ...named.copies },
    locations,
    hashes,
  };

  const used = [ofValues.name, ...Object.keys(named.copies), ...Object.values(named.outside)];
  const homeMode = (await unlessAbsent(stat(home)))?.mode ?? 0;
  return {
    ...(isInPlace ? { tidy: [], notes: [] } : await inspectLeftovers(home, used, receipt.copies)),
    isInPlace,
    changed: [
      ...inspected.filter(({ hasChanged }) => hasChanged).map(({ name }) => name),
      ...Object.keys(hashes).filter((name) => (old?.hashes[name] ?? hashes[name]) !== hashes[name]),
    ],
    steps: [
      ...when((homeMode & 0o777) !== 0o711, commandStep('install', '-d', '-m', '711', home)),
      ...when(
        jsonText(receipt) !== jsonText(old ?? {}),
        writeStep(path.join(home, RECEIPT_FILE), jsonText(receipt)),
      ),
      ...inspected.flatMap(({ steps }) => steps),
      // The options come last, so that they never name a file that is missing.
      ...(await inspectCopy(home, ofValues, account)).steps,
    ],
  };
}
