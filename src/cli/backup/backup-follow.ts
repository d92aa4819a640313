import type { Command } from 'commander';
import {
  FOLLOWER_FILE,
  FOLLOWER_TABLE,
  type FollowOptions,
} from '../../protocol/options/follower-options.ts';
import type { ResolvedFollowOptions } from '../../protocol/options/follower-rules.ts';
import type { FollowerTerminal } from '../../runtime/follower/follower-terminal.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import { endDespiteHungFiles } from '../../runtime/machine/hung-files.ts';
import { noteCircumstances } from '../common/advised-options.ts';
import { configOption } from '../common/directory-defaults.ts';
import { printResult } from '../common/output.ts';
import { admitOverrides } from '../common/overrides.ts';
import { addFollowerExample } from '../help/follower-examples.ts';
import { createOptions, describeVariables } from '../help/table-options.ts';

const HELP = `\n${describeVariables(FOLLOWER_FILE)} etcdctl's variables count last.`;

export function registerFollow(command: Command): void {
  const follow = command
    .command('follow')
    .description('Back up every write of an etcd that already runs, without Mesos')
    .addOption(configOption(`Directory with ${FOLLOWER_FILE}, whose keys are the names of these options`))
    .option(
      '--check',
      'Only check the options, etcd and the backup locations, also beside a follower that runs',
    );

  // Commander only collects the texts, because a value may also come from the environment or the file.
  const collect = (text: string, earlier: readonly string[] = []) => [...earlier, text];
  for (const option of createOptions(Object.values(FOLLOWER_TABLE.specs)))
    follow.addOption(option.argParser(collect));

  addFollowerExample(follow.addHelpText('after', HELP), 'follow').action(() => run(follow));
}

async function run(command: Command): Promise<void> {
  const { config = '', check = false } = command.opts<{ config?: string; check?: true }>();
  const stop = new AbortController();
  if (!check)
    for (const name of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const) process.on(name, () => stop.abort());

  const { isFollowerDirectory, readFollowOptions } = await import(
    '../../runtime/follower/follower-config.ts'
  );
  // During a move, ETCD_MESOS_CONFIG names the new cluster's directory.
  const isTyped = command.getOptionValueSource('config') === 'cli';
  const isOwn = isTyped || (config !== '' && isFollowerDirectory(config));
  const given = { argv: listTypedFlags(command), environment: process.env };
  const directory = isOwn ? config : undefined;
  const resolved = await readFollowOptions(directory, given);
  if (isTyped) {
    const { overriddenFollowOptions } = await import('../../install/setup/command-defaults.ts');
    const flags = await overriddenFollowOptions(config, resolved.options, given.argv);
    admitOverrides(
      command,
      flags.map((flag) => `${flag} from the environment`),
      config,
    );
  }

  if (check) return await printCheck(resolved);

  const terminal = await openTerminal(resolved.options, directory, stop.signal);

  const { runFollower } = await import('../../runtime/follower/follower-role.ts');
  await runFollower(resolved, stop.signal, terminal).finally(terminal?.close).finally(endDespiteHungFiles);
}

async function printCheck(resolved: ResolvedFollowOptions): Promise<void> {
  const { checkFollower } = await import('../../install/check/check-follower.ts');
  const { renderSetupCheck } = await import('../common/check-text.ts');
  noteCircumstances({ configuration: { kind: 'follower' } });

  const check = await checkFollower(resolved, createSystemClock()).finally(endDespiteHungFiles);
  printResult({}, check, (paint) => renderSetupCheck(check, paint));
  if (!check.ok) process.exitCode = 1;
}

/** Resolves with `undefined` if the output is the JSON log. Whoever asks for the level `debug` wants that log. */
async function openTerminal(
  options: FollowOptions,
  directory: string | undefined,
  stopped: AbortSignal,
): Promise<FollowerTerminal | undefined> {
  if (!process.stdout.isTTY || options.logLevel === 'debug') return undefined;

  const { prepareReader } = await import('./follower-reader.ts');
  const { openFollowerTerminal } = await import('../../runtime/follower/follower-terminal.ts');
  return openFollowerTerminal(options, await prepareReader(options, directory), stopped);
}

function listTypedFlags(command: Command): readonly string[] {
  const ofTable = command.options.filter((option) => option.name() !== 'check');
  return ofTable.flatMap((option) => {
    const typed: unknown = command.getOptionValue(option.attributeName());
    if (typed === true) return [`--${option.name()}`];
    return Array.isArray(typed) ? typed.map((text) => `--${option.name()}=${text}`) : [];
  });
}
