import { statSync } from 'node:fs';
import { type Command, Option } from 'commander';
import { describeError } from '../../base/errors.ts';
import { dcosMode } from './dcos-mode.ts';

/* With a cluster's directory, a command takes from there what neither a flag nor a variable has set. */

export const configOption = (description: string): Option =>
  new Option('--config <directory>', description).env('ETCD_MESOS_CONFIG');

/** The variable may also name a file that only the scheduler's user can reach, which never concerned other commands. */
export function isDirectory(name: unknown): name is string {
  try {
    return typeof name === 'string' && statSync(name).isDirectory();
  } catch {
    return false;
  }
}

const optionOf = (command: Command, name: string): Option | undefined =>
  command.options.find((option) => option.attributeName() === name);

const canUseDirectory = (command: Command): boolean =>
  ['archive', 'tokenFile', 'proxyTokenFile'].some((name) => optionOf(command, name));

/** Adds `--config` to the command and its subcommands. */
export function acceptDirectory(command: Command): void {
  for (const inner of command.commands) acceptDirectory(inner);
  if (!canUseDirectory(command)) return;
  command.addOption(configOption('A directory from init, for the options that are not given'));
  // Commander asks for mandatory options before any hook runs.
  for (const event of ['option:config', 'optionEnv:config'])
    command.on(
      event,
      (name: unknown) => isDirectory(name) && optionOf(command, 'archive')?.makeOptionMandatory(false),
    );
}

export async function applyDirectory(command: Command): Promise<void> {
  if (!canUseDirectory(command)) return;
  const { config, direct, archive } = command.opts<{ config?: string; direct?: true; archive?: string }>();
  const isTyped = command.getOptionValueSource('config') === 'cli';
  // These read all options of the scheduler, also from a file.
  if (direct) return void (isTyped && command.args.push(`--config=${config}`));
  if (!isDirectory(config))
    return isTyped ? command.error(`error: --config ${config} is not a directory`) : undefined;
  const isOpen = (name: string): boolean =>
    optionOf(command, name) !== undefined && (command.getOptionValueSource(name) ?? 'default') === 'default';
  const { commandDefaults, proxyDefaults } = await import('../../runtime/setup/command-defaults.ts');
  if (optionOf(command, 'proxyTokenFile') !== undefined) {
    for (const [name, text] of Object.entries(await proxyDefaults(config))) {
      const option = command.options.find(({ long }) => long === `--${name}`);
      if (option === undefined) command.error(`error: the proxy has no option ${name}, which ${config} sets`);
      if (!isOpen(option.attributeName())) continue;
      try {
        command.setOptionValueWithSource(
          option.attributeName(),
          option.parseArg?.(text, undefined),
          'config',
        );
      } catch (error) {
        command.error(`error: ${name} in ${config} is invalid. ${describeError(error)}`);
      }
    }
    return;
  }
  const defaults = await commandDefaults(config, archive, isOpen('scheduler') && dcosMode() === null);
  for (const [name, value] of Object.entries(defaults))
    if (value !== undefined && isOpen(name)) command.setOptionValueWithSource(name, value, 'config');
}
