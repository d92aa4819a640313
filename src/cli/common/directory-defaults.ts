import { statSync } from 'node:fs';
import { type Command, Option } from 'commander';
import { describeError } from '../../base/errors.ts';
import { OPTION_HEADINGS } from '../../protocol/options/option-headings.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import { noteCircumstances } from './advised-options.ts';
import { dcosMode } from './dcos-mode.ts';
import { type DirectoryPart, optionOf, partsForFollower, pathOf, useOf } from './directory-uses.ts';
import { printNote } from './output.ts';
import { admitOverrides, overridesIn, tokenOverrides } from './overrides.ts';
import { parseProxyValues } from './proxy-values.ts';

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

/** Adds `--config` to the command and its subcommands. */
export function acceptDirectory(command: Command): void {
  for (const inner of command.commands) acceptDirectory(inner);
  const isGroup = command.commands.length > 0 && command.options.length === 0;
  if (isGroup || typeof useOf(command) === 'string') return;
  const option = configOption('The configuration directory, which supplies the options that you omit');
  command.addOption(option.helpGroup(OPTION_HEADINGS.usual));
  // Commander asks for mandatory options before any hook runs.
  const waiveArchive = (): void => void optionOf(command, 'archive')?.makeOptionMandatory(false);
  command.on('option:config', waiveArchive);
  command.on('optionEnv:config', (name: unknown) => isDirectory(name) && waiveArchive());
}

/** Release 0.6 ran these without a look at ETCD_MESOS_CONFIG, so a directory that cannot be read does not stop them. */
const RUN_WITHOUT_DIRECTORY = ['backup copy', 'proxy status'];

export async function applyDirectory(running: Command): Promise<void> {
  const use = useOf(running);
  if (use === 'as-scheduler') return await admitSchedulerOverrides(running);
  if (typeof use === 'string') return;
  // Commander gives an option to the outermost command that has it.
  const command = running.parent !== null && optionOf(running.parent, 'config') ? running.parent : running;
  const parts = typeof use === 'function' ? use(command) : use;
  const { config } = command.opts<{ config?: string }>();
  if (config === undefined) return;
  if (!isDirectory(config) && !parts.includes('options'))
    return isTyped(command) ? command.error(`error: --config ${config} is not a directory`) : undefined;

  const { isFollowerDirectory } = await import('../../runtime/follower/follower-config.ts');
  const isFollower = isFollowerDirectory(config);
  noteCircumstances({ isFollower });
  const overrides: string[] = [];
  try {
    for (const part of isFollower ? partsForFollower(command, parts) : parts)
      overrides.push(...(await TAKERS[part](command, config)));
  } catch (error) {
    if (isTyped(command) || !RUN_WITHOUT_DIRECTORY.includes(pathOf(running))) throw error;
    printNote(`ETCD_MESOS_CONFIG is ignored: ${describeError(error)}`);
  }

  if (isTyped(command)) admitOverrides(running, overrides, config);
}

/** Resolves with the settings of the environment that name another cluster than the directory. */
type Taker = (command: Command, directory: string) => Promise<readonly string[]>;

const TAKERS: Readonly<Record<DirectoryPart, Taker>> = {
  connection: takeConnection,
  archive: takeArchive,
  'drill-archive': takeDrillArchive,
  'two-locations': takeTwoLocations,
  follower: takeFollower,
  'etcd-access': takeEtcdAccess,
  'no-scheduler': takeNoScheduler,
  proxy: takeProxy,
  options: takeOptions,
};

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

async function takeArchive(command: Command, directory: string): Promise<readonly string[]> {
  const overrides = await offerArchive(command, directory);
  if (command.getOptionValue('archive') !== undefined) return overrides;

  const { SetupError } = await import('../../install/setup/setup.ts');
  throw new SetupError('directory-incomplete', `the options in ${directory} name no archive`);
}

async function takeDrillArchive(command: Command, directory: string): Promise<readonly string[]> {
  if (command.getOptionValueSource('archive') === 'env' && command.getOptionValue('scheduler') !== false)
    command.setOptionValueWithSource('archive', undefined, 'default');

  return await offerArchive(command, directory);
}

async function offerArchive(command: Command, directory: string): Promise<readonly string[]> {
  const { archiveDefaults, isOwnLocation } = await loadDefaults();
  const values = await archiveDefaults(directory, command.opts());
  offer(command, values);

  const overrides = overridesIn(command, { archive: values['archive'] });
  return overrides.length > 0 && (await isOwnLocation(directory, command.opts())) ? [] : overrides;
}

async function takeTwoLocations(command: Command, directory: string): Promise<readonly string[]> {
  const [from = '', to = '']: readonly string[] = command.processedArgs;
  offer(command, await (await loadDefaults()).copyDefaults(directory, { from, to }, command.opts()));
  return [];
}

async function takeFollower(command: Command, directory: string): Promise<readonly string[]> {
  const { scheduler, tokenFile } = await (await loadDefaults()).followerDefaults(directory);
  offer(command, { scheduler });

  const isOwn = command.getOptionValue('scheduler') === scheduler;
  noteCircumstances({ isFollower: isOwn });
  return isOwn ? await takeToken(command, tokenFile) : overridesIn(command, { scheduler });
}

function takeNoScheduler(command: Command): Promise<readonly string[]> {
  offer(command, { scheduler: false });
  return Promise.resolve([]);
}

async function takeEtcdAccess(command: Command, directory: string): Promise<readonly string[]> {
  const { endpoints, cert, etcdUser } = command.opts<{
    endpoints: string[];
    cert?: string;
    etcdUser?: string;
  }>();
  const values = await (await loadDefaults()).etcdAccessDefaults(directory, endpoints);

  // Another certificate or user would not fit the follower's key or password.
  offer(command, (cert ?? etcdUser) === undefined ? values : { cacert: values['cacert'] });
  return [];
}

async function takeProxy(command: Command, directory: string): Promise<readonly string[]> {
  const values = await (await loadDefaults()).proxyDefaults(directory);
  const isUsed = (name: string): boolean => isOpen(command, name);
  offer(command, parseProxyValues(command, { options: command.options, values, source: directory, isUsed }));

  // Each source leads to a cluster. So if the file has one, it has also chosen to do without the others.
  const { master, scheduler, 'discovery-srv': discoverySrv } = values;
  const absent = (master ?? scheduler ?? discoverySrv) === undefined ? null : '';
  return overridesIn(command, {
    frameworkName: values['framework-name'],
    master: master ?? absent,
    scheduler: scheduler ?? absent,
    discoverySrv: discoverySrv ?? absent,
    proxyTokenFile: values['proxy-token-file'],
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

const isOpen = (command: Command, name: string): boolean =>
  (command.getOptionValueSource(name) ?? 'default') === 'default';

/** Sets the options that are open. */
function offer(command: Command, values: object): void {
  for (const [name, value] of Object.entries(values)) {
    const isWanted = optionOf(command, name) !== undefined && isOpen(command, name);
    if (value != null && isWanted) command.setOptionValueWithSource(name, value, 'config');
  }
}
