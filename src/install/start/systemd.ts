import { existsSync } from 'node:fs';
import path from 'node:path';
import { BUILD } from '../../base/build.ts';
import { hasCode } from '../../base/errors.ts';
import { lineOf } from '../../base/shell-quote.ts';
import {
  anchoredAt,
  directoriesIn,
  OPTIONS_FILE,
  valuesOf,
} from '../../protocol/options/directory-options.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { FINGERPRINT_VARIABLE } from '../../protocol/options/package-app.ts';
import { fingerprintOf } from '../../protocol/signature.ts';
import { findEtcdFor } from '../../runtime/artifact/member-artifact.ts';
import { openOrderKey } from '../../runtime/state/order-key-file.ts';
import { openStateToRead } from '../../runtime/state/scheduler-state.ts';
import { SILENT } from '../check/check-master.ts';
import { localUrlOf } from '../setup/command-defaults.ts';
import { movedTo, type Setup } from '../setup/setup.ts';
import { homeOf, schedulerUnitOf, type Unit } from '../setup/systemd.ts';
import { inspectTakeover } from './bare-scheduler.ts';
import { directScheduler } from './direct-scheduler.ts';
import { installedOptionsOf } from './installed-options.ts';
import { observeFolder, planFolder } from './locations.ts';
import type { Platform, SchedulerService, Wanted } from './platform.ts';
import { commandStep, when } from './steps.ts';
import { accountOf } from './systemd-account.ts';
import { readReceipt } from './systemd-files.ts';
import { assertRoot, journalOf, portsOf, processOf, propertyOf, readInstalledUnit } from './systemd-host.ts';
import { inspectService, installedValuesOf } from './systemd-service.ts';
import { tryChanges } from './try-changes.ts';
import type { Waiter } from './waiting.ts';
import { watchStep } from './writer-watch.ts';

export async function openSystemd(setup: Setup, waiter: Waiter): Promise<Platform> {
  const unit = await schedulerUnitOf(setup.options);
  assertRoot(unit.service);
  const { ask, accepts, command } = directScheduler(setup, waiter.clock);
  return {
    accepts,
    command,
    inspect: (wanted) => inspect(wanted, unit, waiter),
    async look() {
      const found = await processOf(unit.service);
      if (found === 'stopped') return { state: 'stopped' };
      if (found !== 'running') return { state: 'failed', exit: found, isFinal: true };
      if ((await portsOf(unit.service))?.length === 0)
        return { state: 'silent', why: 'its process does not listen yet' };
      const sighting = await ask([localUrlOf((await readInstalled(unit))?.options ?? setup.options)]);
      if (sighting.state !== 'silent') return sighting;
      return { ...sighting, why: `${sighting.why}; see ${lineOf(journalOf(unit.service))}` };
    },
  };
}

async function readInstalled(unit: Unit): Promise<SchedulerService['installed']> {
  const values = await installedValuesOf(unit);
  if (values === null) return null;
  const home = homeOf(unit.service);
  const options = installedOptionsOf({ file: { name: OPTIONS_FILE, content: anchoredAt(home, values) } });
  const keyFile = values['order-key-file'];
  if (keyFile === undefined || path.isAbsolute(keyFile)) return { options, fingerprint: null };
  const fingerprint = await openOrderKey(path.join(home, keyFile), { mayCreate: false }).then(
    fingerprintOf,
    (error: unknown) => (hasCode(error, 'order-key-missing', 'malformed') ? null : Promise.reject(error)),
  );
  // If the copy of the key is lost, the directory may have a new one.
  if (fingerprint === null) return { options, fingerprint };

  // The copy may have been replaced by hand, but the unit tells which key the options were written for.
  const { text } = await readInstalledUnit(unit.service);
  const setting = text.split('\n').find((line) => line.startsWith(FINGERPRINT_SETTING));
  return { options, fingerprint: setting?.slice(FINGERPRINT_SETTING.length) ?? fingerprint };
}

const FINGERPRINT_SETTING = `Environment=${FINGERPRINT_VARIABLE}=`;

function withFingerprint(unit: Unit, { fingerprint }: Wanted): Unit {
  if (fingerprint === null) return unit;
  return { ...unit, settings: [...unit.settings, FINGERPRINT_SETTING + fingerprint] };
}

const hasStateWith = ({ zkState, stateDir }: SchedulerOptions): boolean | null =>
  zkState === null ? existsSync(path.join(stateDir, 'record')) : null;

/** An uninstall leaves the service disabled and without a state. It then belongs to no cluster. */
async function isRetired(
  { service }: Unit,
  options: SchedulerOptions,
  hasState: boolean | null,
  waiter: Waiter,
): Promise<boolean> {
  const isOff =
    (await propertyOf(service, 'UnitFileState')) === 'disabled' && (await processOf(service)) === 'stopped';
  if (!isOff || hasState === true) return false;
  if (hasState === false) return true;

  const read = async (): Promise<Uint8Array | null> => {
    const state = await openStateToRead(options, SILENT);
    return await state.recordBytes().finally(state.close);
  };
  // A ZooKeeper that cannot be read may have a state (rule E7).
  return await waiter.wait('for ZooKeeper', read()).then(
    (record) => record === null,
    () => false,
  );
}

async function inspect(wanted: Wanted, unit: Unit, waiter: Waiter): Promise<SchedulerService> {
  const { options } = wanted;
  const installed = await readInstalled(unit);
  const former = installed?.options ?? null;
  const hasState = hasStateWith(options) || hasStateWith(former ?? options);
  const used = (await readReceipt(homeOf(unit.service)))?.locations ?? directoriesIn(former ?? {});
  const locations = await Promise.all(directoriesIn(options).map((folder) => observeFolder(folder, waiter)));
  const installedUnit = await readInstalledUnit(unit.service);
  const account = await accountOf(
    unit.service,
    installedUnit,
    locations.find(({ uid }) => uid)?.uid ?? undefined,
  );
  const formerUid = installed === null ? wanted.adoption?.uid : null;
  const ofState = planFolder(await observeFolder(options.stateDir, waiter), {
    ...account,
    expectsData: false,
    mayTakeArchive: false,
    formerUid,
  });
  const ofLocations = locations.map((folder) => ({
    path: folder.path,
    ...planFolder(folder, {
      ...account,
      expectsData: used.includes(folder.path) && hasState !== false && options.bootstrap !== 'restore',
      mayTakeArchive: options.bootstrap !== 'auto',
      formerUid: folder.content === 'archive' && options.bootstrap === 'auto' ? formerUid : null,
    }),
  }));
  const pathsTo = (...actions: readonly string[]): readonly string[] =>
    ofLocations.filter(({ action }) => actions.includes(action)).map((folder) => folder.path);
  const isReadable = (name: string): boolean =>
    locations.some((folder) => folder.path === name && typeof folder.content === 'string');
  const usesEtcdInPath = options.etcdBinary === null && (await findEtcdFor(options)) !== null;
  const service = await inspectService(
    {
      unit: withFingerprint(unit, wanted),
      formerUnit: async () => withFingerprint(await schedulerUnitOf(former ?? options), wanted),
      installedUnit,
      account,
      source: wanted.directory,
      newFiles: wanted.newFiles,
      values: valuesOf(movedTo('.', wanted)),
      programs: usesEtcdInPath ? { 'etcd-binary': 'etcd' } : {},
      locations: [...new Set([...used, ...pathsTo('keep', 'give', 'take', 'leave')])],
      dataFolders: [
        ...when(ofState.action === 'keep' || ofState.action === 'leave', options.stateDir),
        ...pathsTo('keep', 'leave').filter((folder) => used.includes(folder) && isReadable(folder)),
      ],
    },
    waiter,
  );
  const takeover = installed === null ? await inspectTakeover(wanted, waiter) : { problems: [], prepare: [] };
  const folders = [ofState, ...ofLocations];
  return {
    ...service,
    installed: (await isRetired(unit, former ?? options, hasState, waiter)) ? null : installed,
    hasState,
    build: BUILD,
    copyLines: null,
    absentLocations: pathsTo('miss'),
    problems: [
      ...service.problems,
      ...takeover.problems,
      ...(former === null ? [] : await tryChanges(former, wanted, service, waiter)),
    ],
    notes: [
      ...folders.flatMap((folder) => ('note' in folder ? [folder.note] : [])),
      ...when(
        hasState === true && hasStateWith(options) === false,
        `The cluster’s state stays behind in ${former?.stateDir}. To keep it, stop the scheduler and move it to ${options.stateDir} first.`,
      ),
      ...service.notes,
    ],
    prepare: [
      ...when(pathsTo('take').length > 0, watchStep(options, pathsTo('take'), waiter)),
      ...account.create,
      ...takeover.prepare,
      ...folders.flatMap((folder) => ('words' in folder ? [commandStep(...folder.words)] : [])),
      ...service.prepare,
    ],
  };
}
