import type { Command } from 'commander';
import { ETCD_ACCESS_OPTIONS, type EtcdAccessOptions } from '../../protocol/options/etcd-access-options.ts';
import type { OptionSpec } from '../../protocol/options/option-spec.ts';
import { OPTIONS } from '../../protocol/options/options.ts';
import { RowOption } from '../common/option-rows.ts';
import { SHARED_HEADINGS } from '../help/headings.ts';

/*
 * The options with which an undo leaves the scheduler out. Many shells have their variables for one cluster or
 * another, so they count only beside a typed `--endpoints`, and never choose the cluster.
 */

export type EndpointFlags = {
  readonly [Key in keyof EtcdAccessOptions]?: NonNullable<EtcdAccessOptions[Key]>;
};

const { endpoints, cacert, cert, key, etcdUser } = ETCD_ACCESS_OPTIONS;

const ROWS: readonly (readonly [OptionSpec<unknown>, string])[] = [
  [endpoints, 'Write to the etcd at these addresses. With a backup follower, this is required'],
  ...[cacert, cert, key].map(
    (spec) => [spec, `${spec.about.replace(/\.$/, '')}; default: ${spec.aliases[0]?.name}`] as const,
  ),
  [etcdUser, 'The user of --etcd-password-file at --endpoints; default: root'],
  [
    OPTIONS.etcdPasswordFile,
    'File with the password of --etcd-user. Without --endpoints: that of root, for a cluster with users but no TLS',
  ],
];

export function addEndpointOptions(command: Command): Command {
  for (const [spec, about] of ROWS)
    command.addOption(new RowOption(spec, about).helpGroup(SHARED_HEADINGS.etcd));
  return command.hook('preAction', () => checkTyped(command));
}

function checkTyped(command: Command): void {
  const typed = command.options
    .filter((option) => command.getOptionValueSource(option.attributeName()) === 'cli')
    .map((option) => option.name());

  if (typed.includes(endpoints.name)) {
    const other = ['scheduler', 'token-file'].find((name) => typed.includes(name));
    if (other !== undefined)
      command.error(`error: --endpoints leaves the scheduler out, so it cannot be used with --${other}`);
    return;
  }

  const lone = [cacert, cert, key, etcdUser].find(({ name }) => typed.includes(name));
  if (lone !== undefined) command.error(`error: --${lone.name} needs --endpoints on the command line`);
}

/** Returns `null` without `--endpoints`. */
export function readEtcdAccess(flags: EndpointFlags): EtcdAccessOptions | null {
  if (flags.endpoints === undefined) return null;

  const fromVariable = ({ aliases }: OptionSpec<string>): string | null =>
    aliases.map(({ name }) => process.env[name]).find(Boolean) ?? null;
  return {
    endpoints: flags.endpoints,
    cacert: flags.cacert ?? fromVariable(cacert),
    cert: flags.cert ?? fromVariable(cert),
    key: flags.key ?? fromVariable(key),
    etcdUser: flags.etcdUser ?? null,
    etcdPasswordFile: flags.etcdPasswordFile ?? null,
  };
}
