import { existsSync } from 'node:fs';
import path from 'node:path';
import * as z from 'zod';
import { SERVICE_NAME_FILE } from '../../protocol/delivered-keys.ts';
import { OPTIONS_FILE, PROXY_FILE, PROXY_FOLDER } from '../../protocol/options/directory-options.ts';
import { nodeIdsOf } from '../../runtime/kubernetes/first-node-app.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import { readValues, type Setup } from '../setup/setup.ts';
import { homeOf, serviceOf } from '../setup/systemd.ts';
import { settingsOf } from '../start/changes.ts';
import { wantedBy } from '../start/observe.ts';
import { openSystemd } from '../start/systemd.ts';
import { RECEIPT_FILE } from '../start/systemd-files.ts';
import { processOf, propertyOf } from '../start/systemd-host.ts';
import { createWaiter } from '../start/waiting.ts';
import { isForAgents, type KeySet, readKeySets, readSchedulerKeys } from './key-sets.ts';

/* Tells which of a directory's services are uninstalled, and what these may have left on a host. */

export interface KeyFolder {
  readonly path: string;
  /** The folder on this machine from which it was filled. */
  readonly from: string;
  readonly service: string;
  /** The Marathon apps that read it. */
  readonly apps: readonly string[];
  /** The file that tells clusters apart. */
  readonly identity: string | undefined;
  /** The files that we have written there. They are no keys, and have no original. */
  readonly generated: readonly string[];
  /** Further files without which a later command could not judge the folder. */
  readonly needed: readonly string[];
}

/** The directory of a node, which only a node that ends in order empties. */
export interface NodeHome {
  readonly path: string;
  /** The CA's certificate on this machine. */
  readonly authority: string;
}

export interface KeyUser {
  readonly name: string;
  /** The backup directories that it has written to. */
  readonly places: readonly string[];
}

export interface Leftovers {
  readonly folders: readonly KeyFolder[];
  readonly nodeHomes: readonly NodeHome[];
  readonly users: readonly KeyUser[];
  /** What stays on every host, and why. */
  readonly notes: readonly string[];
}

const USUAL_NODE_HOME = '/var/lib/kubernetes-node';
const NODE_OPTIONS_FILES = ['kubernetes.json', 'kubernetes-node.json'];

const appSchema = z.object({
  id: z.string(),
  user: z.string().nullish(),
  cmd: z.string().nullish(),
  env: z.record(z.string(), z.unknown()).nullish(),
  container: z.object({ volumes: z.array(z.object({ hostPath: z.string().nullish() })).nullish() }).nullish(),
});
type App = z.infer<typeof appSchema>;
export const appListSchema = z.object({ apps: z.array(appSchema) });

/** @param apps all of Marathon's apps. One that is scaled to 0 counts too. */
export async function leftoversOfApps(setup: Setup, apps: readonly App[]): Promise<Leftovers> {
  const scheduler = (await readSchedulerKeys(setup)).set;
  const sets = [scheduler, ...(await readKeySets(setup.directory))];
  const isForNodes = (set: KeySet): boolean => set !== scheduler && set.app !== set.service;
  // An installed control plane may start its first node on any agent, at any time.
  const idsOf = (set: KeySet): readonly string[] =>
    isForNodes(set) ? [set.app, set.service, ...nodeIdsOf(set.service)] : [set.app];

  const notes: string[] = [];
  const uninstalled: KeySet[] = [];
  for (const set of sets) {
    const reader = apps.find((app) => idsOf(set).includes(app.id) || readsFolder(app, set));
    if (reader === undefined) uninstalled.push(set);
    else notes.push(`The keys of ${set.app} stay, because Marathon has the app ${reader.id}.`);
  }

  for (const { app, files } of uninstalled.filter((set) => !isForAgents(set)))
    notes.push(`The secret store keeps the keys of ${app}: ${files.map(({ secret }) => secret).join(', ')}`);

  const delivered = uninstalled.filter(isForAgents);
  const folders = delivered.map(
    (set): KeyFolder => ({
      path: path.posix.resolve('/', set.onAgents),
      from: set.from,
      service: set.service,
      apps: idsOf(set),
      identity: set.identity,
      generated: [SERVICE_NAME_FILE],
      needed: [],
    }),
  );

  const others = [...apps, ...sets.filter((set) => !uninstalled.includes(set))];
  const users = new Set(delivered.map(({ user }) => user).filter((user) => user !== 'root'));
  const { shared = [], unused = [] } = Object.groupBy(users, (name) =>
    others.some(({ user }) => user === name) ? 'shared' : 'unused',
  );
  for (const user of shared) notes.push(`The user ${user} stays, because another app runs as it.`);

  return {
    folders,
    nodeHomes: (await Promise.all(uninstalled.filter(isForNodes).map(nodeHomesOf))).flat(),
    users: unused.map((name) => ({
      name,
      places: delivered.flatMap(({ user, places = [] }) => (user === name ? places : [])),
    })),
    notes,
  };
}

/** Finds an app that was installed under another name, or by hand. */
function readsFolder({ cmd, env, container }: App, { onAgents }: KeySet): boolean {
  if (onAgents === null) return false;

  // A node names the folders of other services only to hide them from its pods.
  const { KUBE_HIDDEN_PATHS: _, ...variables } = env ?? {};
  const volumes = (container?.volumes ?? []).map(({ hostPath }) => hostPath);
  const folder = path.posix.resolve('/', onAgents);
  return [...volumes, ...Object.values(variables), ...(cmd ?? '').split(/[\s='"]/)].some(
    (word) => typeof word === 'string' && path.posix.normalize(`${word}/`).startsWith(`${folder}/`),
  );
}

async function nodeHomesOf({ from }: KeySet): Promise<readonly NodeHome[]> {
  const homes = new Set([USUAL_NODE_HOME]);
  for (const file of NODE_OPTIONS_FILES.map((name) => path.join(from, '..', name)).filter(existsSync))
    homes.add(settingsOf(await readValues(file))['node.directory'] || USUAL_NODE_HOME);

  return [...homes].map((home) => ({ path: home, authority: path.join(from, 'ca.crt') }));
}

/** The users stay, because the units name them, and they own the services' state. */
export async function leftoversOfUnits(setup: Setup): Promise<Leftovers> {
  const { directory, options, files } = setup;
  const scheduler = serviceOf('scheduler', options.frameworkName);
  const proxy = serviceOf('proxy', options.frameworkName);
  const nothing: Leftovers = { folders: [], nodeHomes: [], users: [], notes: [] };

  const platform = await openSystemd(setup, createWaiter(createSystemClock()));
  const { installed } = await platform.inspect(await wantedBy(setup));
  if (installed !== null || (await isInUse(scheduler)))
    return { ...nothing, notes: [`The keys of ${scheduler} stay, because its cluster is not uninstalled.`] };

  const ofScheduler: KeyFolder = {
    path: homeOf(scheduler),
    from: directory,
    service: scheduler,
    apps: [],
    identity: files['orderKeyFile'],
    generated: [OPTIONS_FILE, RECEIPT_FILE],
    needed: [files['zkAuthFile'] ?? []].flat(),
  };
  if (await isInUse(proxy))
    return {
      ...nothing,
      folders: [ofScheduler],
      notes: [`The keys of ${proxy} stay, because it is in use.`],
    };

  const ofProxy: KeyFolder = {
    path: homeOf(proxy),
    from: path.join(directory, PROXY_FOLDER),
    service: proxy,
    apps: [],
    identity: 'proxy.token',
    generated: [PROXY_FILE, RECEIPT_FILE],
    needed: [],
  };
  return { ...nothing, folders: [ofScheduler, ofProxy] };
}

async function isInUse(service: string): Promise<boolean> {
  return (
    (await propertyOf(service, 'UnitFileState')) === 'enabled' || (await processOf(service)) === 'running'
  );
}
