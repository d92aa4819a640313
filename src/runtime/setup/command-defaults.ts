import { existsSync } from 'node:fs';
import path from 'node:path';
import { longestOf, type RetentionPolicy } from '../../backup/upkeep/retention-policy.ts';
import { withTls } from '../../base/http-address.ts';
import { urlOf } from '../../protocol/launch.ts';
import { givenOptions } from '../../protocol/options/option-sources.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import type { PlacePrefix } from '../../protocol/stores/place-options.ts';
import { placeOf, policyOf } from '../archive/scheduler-places.ts';
import { createLogger } from '../log/logger.ts';
import { createSystemClock } from '../machine/clock.ts';
import { readJson } from '../scheduler/config-file.ts';
import { ADMIN_TOKEN_FILE, PROXY_FILE, PROXY_FOLDER, type Values } from './directory-options.ts';
import { readSetup, readValues, SetupError } from './setup.ts';

const MASTER_TIMEOUT_MS = 5_000;

/**
 * Returns the flags of an operator's command, by their names in code.
 * @param archive the place that the user has named. Only the cluster's own places get its keys and credentials.
 */
export async function commandDefaults(
  directory: string,
  archive: string | undefined,
  needsScheduler: boolean,
): Promise<Values> {
  const { options } = await readSetup(directory);
  if (options.archive === null)
    throw new SetupError('directory-incomplete', `the options in ${directory} name no archive`);
  const named = archive ?? options.archive;
  const own = ownPlaceAt(named, options);
  return {
    ...(own && placeOf(named, options, own)),
    tokenFile: process.env['ETCD_MESOS_API_TOKEN'] ? undefined : path.resolve(directory, ADMIN_TOKEN_FILE),
    scheduler: needsScheduler ? await schedulerUrlOf(options) : undefined,
  };
}

const OWN_PLACES = ['archive', 'archiveCopy'] as const;

function ownPlaceAt(location: string, options: SchedulerOptions): PlacePrefix | undefined {
  const { archive } = placeOf(location, options);
  return OWN_PLACES.find(
    (key) => options[key] !== null && placeOf(options[key], options).archive === archive,
  );
}

/**
 * Returns what a command keeps at a location unless a value is typed.
 * @param stored what the location itself stores, if anything
 * @param usual what holds where neither the location nor the directory says anything
 */
export async function retentionDefaults(
  directory: string,
  location: string,
  stored: RetentionPolicy | null,
  usual: RetentionPolicy,
): Promise<RetentionPolicy> {
  const { options } = await readSetup(directory);
  const own = ownPlaceAt(location, options);
  // Another name may lead to either of the cluster's own locations, through a link or a second mount.
  if (own === undefined)
    return longestOf([stored ?? usual, ...OWN_PLACES.map((key) => policyOf(options, key))]);
  const set = policyOf(options, own);
  return stored === null ? set : longestOf([stored, set]);
}

/** Lengthens a policy by what a scheduler's options file sets. Rejects if the file cannot be read (rule E7). */
export async function fileRetention(name: string, least: RetentionPolicy): Promise<RetentionPolicy> {
  const given = givenOptions({ argv: [], environment: {}, file: { name, content: await readJson(name) } });
  const options = {
    archiveKeepFulls: given.archiveKeepFulls ?? least.keepFulls,
    archiveKeepMs: given.archiveKeepMs ?? least.keepMs,
    archiveCopyKeepMs: given.archiveCopyKeepMs ?? null,
    archiveKeepThinned: given.archiveKeepThinned ?? null,
  };
  return longestOf([least, ...OWN_PLACES.map((key) => policyOf(options, key))]);
}

export function localUrlOf({ listen, port, tls }: SchedulerOptions): string {
  const host = ['0.0.0.0', '::'].includes(listen) ? '127.0.0.1' : listen;
  return urlOf({ scheme: tls === 'required' ? 'https' : 'http', host, port });
}

/** A forged answer of the master gains nothing, because over HTTPS the token vouches for the scheduler. */
async function schedulerUrlOf(options: SchedulerOptions): Promise<string> {
  if (existsSync(options.stateDir) || options.tls !== 'required') return localUrlOf(options);
  const { openSources } = await import('../proxy/proxy-sources.ts');
  const only = { schedulers: [], discoverySrv: null, dnsServers: [], sandbox: undefined };
  const sources = await openSources(
    { ...options, ...only },
    createSystemClock(),
    createLogger({ level: 'silent' }),
  );
  const found = await sources.master
    ?.findScheduler(AbortSignal.timeout(MASTER_TIMEOUT_MS))
    .catch(() => undefined);
  await sources.close();
  return found === undefined ? localUrlOf(options) : withTls(found);
}

/** On a proxy's host, the directory is only that folder. */
export const proxyFolderOf = (directory: string): string =>
  path.resolve(directory, existsSync(path.join(directory, PROXY_FILE)) ? '' : PROXY_FOLDER);

/** Returns the flags of the proxy, as they are typed. */
export async function proxyDefaults(directory: string): Promise<Readonly<Record<string, string>>> {
  const folder = proxyFolderOf(directory);
  const values = Object.entries(await readValues(path.join(folder, PROXY_FILE)));
  return Object.fromEntries(
    values.map(([name, value]) => [
      name,
      /-(file|dir)$/.test(name) ? path.resolve(folder, String(value)) : String(value),
    ]),
  );
}
