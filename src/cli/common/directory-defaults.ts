import { statSync } from 'node:fs';
import { type Command, Option } from 'commander';
import { describeError } from '../../base/errors.ts';
import { hideCredentials } from '../../base/hide-credentials.ts';
import { OPTION_HEADINGS } from '../../protocol/options/option-headings.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import { noteCircumstances } from './advised-options.ts';
import { dcosMode } from './dcos-mode.ts';
import { type DirectoryPart, partsForFollower, pathOf, useOf } from './directory-uses.ts';
import { printNote } from './output.ts';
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

const optionOf = (command: Command, name: string): Option | undefined =>
  command.options.find((option) => option.attributeName() === name);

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
  if (use === 'as-scheduler') return await noteOverriddenOptions(running);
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
  try {
    for (const part of isFollower ? partsForFollower(command, parts) : parts)
      await TAKERS[part](command, config);
  } catch (error) {
    if (isTyped(command) || !RUN_WITHOUT_DIRECTORY.includes(pathOf(running))) throw error;
    printNote(`ETCD_MESOS_CONFIG is ignored: ${describeError(error)}`);
  }
}

const TAKERS: Readonly<Record<DirectoryPart, (command: Command, directory: string) => Promise<void>>> = {
  connection: takeConnection,
  archive: takeArchive,
  'drill-archive': takeDrillArchive,
  'two-locations': takeTwoLocations,
  follower: takeFollower,
  'etcd-access': takeEtcdAccess,
  'no-scheduler': (command) => Promise.resolve(offer(command, { scheduler: false })),
  proxy: takeProxy,
  options: takeOptions,
};

async function takeConnection(command: Command, directory: string): Promise<void> {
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
  else if (service !== undefined && isTyped(command)) noteOverride(`the service ${service.name}`, directory);
  offerToken(command, tokenFile, directory);
}

function offerToken(command: Command, tokenFile: unknown, directory: string): void {
  if (!process.env['ETCD_MESOS_API_TOKEN'] || !isOpen(command, 'tokenFile')) offer(command, { tokenFile });
  else if (isTyped(command)) noteOverride('the token in ETCD_MESOS_API_TOKEN', directory);
}

const unrooted = (service: string): string => service.replace(/^\//, '');

async function takeArchive(command: Command, directory: string): Promise<void> {
  offer(command, await (await loadDefaults()).archiveDefaults(directory, command.opts()));
  if (command.getOptionValue('archive') !== undefined) return;
  const { SetupError } = await import('../../install/setup/setup.ts');
  throw new SetupError('directory-incomplete', `the options in ${directory} name no archive`);
}

async function takeDrillArchive(command: Command, directory: string): Promise<void> {
  if (command.getOptionValueSource('archive') === 'env' && command.getOptionValue('scheduler') !== false)
    command.setOptionValueWithSource('archive', undefined, 'default');
  offer(command, await (await loadDefaults()).archiveDefaults(directory, command.opts()));
}

async function takeTwoLocations(command: Command, directory: string): Promise<void> {
  const [from = '', to = '']: readonly string[] = command.processedArgs;
  offer(command, await (await loadDefaults()).copyDefaults(directory, { from, to }, command.opts()));
}

async function takeFollower(command: Command, directory: string): Promise<void> {
  const { scheduler, tokenFile } = await (await loadDefaults()).followerDefaults(directory);
  offer(command, { scheduler });

  const isOwn = command.getOptionValue('scheduler') === scheduler;
  noteCircumstances({ isFollower: isOwn });
  if (isOwn) offerToken(command, tokenFile, directory);
}

async function takeEtcdAccess(command: Command, directory: string): Promise<void> {
  const { endpoints, cert, etcdUser } = command.opts<{
    endpoints: string[];
    cert?: string;
    etcdUser?: string;
  }>();
  const values = await (await loadDefaults()).etcdAccessDefaults(directory, endpoints);

  // Another certificate or user would not fit the follower's key or password.
  offer(command, (cert ?? etcdUser) === undefined ? values : { cacert: values['cacert'] });
}

async function takeProxy(command: Command, directory: string): Promise<void> {
  const values = await (await loadDefaults()).proxyDefaults(directory);
  const isUsed = (name: string): boolean => isOpen(command, name);
  const parsed = parseProxyValues(command, { options: command.options, values, source: directory, isUsed });
  // These lead to a cluster also if the file does not have them.
  offer(command, { frameworkName: null, master: null, scheduler: null, discoverySrv: null, ...parsed });
}

async function takeOptions(command: Command, config: string): Promise<void> {
  if (isTyped(command)) command.args.push(`--config=${config}`);
  await noteOverriddenOptions(command);
}

async function noteOverriddenOptions({ args: argv }: Command): Promise<void> {
  const { configFileOf } = await import('../../protocol/options/option-sources.ts');
  const directory = configFileOf({ argv, environment: {} });
  if (!isDirectory(directory)) return;
  const { overriddenOptions } = await loadDefaults();
  // The command reads the same options next, and reports what is wrong with them.
  const flags = await overriddenOptions({ argv, environment: process.env }).catch(() => []);
  for (const flag of flags) noteOverride(`${flag} from the environment`, directory);
}

const isTyped = (command: Command): boolean => command.getOptionValueSource('config') === 'cli';

const isOpen = (command: Command, name: string): boolean =>
  (command.getOptionValueSource(name) ?? 'default') === 'default';

/** The options that say which cluster a command acts on. None has a secret as its value. */
const NAMING = [
  'scheduler',
  'tokenFile',
  'archive',
  'frameworkName',
  'master',
  'discoverySrv',
  'proxyTokenFile',
];

/** Sets the options that are open. Says so if the environment keeps a typed `--config` from naming the cluster. */
function offer(command: Command, values: object): void {
  for (const [name, value] of Object.entries(values)) {
    const option = optionOf(command, name);
    if (option === undefined) continue;
    if (value != null && isOpen(command, name)) command.setOptionValueWithSource(name, value, 'config');
    const used = String(command.getOptionValue(name));
    const isOverridden = command.getOptionValueSource(name) === 'env' && used !== String(value);
    if (isOverridden && isTyped(command) && NAMING.includes(name))
      noteOverride(`${option.long} ${used} from ${option.envVar}`, command.getOptionValue('config'));
  }
}

function noteOverride(used: string, directory: string): void {
  printNote(`using ${hideCredentials(used)}, which overrides --config ${directory}`);
}
