import { existsSync } from 'node:fs';
import { realpath, stat } from 'node:fs/promises';
import path from 'node:path';
import { lineOf } from '../../base/shell-quote.ts';
import { OPTIONS_FILE, PROXY_FILE } from '../../protocol/options/directory-options.ts';
import { ONE_START_KEYS } from '../../protocol/options/option-groups.ts';
import { optionSpec, variableOf } from '../../protocol/options/options.ts';
import { readSmallFile } from '../../runtime/machine/text-file.ts';
import { unlessAbsent } from '../../runtime/machine/unless-absent.ts';
import { readSettings } from '../setup/command-defaults.ts';
import { jsonText } from '../setup/setup.ts';
import { homeOf, oneStartFileOf, type Unit, unitFileOf } from '../setup/systemd.ts';
import { changesBetween } from './changes.ts';
import { classifyFileChange } from './classify-change.ts';
import { hasChangedFile, LIVE_FILE_OPTION } from './differences.ts';
import type { Difference, Service, Settings, Step } from './platform.ts';
import { run } from './programs.ts';
import { commandStep, removeStep, when, writeStep } from './steps.ts';
import { type Account, checkAccess } from './systemd-account.ts';
import { readSystemFile } from './systemd-drop-ins.ts';
import { fitUnit } from './systemd-edits.ts';
import {
  type Copy,
  createCopy,
  filesIn,
  inspectCopy,
  inspectLeftovers,
  RECEIPT_FILE,
  type Receipt,
  readCopy,
  readReceipt,
} from './systemd-files.ts';
import { type InstalledUnit, processOf, processUidOf, propertyOf } from './systemd-host.ts';
import { compareTokens } from './token-changes.ts';
import type { Waiter } from './waiting.ts';

/** A scheduler or a proxy, as systemd should have it. */
export interface Installation {
  readonly unit: Unit;
  /** Returns the unit that suits the installed values. */
  readonly formerUnit: () => Promise<Unit>;
  readonly installedUnit: InstalledUnit;
  readonly account: Account;
  /** The folder at which the relative paths among the values start. */
  readonly source: string;
  /** The texts of the files that an earlier step will add to that folder, by name. */
  readonly newFiles: Settings;
  readonly values: Settings;
  /** Programs that it runs although no value names them, by option. */
  readonly programs: Settings;
  readonly locations: readonly string[];
  /** The folders that have the service's data, and that no step gives to its user. */
  readonly dataFolders: readonly string[];
}

const ONE_START_NAMES = ONE_START_KEYS.map((key) => optionSpec(key).name);

const valuesFileOf = ({ role, service }: Unit): string =>
  path.join(homeOf(service), role === 'proxy' ? PROXY_FILE : OPTIONS_FILE);

const textOf = async (file: string): Promise<string> => (await unlessAbsent(readSystemFile(file))) ?? '';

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

export async function inspectService(wanted: Installation, waiter: Waiter): Promise<Service> {
  const { unit, installedUnit, account, values } = wanted;
  const { service } = unit;
  const installed = await installedValuesOf(unit);
  const files = await waiter.wait(
    `for the checksums of the files in ${wanted.source}`,
    inspectFiles(wanted, installed ?? {}),
  );
  const changes =
    installed === null
      ? []
      : changesBetween(installed, files.isInPlace ? { ...lastingIn(installed), ...onceIn(values) } : values);

  const oneStartText = variablesText(onceIn(values));
  const fitted = await fitUnit({ ...wanted, oneStartText });
  const isUnitNew = fitted.text !== installedUnit.text;
  const isLoaded = !isUnitNew && (await propertyOf(service, 'NeedDaemonReload')) === 'no';
  const isEnabled = (await propertyOf(service, 'UnitFileState')) === 'enabled';

  const { hasOtherOwner, hasOtherProcess } = await compareUsers(unit, account);
  const access = await checkAccess(unit, account, fitted.assignments, {
    outside: { ...wanted.programs, ...filesIn(values).outside },
    inherited: hasOtherOwner || hasOtherProcess ? wanted.dataFolders : [],
  });
  const problems = [...access.problems, ...fitted.problems];

  const ofFiles = files.changed.map((name): Difference => ({ kind: 'file', name }));
  const isLive = (difference: Difference): boolean => hasChangedFile([difference], values[LIVE_FILE_OPTION]);
  const outdated = ofFiles.filter((difference) => !isLive(difference));
  if (installed !== null && isUnitNew && unit.role === 'scheduler') outdated.push({ kind: 'unit' });
  // The running process could not read the files of its successor.
  if (hasOtherOwner && hasOtherProcess) outdated.push({ kind: 'user', user: account.user });

  const mark = markFileOf(service);
  const writeUnit = (text: string): Step => writeStep(unitFileOf(service), text, 0o644);
  const restart = [restartStep(service), removeStep(mark)];
  const restartAfter = (...steps: readonly Step[]): readonly Step[] => [
    writeStep(mark, ''),
    ...steps,
    RELOAD,
    ...restart,
  ];
  // The installed unit is not used here, because a proxy may never have run with it.
  const writeFormerUnit = async (): Promise<void> => {
    const { text } = await fitUnit({ ...wanted, unit: await wanted.formerUnit(), oneStartText });
    await writeUnit(text).run();
  };
  const installedOneStart = await textOf(oneStartFileOf(service));
  const writeOneStart = (text: string): readonly Step[] => {
    if (oneStartText === installedOneStart) return [];
    return [text === '' ? removeStep(oneStartFileOf(service)) : writeStep(oneStartFileOf(service), text)];
  };
  return {
    name: service,
    changes: changes.map(classifyFileChange),
    outdated: existsSync(mark) ? [...outdated, { kind: 'interrupted' }] : outdated,
    live: [...ofFiles.filter(isLive), ...files.tokenChanges],
    problems: fitted.isForeseeable ? problems : [],
    notes: [...(fitted.isForeseeable ? [] : problems), ...access.notes, ...files.notes, ...fitted.notes],
    prepare: [
      ...when(changes.length + outdated.length > 0, writeStep(mark, '')),
      ...files.steps,
      ...writeOneStart(oneStartText),
      ...when(isUnitNew, writeUnit(fitted.text)),
      ...when(!isLoaded, RELOAD),
      ...when(!isEnabled, commandStep('systemctl', 'enable', service)),
    ],
    restart,
    tidy: files.tidy,
    revert: restartAfter(
      writeStep(valuesFileOf(unit), jsonText(lastingIn(installed ?? {})), 0o600, account.user),
      ...writeOneStart(installedOneStart),
      {
        text: `write ${unitFileOf(service)}`,
        run: writeFormerUnit,
      },
    ),
    revertUnit({ unlaunched }) {
      const text =
        unlaunched !== undefined ? installedUnit.text : withProgramOf(fitted.text, installedUnit.text);
      return text === '' || text === fitted.text ? [] : restartAfter(writeUnit(text));
    },
  };
}

const RELOAD = commandStep('systemctl', 'daemon-reload');

/** Once the files are written, only this mark shows that the process is older than they are. */
const markFileOf = (service: string): string => `/run/${service}.restart-due`;

/** A service that fails before its program runs also fails the command. That is reported like any other exit. */
function restartStep(service: string): Step {
  const words = ['systemctl', 'restart', service];
  const restart = async (): Promise<void> => {
    try {
      await run(words);
    } catch (error) {
      if (typeof (await processOf(service)) === 'string') throw error;
    }
  };
  return { text: lineOf(words), run: restart };
}

/** Once the new release has run, a former one may not read what it has stored. */
function withProgramOf(wanted: string, former: string): string {
  const command = /^ExecStart=.*$/m;
  return former.replace(command, () => command.exec(wanted)?.[0] ?? '');
}

/** Says whether the installed files, and the running process, are another user's than the service will be. */
async function compareUsers(
  unit: Unit,
  { uid }: Account,
): Promise<{ readonly hasOtherOwner: boolean; readonly hasOtherProcess: boolean }> {
  const owner = (await unlessAbsent(stat(valuesFileOf(unit))))?.uid ?? uid;
  const ofProcess = (await processUidOf(unit.service)) ?? uid;
  return { hasOtherOwner: owner !== uid, hasOtherProcess: ofProcess !== uid };
}

const onceIn = (values: Settings): Settings =>
  Object.fromEntries(Object.entries(values).filter(([name]) => ONE_START_NAMES.includes(name)));
const lastingIn = (values: Settings): Settings =>
  Object.fromEntries(Object.entries(values).filter(([name]) => !ONE_START_NAMES.includes(name)));

const variablesText = (values: Settings): string =>
  Object.entries(values)
    .map(([name, value]) => `${variableOf(name)}=${value}\n`)
    .join('');

interface InspectedFiles extends Pick<Service, 'tidy' | 'notes'> {
  /** Whether the operator keeps the directory where the service reads it, so that nothing there is a copy. */
  readonly isInPlace: boolean;
  readonly changed: readonly string[];
  readonly tokenChanges: readonly Difference[];
  readonly steps: readonly Step[];
}

async function inspectFiles(
  { unit, account, source, newFiles, values, locations }: Installation,
  installed: Settings,
): Promise<InspectedFiles> {
  const home = homeOf(unit.service);
  const isInPlace = (await realpath(source)) === home;
  const named = filesIn(values);
  const copies: Copy[] = [];
  for (const [name, option] of Object.entries(named.copies)) {
    const text = newFiles[name];
    if (text === undefined) copies.push(await readCopy(source, name, option));
    else copies.push(createCopy(name, option, Buffer.from(text)));
  }

  const content = isInPlace
    ? await readSmallFile(valuesFileOf(unit))
    : Buffer.from(jsonText(lastingIn(values)));
  const ofValues = createCopy(path.basename(valuesFileOf(unit)), 'config', content);
  const inspected = await Promise.all(copies.map((copy) => inspectCopy(home, copy, account)));

  const readInPlace = [...when(isInPlace, ...copies, ofValues)];
  // A scheduler tells by itself whether such a file has changed.
  for (const [option, file] of when(unit.role === 'proxy', ...Object.entries(named.outside)))
    readInPlace.push(createCopy(file, option, (await unlessAbsent(readSmallFile(file))) ?? Buffer.of()));

  const hashes = Object.fromEntries(readInPlace.map(({ name, textHash }) => [name, textHash]));
  const old = await readReceipt(home);
  const edited = readInPlace.filter(({ name, textHash }) => (old?.hashes[name] ?? textHash) !== textHash);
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
      ...edited.map(({ name }) => name),
    ],
    tokenChanges: await compareTokens(rolesFileIn(home, installed), rolesFileIn(source, values)),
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

function rolesFileIn(folder: string, values: Settings): string | null {
  const name = values['api-roles-file'];
  return name === undefined ? null : path.resolve(folder, name);
}
