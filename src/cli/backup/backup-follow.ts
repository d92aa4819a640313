import { type Command, Option } from 'commander';
import { FOLLOWER_FILE, FOLLOWER_TABLE } from '../../protocol/options/follower-options.ts';
import { defaultOf, isRequired, type OptionSpec } from '../../protocol/options/option-spec.ts';
import { endDespiteHungFiles } from '../../runtime/machine/hung-files.ts';
import { configOption } from '../common/directory-defaults.ts';

const HELP = `
Every option can also be set in the environment, such as ETCD_MESOS_ARCHIVE for
--archive. Flags override these variables, which override ${FOLLOWER_FILE}.
etcdctl's variables count last.

Example:
  etcd-mesos backup follow --endpoints https://127.0.0.1:2379 \\
    --cacert ca.crt --cert client.crt --key client.key --archive s3://bucket/etcd`;

export function registerFollow(command: Command): void {
  const follow = command
    .command('follow')
    .description('Back up every write of an etcd that already runs, without Mesos')
    .addOption(configOption(`Directory with ${FOLLOWER_FILE}, whose keys are the names of these options`));

  for (const spec of Object.values(FOLLOWER_TABLE.specs)) follow.addOption(createOption(spec));
  follow.addHelpText('after', HELP).action(() => run(follow));
}

/** It only collects the texts, because the value may also come from the environment or the file. */
function createOption(spec: OptionSpec<unknown>): Option {
  const { name, kind, about, aliases } = spec;
  const facts = [about, isRequired(spec) ? 'Required.' : `Default: ${defaultOf(spec)}.`];
  for (const alias of aliases) facts.push(`Environment: ${alias.name}.`);

  const value = kind.whenAlone === undefined ? `<${kind.name.toLowerCase()}>` : '[boolean]';
  return new Option(`--${name} ${value}`, facts.join(' ')).argParser(
    (text, earlier: readonly string[] = []) => [...earlier, text],
  );
}

async function run(command: Command): Promise<void> {
  const stop = new AbortController();
  for (const name of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const) process.on(name, () => stop.abort());

  const { isFollowerDirectory, readFollowOptions } = await import(
    '../../runtime/follower/follower-config.ts'
  );
  // During a move, ETCD_MESOS_CONFIG names the new cluster's directory.
  const { config = '' } = command.opts<{ config?: string }>();
  const isOwn =
    command.getOptionValueSource('config') === 'cli' || (config !== '' && isFollowerDirectory(config));
  const given = { argv: listTypedFlags(command), environment: process.env };
  const options = await readFollowOptions(isOwn ? config : undefined, given);

  const { runFollower } = await import('../../runtime/follower/follower-role.ts');
  await runFollower(options, stop.signal).finally(endDespiteHungFiles);
}

function listTypedFlags(command: Command): readonly string[] {
  return command.options.flatMap((option) => {
    const typed: unknown = command.getOptionValue(option.attributeName());
    if (typed === true) return [`--${option.name()}`];
    return Array.isArray(typed) ? typed.map((text) => `--${option.name()}=${text}`) : [];
  });
}
