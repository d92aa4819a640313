import type { Command } from 'commander';
import {
  accessTo,
  etcdAccessOf,
  OWN_PLACES,
  ownPlacesAt,
  readLocationsFor,
} from '../../install/setup/command-defaults.ts';
import { SetupError } from '../../install/setup/setup.ts';
import { withDeclined } from '../../protocol/options/declined.ts';
import { ETCD_ACCESS_OPTIONS, type EtcdAccessOptions } from '../../protocol/options/etcd-access-options.ts';
import { readOptionTable } from '../../protocol/options/option-reader.ts';
import { SCHEDULER_TABLE } from '../../protocol/options/option-table.ts';
import { variableOf } from '../../protocol/options/options.ts';
import {
  PLACE_OPTIONS,
  type PlacePrefix,
  type PlaceValues,
  placeValuesOf,
  prefixed,
  SERVER_OPTIONS,
} from '../../protocol/stores/place-options.ts';
import { schemeOf } from '../../protocol/stores/store-kinds.ts';
import type { ArchiveLocation } from '../../runtime/archive/archive-place.ts';
import type { LocationOptions } from '../../runtime/archive/scheduler-places.ts';
import { isFollowerDirectory, readStoredFollowOptions } from '../../runtime/follower/follower-config.ts';
import { offer, rowsOf, valuesFrom, withdrawVariables } from './option-rows.ts';
import { printNote } from './output.ts';
import { overridesIn } from './overrides.ts';

/*
 * The environment, like a directory, describes one cluster. So the keys and credentials in either reach only the
 * locations and the etcd that it names itself (rule D4).
 */

type Overrides = readonly string[];

/** @param hasScheduler whether a scheduler can say where the backups are */
export async function takeArchive(
  command: Command,
  directory: string | undefined,
  hasScheduler = false,
): Promise<Overrides> {
  const overrides = await offerArchive(command, directory);
  if (command.getOptionValue('archive') !== undefined) return overrides;

  if (directory !== undefined)
    throw new SetupError('directory-incomplete', `the options in ${directory} name no archive`);
  const missing = rowsOf(command).find(({ isNeeded }) => isNeeded);
  return missing === undefined || hasScheduler
    ? []
    : command.error(`error: name the backups with --config <directory>, or with ${missing.flags}`);
}

export async function takeDrillArchive(command: Command, directory: string | undefined): Promise<Overrides> {
  if (directory !== undefined && command.getOptionValue('scheduler') !== false)
    withdrawVariables(command, ['archive']);

  return await offerArchive(command, directory);
}

async function offerArchive(command: Command, directory: string | undefined): Promise<Overrides> {
  const stored =
    directory === undefined ? null : await readLocationsFor(directory, command.getOptionValue('archive'));
  offer(command, { archive: stored?.archive });

  const location = command.opts<ArchiveLocation>();
  if (location.archive === undefined) return [];

  const overrides = await offerAccess(command, location.archive, 'archive', stored);
  if (stored === null || (await ownPlacesAt(location, stored)).length > 0) return overrides;

  return [...overridesIn(command, { archive: stored.archive }), ...overrides];
}

export async function takeTwoLocations(command: Command, directory: string | undefined): Promise<Overrides> {
  const [from = '', to = '']: readonly string[] = command.processedArgs;
  const stored = directory === undefined ? null : await readLocationsFor(directory);
  const overrides = [
    ...(await offerAccess(command, from, 'archive', stored)),
    ...(await offerAccess(command, to, 'archiveCopy', stored)),
  ];

  if (command.getOptionValue('decrypt')) command.setOptionValueWithSource('toKeyFile', undefined, 'default');

  // The directory's choice holds for a copy too, but takes no key away.
  const hasKey = (command.getOptionValue('keyFile') ?? command.getOptionValue('toKeyFile')) !== undefined;
  if (!hasKey && stored?.declined.includes('archiveKeyFile'))
    command.setOptionValueWithSource('decrypt', true, 'config');

  const target = { ...placeValuesOf(command.opts(), 'to'), archive: to };
  if (stored === null || (await ownPlacesAt(target, stored)).length > 0) return overrides;

  if (target.s3Endpoint === undefined) offerServer(command, to, stored);

  // A copy gets the directory's key, which its owner has kept, unless the environment names the target too.
  const isNamed = ['archive', 'archive-copy'].some((name) => process.env[variableOf(name)] === to);
  return isNamed ? overrides : [...overrides, ...overridesIn(command, { toKeyFile: stored.archiveKeyFile })];
}

/** A new bucket is on the cluster's own server, unless another is named. Its credentials may be for one bucket only. */
function offerServer(command: Command, to: string, stored: LocationOptions): void {
  const own = OWN_PLACES.find((place) => schemeOf(stored[place]) === schemeOf(to));
  if (own === undefined) return;

  const values = placeValuesOf(stored, own);
  for (const { key } of PLACE_OPTIONS.filter(({ isInherited }) => !isInherited))
    offer(command, { [prefixed('to', key)]: values[key] });
}

/** Completes the options that reach `archive`, which the command uses in this role. */
async function offerAccess(
  command: Command,
  archive: string,
  role: PlacePrefix,
  stored: LocationOptions | null,
): Promise<Overrides> {
  const nameOf = (key: keyof PlaceValues): string => (role === 'archive' ? key : prefixed('to', key));
  const rows = PLACE_OPTIONS.filter(({ scheme }) => scheme === null || scheme === schemeOf(archive));
  const named = (values: PlaceValues) =>
    Object.fromEntries(rows.map(({ key }) => [nameOf(key), values[key]]));
  const location = (): ArchiveLocation => ({
    ...Object.fromEntries(rows.map(({ key }) => [key, command.getOptionValue(nameOf(key))])),
    archive,
  });

  const names = PLACE_OPTIONS.map(({ key }) => nameOf(key));
  const withdrawn = withdrawVariables(command, names);
  const configured = stored === null ? {} : await accessTo(location(), stored);

  // Comparing locations follows links, and a mount may hang.
  if (!Object.keys(process.env).some((name) => name.startsWith(`${variableOf('archive')}_`))) {
    offer(command, named(configured));
    return [];
  }

  const environment = readLocationVariables(location(), stored);

  const [place] = await ownPlacesAt(location(), { ...environment, [role]: environment[role] ?? archive });
  if (place !== undefined) offer(command, named(placeValuesOf(environment, place)), 'env');
  if (stored !== null) offer(command, named(await accessTo(location(), stored)));
  // What a second location inherits from the first counts last.
  offer(command, named(await accessTo(location(), environment)), 'env');

  noteUnused(command, withdrawn, Object.keys(named({})), archive);

  // A directory that names no server means the usual one.
  const servers = rows.filter(({ namesServer }) => namesServer && 'archive' in configured);
  const meant = Object.fromEntries(servers.map(({ key }) => [key, configured[key] ?? '']));
  return overridesIn(command, named({ ...configured, ...meant }));
}

/** Variables that name no location are about the directory's, on its server. Any other is on the typed server. */
function readLocationVariables(typed: ArchiveLocation, stored: LocationOptions | null): LocationOptions {
  const { allEntries } = readOptionTable(SCHEDULER_TABLE, { argv: [], environment: process.env, file: null });
  const variables = withDeclined(
    Object.fromEntries(allEntries.map(({ option, value, text }) => [option, value ?? text])),
  );

  const own = variables['archive'] == null ? stored : null;
  const servers = OWN_PLACES.flatMap((place) => {
    const isStored = variables[place] == null && own?.[place] != null;
    const values = isStored ? placeValuesOf(own, place) : typed;
    return SERVER_OPTIONS.map(({ key }) => [prefixed(place, key), values[key]]);
  });
  return {
    ...Object.fromEntries(servers),
    ...variables,
    archive: variables['archive'] ?? own?.archive ?? null,
    archiveCopy: variables['archiveCopy'] ?? own?.archiveCopy ?? null,
  };
}

/** The environment has no say in which etcd is written to. Its credentials count only beside typed endpoints. */
export async function takeEtcdAccess(command: Command, directory: string | undefined): Promise<Overrides> {
  const names = [...Object.keys(ETCD_ACCESS_OPTIONS), 'etcdPasswordFile'];
  const variables: Partial<EtcdAccessOptions> = withdrawVariables(command, names);
  const typed: Partial<EtcdAccessOptions> = valuesFrom(command, 'cli');
  if (typed.endpoints === undefined) return [];

  const stored =
    directory !== undefined && isFollowerDirectory(directory)
      ? await readStoredFollowOptions(directory)
      : null;
  const inVariable = ETCD_ACCESS_OPTIONS.endpoints.kind.parse(process.env[variableOf('endpoints')] ?? '');
  const endpoints =
    inVariable !== null && 'value' in inVariable ? inVariable.value : (stored?.endpoints ?? null);

  const offerFrom = (options: Parameters<typeof etcdAccessOf>[0], source: 'env' | 'config'): void => {
    const values = etcdAccessOf(options, typed.endpoints ?? []);
    // Another certificate or user would not fit this key or password.
    const isChosen = (command.getOptionValue('cert') ?? command.getOptionValue('etcdUser')) !== undefined;
    offer(command, isChosen ? { cacert: values['cacert'] } : values, source);
  };
  offerFrom({ ...variables, endpoints }, 'env');
  if (stored !== null) offerFrom(stored, 'config');

  noteUnused(command, variables, names, typed.endpoints.join(','));
  return [];
}

function noteUnused(command: Command, withdrawn: object, names: readonly string[], target: string): void {
  for (const row of rowsOf(command)) {
    const name = row.attributeName();
    if (name in withdrawn && names.includes(name) && command.getOptionValue(name) === undefined)
      printNote(
        `${variableOf(row.spec.name)} is not used for ${target}, as it may be meant for another. To use it, type ${row.long}`,
      );
  }
}
