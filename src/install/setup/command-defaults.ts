import { existsSync } from 'node:fs';
import { realpath } from 'node:fs/promises';
import path from 'node:path';
import type { AskedRetention } from '../../backup/upkeep/stored-rule.ts';
import { withDeadline } from '../../base/deadline.ts';
import { withTls } from '../../base/http-address.ts';
import type { Clock } from '../../base/ports.ts';
import { urlOf } from '../../protocol/launch.ts';
import { NONE } from '../../protocol/options/declined.ts';
import {
  ADMIN_TOKEN_FILE,
  isValues,
  PROXY_FILE,
  PROXY_FOLDER,
  type Values,
  valuesOf,
} from '../../protocol/options/directory-options.ts';
import { type EtcdAccessOptions, endpointUrls } from '../../protocol/options/etcd-access-options.ts';
import type { FollowOptions } from '../../protocol/options/follower-options.ts';
import type { OptionFile } from '../../protocol/options/option-file.ts';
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
  prefixed,
  SERVER_OPTIONS,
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
  const { options } = await readSetup(directory, [], { isForClient: true });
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

/** Only a follower's own endpoints get its certificate and its password. */
export function etcdAccessOf(
  options: Partial<Omit<EtcdAccessOptions, 'endpoints'>> & { readonly endpoints: readonly string[] | null },
  endpoints: readonly string[],
): Values {
  const { cacert = null, cert = null, key, etcdUser, etcdPasswordFile } = options;
  // Nothing shows that these endpoints are its own, and a certificate, unlike a password, gives no secret away.
  if (options.endpoints === null) return { cacert, cert, key };

  const own = endpointUrls({ cacert, cert, endpoints: options.endpoints });
  if (!endpointUrls({ cacert, cert, endpoints }).every((url) => own.includes(url))) return {};
  return { cacert, cert, key, etcdUser, etcdPasswordFile };
}

export async function readLocations(
  directory: string,
): Promise<LocationOptions & Pick<SchedulerOptions, 'stateDir' | 'declined'>> {
  return isFollowerDirectory(directory)
    ? await readStoredFollowOptions(directory)
    : (await readSetup(directory, [], { isForClient: true })).options;
}

/** A follower needs an archive, so one whose file names none is told of it as this command was. */
export async function readLocationsFor(
  directory: string,
  archive?: string,
): Promise<LocationOptions & Pick<SchedulerOptions, 'declined'>> {
  const options = await readLocations(directory);
  return isFollowerDirectory(directory)
    ? { ...options, archive: options.archive ?? archive ?? null }
    : options;
}

/** Returns the directory's archive, and the key and credentials for the location that the command will open. */
export async function archiveDefaults(directory: string, given: Partial<ArchiveLocation>): Promise<Values> {
  const options = await readLocationsFor(directory, given.archive);
  const archive = given.archive ?? options.archive;
  return archive === null
    ? {}
    : { ...(await accessTo({ ...given, archive }, options)), archive: options.archive };
}

/** Only the cluster's own locations get its keys and credentials. */
export async function accessTo(location: ArchiveLocation, options: LocationOptions): Promise<PlaceValues> {
  const [own] = await ownPlacesAt(location, options);
  return own === undefined ? {} : placeOf(location.archive, options, own);
}

export const OWN_PLACES: readonly PlacePrefix[] = ['archive', 'archiveCopy'];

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
  const mayBeLink = !isOwnName && isPath(archive) && OWN_PLACES.some((place) => options[place] !== null);
  const names = mayBeLink ? [await realpath(archive).catch(() => archive)] : [archive];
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

const NAMING: readonly OptionKey[] = ['frameworkName', 'masterUrls', 'zkState', 'stateDir'];

/** Returns the scheduler's flags, with their values, by which the environment names another cluster than `--config`. */
export async function overriddenOptions(inputs: Omit<OptionInputs, 'file'>): Promise<readonly string[]> {
  const file = await readConfigFile(inputs);
  const valuesWith = (environment: OptionInputs['environment']): Values => {
    const given = givenOptions({ ...inputs, environment, file });
    const values = valuesOf({ frameworkName: OPTIONS.frameworkName.initial, ...given });
    const names = NAMING.map((key) => optionSpec(key).name);
    return { ...Object.fromEntries(names.map((name) => [name, values[name]])), ...namingOfPlaces(given) };
  };

  return flagsThatDiffer(valuesWith({}), valuesWith(inputs.environment));
}

/** The same for a follower. */
export async function overriddenFollowOptions(
  directory: string,
  used: FollowOptions,
  typed: readonly string[],
): Promise<readonly string[]> {
  const namingOf = (options: LocationOptions & { readonly endpoints: unknown }): Values => ({
    endpoints: options.endpoints,
    ...namingOfPlaces(options),
  });

  const configured = Object.entries(namingOf(await readStoredFollowOptions(directory)));
  const open = configured.filter(([name]) => !typed.some((flag) => flag.startsWith(`--${name}=`)));
  return flagsThatDiffer(Object.fromEntries(open), namingOf(used));
}

/** The options that say where the backups go, and who can read them. A bucket without a server is at the usual one. */
function namingOfPlaces(options: Partial<Record<OptionKey, unknown>>): Values {
  const entries = OWN_PLACES.flatMap((place) => {
    const location = options[place];
    const scheme = typeof location === 'string' ? schemeOf(location) : undefined;
    const servers = SERVER_OPTIONS.filter((row) => row.scheme === scheme);

    return [
      ...[place, prefixed(place, 'keyFile')].map((key) => [optionSpec(key).name, options[key]]),
      ...servers
        .map(({ key }) => prefixed(place, key))
        .map((key) => [optionSpec(key).name, options[key] ?? '']),
    ];
  });
  return Object.fromEntries(entries);
}

/** What the directory leaves open, the environment may supply. */
function flagsThatDiffer(configured: Values, used: Values): readonly string[] {
  return Object.keys(configured)
    .filter((name) => configured[name] != null && !isSame(used[name] ?? '', configured[name]))
    .map((name) => `--${name} ${used[name] ?? NONE}`);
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

export async function readProxyFile(directory: string): Promise<OptionFile> {
  const name = path.join(proxyFolderOf(directory), PROXY_FILE);
  return { name, content: await readSettings(name) };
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
