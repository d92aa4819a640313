import { existsSync } from 'node:fs';
import { realpath } from 'node:fs/promises';
import path from 'node:path';
import type { AskedRetention } from '../../backup/upkeep/stored-rule.ts';
import { withDeadline } from '../../base/deadline.ts';
import { withTls } from '../../base/http-address.ts';
import type { Clock } from '../../base/ports.ts';
import { urlOf } from '../../protocol/launch.ts';
import {
  ADMIN_TOKEN_FILE,
  isValues,
  PROXY_FILE,
  PROXY_FOLDER,
  type Values,
  valuesOf,
} from '../../protocol/options/directory-options.ts';
import { endpointUrls } from '../../protocol/options/etcd-access-options.ts';
import type { FollowOptions } from '../../protocol/options/follower-options.ts';
import { objectToPath } from '../../protocol/options/mistaken-paths.ts';
import type { OptionInputs } from '../../protocol/options/option-reader.ts';
import { givenOptions } from '../../protocol/options/option-sources.ts';
import {
  type GivenOptions,
  OPTIONS,
  type OptionKey,
  optionSpec,
  type SchedulerOptions,
} from '../../protocol/options/options.ts';
import {
  PLACE_OPTIONS,
  type PlacePrefix,
  type PlaceValues,
  placeValuesOf,
  prefixed,
} from '../../protocol/stores/place-options.ts';
import { isPath, schemeOf } from '../../protocol/stores/store-kinds.ts';
import type { ArchiveLocation } from '../../runtime/archive/archive-place.ts';
import { type LocationOptions, placeOf, policyOf } from '../../runtime/archive/scheduler-places.ts';
import { isFollowerDirectory, readStoredFollowOptions } from '../../runtime/follower/follower-config.ts';
import { createLogger } from '../../runtime/log/logger.ts';
import { isDirectory, readConfigFile, readJson } from '../../runtime/scheduler/config-file.ts';
import { readSetup, readValues, SetupError } from './setup.ts';

const MASTER_TIMEOUT_MS = 5_000;

interface ConnectionDefaults extends Pick<SchedulerOptions, 'frameworkName' | 'etcdPasswordFile'> {
  readonly scheduler: string;
  readonly tokenFile: string;
}

/** @param mayAskMaster whether to look for a scheduler that runs on another host */
export async function connectionDefaults(
  directory: string,
  mayAskMaster: boolean,
  clock: Clock,
): Promise<ConnectionDefaults> {
  const { options } = await readSetup(directory, [], { needsMaster: false });
  return {
    frameworkName: options.frameworkName,
    etcdPasswordFile: options.etcdPasswordFile,
    scheduler: mayAskMaster ? await schedulerUrlOf(options, clock) : localUrlOf(options),
    tokenFile: path.resolve(directory, ADMIN_TOKEN_FILE),
  };
}

/** Returns the address and the token of the follower that has this directory. */
export async function followerDefaults(directory: string): Promise<Values> {
  const { listen, port, apiTokenFile } = await readStoredFollowOptions(directory);
  return { scheduler: localUrlOf({ listen, port, tls: 'off' }), tokenFile: apiTokenFile };
}

/** Only the follower's own endpoints get its certificate and its password. */
export async function etcdAccessDefaults(directory: string, endpoints: readonly string[]): Promise<Values> {
  const options = await readStoredFollowOptions(directory);
  const { cacert, cert, key, etcdUser, etcdPasswordFile } = options;
  // Nothing shows that these endpoints are its own, and a certificate, unlike a password, gives no secret away.
  if (options.endpoints === null) return { cacert, cert, key };

  const own = endpointUrls({ ...options, endpoints: options.endpoints });
  if (!endpointUrls({ ...options, endpoints }).every((url) => own.includes(url))) return {};
  return { cacert, cert, key, etcdUser, etcdPasswordFile };
}

export async function readLocations(
  directory: string,
): Promise<LocationOptions & Pick<SchedulerOptions, 'stateDir'>> {
  return isFollowerDirectory(directory)
    ? await readStoredFollowOptions(directory)
    : (await readSetup(directory, [], { needsMaster: false })).options;
}

/** Returns the directory's archive, and the key and credentials for the location that the command will open. */
export async function archiveDefaults(directory: string, given: Partial<ArchiveLocation>): Promise<Values> {
  const options = await readLocations(directory);
  const archive = given.archive ?? options.archive;
  if (archive === null) return {};

  // A follower needs an archive, so one whose file names none is told of it as this command was.
  const own = isFollowerDirectory(directory) ? (options.archive ?? archive) : options.archive;
  return {
    ...(await accessTo({ ...given, archive }, { ...options, archive: own })),
    archive: options.archive,
  };
}

export async function isOwnLocation(directory: string, location: ArchiveLocation): Promise<boolean> {
  const places = await ownPlacesAt(location, await readLocations(directory));
  return places.length > 0;
}

/** Returns the flags of `backup copy`, by their names in code. */
export async function copyDefaults(
  directory: string,
  { from, to }: { readonly from: string; readonly to: string },
  given: PlaceValues & { readonly decrypt?: true },
): Promise<Values> {
  const options = await readLocations(directory);
  const target = await accessTo({ ...placeValuesOf(given, 'to'), archive: to }, options);
  return {
    ...(await accessTo({ ...given, archive: from }, options)),
    ...Object.fromEntries(PLACE_OPTIONS.map(({ key }) => [prefixed('to', key), target[key]])),
    ...(given.decrypt && { toKeyFile: undefined }),
  };
}

/** Only the cluster's own locations get its keys and credentials. */
async function accessTo(location: ArchiveLocation, options: LocationOptions): Promise<PlaceValues> {
  const [own] = await ownPlacesAt(location, options);
  return own === undefined ? {} : placeOf(location.archive, options, own);
}

const OWN_PLACES: readonly PlacePrefix[] = ['archive', 'archiveCopy'];

/** Returns both if their buckets have one name, and the location names no server. */
export async function ownPlacesAt(
  location: ArchiveLocation,
  options: LocationOptions,
): Promise<readonly PlacePrefix[]> {
  const { archive } = placeOf(location.archive, options);
  // The links of the cluster's own paths are not followed, because one of those mounts may hang.
  const isOwnName = OWN_PLACES.some(
    (place) => options[place] !== null && isSame(archive, placeOf(options[place], options).archive),
  );
  const names = isPath(archive) && !isOwnName ? [await realpath(archive).catch(() => archive)] : [archive];
  const servers = PLACE_OPTIONS.filter(
    ({ key, scheme, namesServer }) =>
      namesServer && scheme === schemeOf(archive) && location[key] !== undefined,
  );
  return OWN_PLACES.filter((place) => {
    if (options[place] === null) return false;
    const own = placeOf(options[place], options, place);
    return (
      names.some((name) => isSame(name, own.archive)) &&
      servers.every(({ key }) => isSame(location[key], own[key]))
    );
  });
}

const isSame = (one: unknown, other: unknown): boolean =>
  String(one).replace(/\/+$/, '') === String(other).replace(/\/+$/, '');

/** What a scheduler's options say to keep at a location. */
export interface ConfiguredRetention {
  /** One for each source of options, and each of the cluster's places that the location may be. */
  readonly policies: readonly AskedRetention[];
  /** Whether a directory names the location, so that no option of its scheduler is unknown. */
  readonly isComplete: boolean;
}

/**
 * Returns the retention that `config` or the environment sets. Rejects if `config` cannot be read (rule E7).
 * @param config a cluster's directory, or a scheduler's options file
 */
export async function configuredRetention(
  config: string | undefined,
  location: ArchiveLocation,
): Promise<ConfiguredRetention> {
  const variables = Object.entries(process.env).filter(([name]) =>
    /^ETCD_MESOS_ARCHIVE_(COPY_KEEP|KEEP(_FULLS|_THINNED)?)$/.test(name),
  );
  const sources: Partial<GivenOptions>[] = [
    givenOptions({ argv: [], environment: Object.fromEntries(variables), file: null }),
  ];
  let own: readonly PlacePrefix[] = [];
  if (config && (await isDirectory(config))) {
    const options = await readLocations(config);
    sources.push(options);
    own = await ownPlacesAt(location, options);
  } else if (config) {
    sources.push(
      givenOptions({ argv: [], environment: {}, file: { name: config, content: await readJson(config) } }),
    );
  }
  // Another name may lead to either of the cluster's own locations, through a second mount.
  const places = own.length > 0 ? own : OWN_PLACES;
  const policies = sources.flatMap((given) => places.map((place) => policyOf(given, place)));
  return { policies, isComplete: own.length > 0 };
}

const NAMING: readonly OptionKey[] = ['frameworkName', 'masterUrls', 'zkState', 'stateDir', ...OWN_PLACES];

/** Returns the scheduler's flags, with their values, by which the environment names another cluster than `--config`. */
export async function overriddenOptions(inputs: Omit<OptionInputs, 'file'>): Promise<readonly string[]> {
  const file = await readConfigFile(inputs);
  const valuesWith = (environment: OptionInputs['environment']): Values =>
    valuesOf({
      frameworkName: OPTIONS.frameworkName.initial,
      ...givenOptions({ ...inputs, environment, file }),
    });

  const names = NAMING.map((key) => optionSpec(key).name);
  return flagsThatDiffer(names, valuesWith({}), valuesWith(inputs.environment));
}

/** The same for a follower. */
export async function overriddenFollowOptions(
  directory: string,
  { endpoints, archive, archiveCopy }: FollowOptions,
  typed: readonly string[],
): Promise<readonly string[]> {
  const stored = await readStoredFollowOptions(directory);
  const configured = {
    endpoints: stored.endpoints,
    archive: stored.archive,
    'archive-copy': stored.archiveCopy,
  };

  const open = Object.keys(configured).filter((name) => !typed.some((flag) => flag.startsWith(`--${name}=`)));
  return flagsThatDiffer(open, configured, { endpoints, archive, 'archive-copy': archiveCopy });
}

/** What the directory leaves open, the environment may supply. */
function flagsThatDiffer(names: readonly string[], configured: Values, used: Values): readonly string[] {
  return names
    .filter((name) => configured[name] != null && !isSame(used[name], configured[name]))
    .map((name) => `--${name} ${used[name]}`);
}

export function localUrlOf({ listen, port, tls }: Pick<SchedulerOptions, 'listen' | 'port' | 'tls'>): string {
  const host = ['0.0.0.0', '::'].includes(listen) ? '127.0.0.1' : listen;
  return urlOf({ scheme: tls === 'required' ? 'https' : 'http', host, port });
}

/** A forged answer of the master gains nothing, because over HTTPS the token vouches for the scheduler. */
export async function schedulerUrlOf(options: SchedulerOptions, clock: Clock): Promise<string> {
  if (existsSync(options.stateDir) || options.tls !== 'required') return localUrlOf(options);
  const { openSources } = await import('../../runtime/proxy/proxy-sources.ts');
  const only = {
    schedulers: [],
    discoverySrv: null,
    dnsServers: [],
    sandbox: undefined,
    findsUninstalled: true,
  };
  const sources = await openSources({ ...options, ...only }, clock, createLogger({ level: 'silent' }));
  const found = await withDeadline(
    clock,
    MASTER_TIMEOUT_MS,
    new AbortController().signal,
    async (signal) => await sources.master?.findScheduler(signal),
  ).catch(() => undefined);
  await sources.close();
  return found === undefined ? localUrlOf(options) : withTls(found);
}

/** On a proxy's host, the directory is only that folder. */
export const proxyFolderOf = (directory: string): string =>
  path.resolve(directory, existsSync(path.join(directory, PROXY_FILE)) ? '' : PROXY_FOLDER);

/** Returns the flags of the proxy, as they are typed. */
export async function proxyDefaults(directory: string): Promise<Readonly<Record<string, string>>> {
  const folder = proxyFolderOf(directory);
  return anchoredProxyValues(folder, await readSettings(path.join(folder, PROXY_FILE)));
}

/** Reads an options file. A value that is `null` or empty is not set. */
export async function readSettings(file: string): Promise<Readonly<Record<string, string>>> {
  const values = Object.entries(await readValues(file)).filter(([, value]) => String(value ?? '') !== '');
  const [nested] = values.find(([, value]) => [value].flat().some(isValues)) ?? [];
  if (nested !== undefined)
    throw new SetupError(
      'directory-incomplete',
      `${nested} in ${file} must be text, a number or a list of these`,
    );
  return Object.fromEntries(values.map(([name, value]) => [name, String(value)]));
}

export function anchoredProxyValues(
  folder: string,
  values: Readonly<Record<string, string>>,
): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(values).map(([name, value]) => {
      const anchored = path.resolve(folder, value);
      // A text that the option refuses must not become a valid path.
      const isRefused = objectToPath(value) !== null && !existsSync(anchored);
      return [name, /-(file|dir)$/.test(name) && !isRefused ? anchored : value];
    }),
  );
}
