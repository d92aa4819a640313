import { existsSync } from 'node:fs';
import path from 'node:path';
import { parseZooKeeperUrl } from '../../base/zookeeper-url.ts';
import { OPTIONS_FILE, PROXY_FILE, valuesOf } from '../../protocol/options/directory-options.ts';
import { zkStateBeside } from '../setup/choices.ts';
import { proxyFolderOf } from '../setup/command-defaults.ts';
import { assertKnownPlatform, type PlatformName, platformOf } from '../setup/platform-name.ts';
import { readSetup, type Setup } from '../setup/setup.ts';
import type { Settings, Step } from './platform.ts';
import { editSteps } from './steps.ts';

/** A cluster's directory, with what the command line of `start` changes in it. */
export interface ClusterDirectory {
  readonly platformName: PlatformName;
  readonly proxyFolder: string;
  /** The values that `--master` changes. */
  readonly site: Settings;
  /** With the options for one start. */
  readonly first: Setup;
  /** Without them. */
  readonly lasting: Setup;
}

export async function readCluster(
  directory: string,
  masterUrls: readonly string[] | undefined,
  oneStartFlags: readonly string[],
): Promise<ClusterDirectory> {
  const site = siteOf(await readSetup(directory), masterUrls);
  const siteFlags = Object.entries(site).map(([option, value]) => `--${option}=${value}`);
  const lasting = await readSetup(directory, siteFlags);
  const first = await readSetup(directory, [...siteFlags, ...oneStartFlags]);

  assertKnownPlatform(lasting);
  return { platformName: platformOf(directory), proxyFolder: proxyFolderOf(directory), site, first, lasting };
}

/** A state that was in the old masters' ZooKeeper moves to that of the new ones. */
function siteOf({ options }: Setup, masterUrls: readonly string[] | undefined): Settings {
  if (masterUrls === undefined) return {};
  const statePath = parseZooKeeperUrl(options.zkState ?? '')?.path;
  const follows =
    options.zkState !== null && zkStateBeside(options.masterUrls, statePath) === options.zkState;
  return valuesOf({ masterUrls, zkState: follows ? zkStateBeside(masterUrls, statePath) : null });
}

/** Writes the new site into the directory. */
export async function siteSteps({ proxyFolder, site, lasting }: ClusterDirectory): Promise<readonly Step[]> {
  const { master } = site;
  if (master === undefined) return [];
  const proxyFile = path.join(proxyFolder, PROXY_FILE);
  return [
    ...(existsSync(proxyFile) ? await editSteps(proxyFile, { master }) : []),
    ...(await editSteps(path.join(lasting.directory, OPTIONS_FILE), site)),
  ];
}
