import { statSync } from 'node:fs';
import { type Command, Option } from 'commander';
import { OperatorError } from '../../base/errors.ts';
import { hideCredentials } from '../../base/hide-credentials.ts';
import { OPTION_HEADINGS } from '../../protocol/options/option-headings.ts';
import { variableOf } from '../../protocol/options/options.ts';
import type { SchedulerClient } from '../../runtime/http/scheduler-client.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import { noteCircumstances } from './advised-options.ts';
import { dcosMode } from './dcos-mode.ts';
import { type DirectoryPart, optionOf, partsForFollower, useOf } from './directory-uses.ts';
import { isOpen, offer, RowOption, rowsOf } from './option-rows.ts';
import { printNote } from './output.ts';
import { admitOverrides, overridesIn, tokenOverrides } from './overrides.ts';
import { type ConnectionFlags, connect, noteConnection } from './scheduler-flags.ts';

/* With a cluster's directory, a command takes from there what neither a flag nor a variable has set. */

export const configOption = (description: string): Option =>
  new Option('--config <directory>', description).env('ETCD_MESOS_CONFIG');

/** The variable may also name a file that only the scheduler's user can reach, which never concerned other commands. */
function isDirectory(name: unknown): name is string {
  try {
    return typeof name === 'string' && statSync(name).isDirectory();
  } catch {
    return false;
  }
}

const loadDefaults = () => import('../../install/setup/command-defaults.ts');
const loadLocations = () => import('./location-values.ts');

/** Adds `--config` to the command and its subcommands. */
export function acceptDirectory(command: Command): void {
  for (const inner of command.commands) acceptDirectory(inner);
  const isGroup = command.commands.length > 0 && command.options.length === 0;
  if (isGroup || typeof useOf(command) === 'string') return;
  const option = configOption('The configuration directory, which supplies the options that you omit');
  command.addOption(option.helpGroup(OPTION_HEADINGS.usual));
}

/** Resolves the options of any command from its flags, its variables and its directory. */
export async function applyDirectory(running: Command): Promise<void> {
  const use = useOf(running);
  if (use === 'as-scheduler') return await admitSchedulerOverrides(running);
  if (typeof use === 'string') return;

  // Commander gives an option to the outermost command that has it.
  const command = running.parent !== null && optionOf(running.parent, 'config') ? running.parent : running;
  const wanted = typeof use === 'function' ? use(command) : use;
  const directory = findDirectory(command, wanted);

  const isFollower =
    directory !== undefined &&
    (await import('../../runtime/follower/follower-config.ts')).isFollowerDirectory(directory);
  if (directory !== undefined) noteCircumstances({ isFollower });
  const parts = isFollower ? partsForFollower(command, wanted) : wanted;

  const overrides = [...(await takeRows(command, parts, directory))];
  for (const part of parts) overrides.push(...(await takePart(part, command, directory)));

  if (directory !== undefined && isTyped(command)) admitOverrides(running, overrides, directory);
}

function findDirectory(command: Command, parts: readonly DirectoryPart[]): string | undefined {
  const { config } = command.opts<{ config?: string }>();
  if (config === undefined || isDirectory(config) || parts.includes('options')) return config;

  return isTyped(command) ? command.error(`error: --config ${config} is not a directory`) : undefined;
}

/** Like each taker, resolves with the settings of the environment that name another cluster than the directory. */
async function takeRows(
  command: Command,
  parts: readonly DirectoryPart[],
  directory: string | undefined,
): Promise<readonly string[]> {
  if (rowsOf(command).length === 0) return [];
  if (parts.includes('proxy')) return await takeProxy(command, directory);

  // As in `ETCD_MESOS_SCHEDULER=$STAGING`, where the default would be another cluster.
  for (const name of ['scheduler', 'archive'].filter((one) => process.env[variableOf(one)] === '')) {
    const isRow = optionOf(command, name) instanceof RowOption;
    if (isRow && isOpen(command, name)) command.error(`error: ${variableOf(name)} must not be empty`);
  }

  const { readRows } = await import('./read-rows.ts');
  for (const warning of readRows(command, process.env).warnings) printNote(warning);
  return [];
}

async function takePart(
  part: DirectoryPart,
  command: Command,
  directory: string | undefined,
): Promise<readonly string[]> {
  switch (part) {
    case 'archive':
      return await (await loadLocations()).takeArchive(command, directory);
    case 'backups':
      return await takeBackups(command, directory);
    case 'drill-archive':
      return await (await loadLocations()).takeDrillArchive(command, directory);
    case 'two-locations':
      return await (await loadLocations()).takeTwoLocations(command, directory);
    case 'etcd-access':
      return await (await loadLocations()).takeEtcdAccess(command, directory);
    case 'connection':
      return directory === undefined ? [] : await takeConnection(command, directory);
    case 'follower':
      return directory === undefined ? [] : await takeFollower(command, directory);
    case 'options':
      return directory === undefined ? [] : await takeOptions(command, directory);
    case 'no-scheduler':
      offer(command, { scheduler: false });
      return [];
    case 'proxy':
      return [];
  }
}

export function hasTypedConnection(command: Command): boolean {
  return ['scheduler', 'tokenFile'].some((name) => command.getOptionValueSource(name) === 'cli');
}

/** Looking for the scheduler may take seconds, so that waits until a location cannot be read. */
async function takeBackups(command: Command, directory: string | undefined): Promise<readonly string[]> {
  if (hasTypedConnection(command) && directory === undefined) noteConnection(command.opts<ConnectionFlags>());

  const isNamed = !isOpen(command, 'scheduler') || !isOpen(command, 'tokenFile');
  const hasToken = Boolean(process.env['ETCD_MESOS_API_TOKEN']);
  const hasScheduler = isNamed || hasToken || directory !== undefined || dcosMode() !== null;

  let client: Promise<SchedulerClient> | undefined;
  const reachScheduler = (): Promise<SchedulerClient> => {
    client ??= connectLate(command, directory);
    return client;
  };
  if (hasScheduler) noteCircumstances({ reachScheduler });

  return await (await loadLocations()).takeArchive(command, directory, hasScheduler);
}

async function connectLate(command: Command, directory: string | undefined): Promise<SchedulerClient> {
  const [override] = directory === undefined ? [] : await takeConnection(command, directory);
  if (override !== undefined && isTyped(command)) {
    const message = `--config ${directory} may be another cluster than ${hideCredentials(override)}`;
    throw new OperatorError(message, { hint: 'Unset that variable, or type its value.', exitCode: 2 });
  }

  return await connect(command.opts<ConnectionFlags>());
}

async function takeConnection(command: Command, directory: string): Promise<readonly string[]> {
  const { connectionDefaults } = await loadDefaults();
  const service = await dcosMode()?.service();
  const isFoundHere = service === undefined && isOpen(command, 'scheduler');
  const { scheduler, tokenFile, frameworkName, etcdPasswordFile } = await connectionDefaults(
    directory,
    isFoundHere,
    createSystemClock(),
  );
  if (service === undefined) offer(command, { scheduler });
  const isOwn =
    service === undefined
      ? command.getOptionValue('scheduler') === scheduler
      : unrooted(service.name) === unrooted(frameworkName);
  if (isOwn) offer(command, { etcdPasswordFile });

  const ofToken = await takeToken(command, tokenFile);
  if (service === undefined) return [...overridesIn(command, { scheduler }), ...ofToken];
  return isOwn ? ofToken : [`the service ${service.name}`, ...ofToken];
}

async function takeToken(command: Command, tokenFile: unknown): Promise<readonly string[]> {
  if (!process.env['ETCD_MESOS_API_TOKEN']) offer(command, { tokenFile });

  return typeof tokenFile === 'string' ? await tokenOverrides(command, tokenFile) : [];
}

const unrooted = (service: string): string => service.replace(/^\//, '');

async function takeFollower(command: Command, directory: string): Promise<readonly string[]> {
  const { scheduler, tokenFile } = await (await loadDefaults()).followerDefaults(directory);
  offer(command, { scheduler });

  const isOwn = command.getOptionValue('scheduler') === scheduler;
  noteCircumstances({ isFollower: isOwn });
  return isOwn ? await takeToken(command, tokenFile) : overridesIn(command, { scheduler });
}

async function takeProxy(command: Command, directory: string | undefined): Promise<readonly string[]> {
  const file = directory === undefined ? null : await (await loadDefaults()).readProxyFile(directory);
  const { warnings, stored } = (await import('./read-rows.ts')).readRows(command, process.env, file);
  command.setOptionValue('warnings', warnings);

  // Each source leads to a cluster. So if the file has one, it has also chosen to do without the others.
  const { frameworkName, proxyTokenFile, master, scheduler, discoverySrv } = stored;
  const absent = (master ?? scheduler ?? discoverySrv) === undefined ? null : '';
  return overridesIn(command, {
    frameworkName,
    master: master ?? absent,
    scheduler: scheduler ?? absent,
    discoverySrv: discoverySrv ?? absent,
    proxyTokenFile,
  });
}

async function takeOptions(command: Command, config: string): Promise<readonly string[]> {
  if (isTyped(command)) command.args.push(`--config=${config}`);
  await admitSchedulerOverrides(command);
  return [];
}

async function admitSchedulerOverrides(command: Command): Promise<void> {
  const { configFileOf } = await import('../../protocol/options/option-sources.ts');
  const argv = command.args;
  const directory = configFileOf({ argv, environment: {} });
  if (!isDirectory(directory)) return;

  const { overriddenOptions } = await loadDefaults();
  // The command reads the same options next, and reports what is wrong with them.
  const flags = await overriddenOptions({ argv, environment: process.env }).catch(() => []);
  admitOverrides(
    command,
    flags.map((flag) => `${flag} from the environment`),
    directory,
  );
}

const isTyped = (command: Command): boolean => command.getOptionValueSource('config') === 'cli';
