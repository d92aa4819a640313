import { type Command, Option } from 'commander';
import { ETCD_ACCESS_OPTIONS, type EtcdAccessOptions } from '../../protocol/options/etcd-access-options.ts';
import type { OptionSpec } from '../../protocol/options/option-spec.ts';
import { parserOf } from '../common/option-values.ts';
import { etcdPasswordOption } from '../common/scheduler-flags.ts';
import { addGroup, SHARED_HEADINGS } from '../help/headings.ts';

/*
 * The options with which an undo leaves the scheduler out. Many shells have etcdctl's variables for one cluster or
 * another, so they count only beside a typed `--endpoints`, and never choose the cluster.
 */

export type EndpointFlags = {
  readonly [Key in keyof EtcdAccessOptions]?: NonNullable<EtcdAccessOptions[Key]>;
};

const { endpoints, cacert, cert, key, etcdUser } = ETCD_ACCESS_OPTIONS;

export function addEndpointOptions(command: Command): Command {
  addGroup(command, SHARED_HEADINGS.etcd, () => addAccess(command));
  return command.hook('preAction', () => checkTyped(command));
}

function addAccess(command: Command): void {
  command.option(
    '--endpoints <urls>',
    'Write to the etcd at these addresses. With a backup follower, this is required',
    // Repeated values do not add up: an earlier one may be another cluster, which would be written to if this one is down.
    (text) => parserOf(endpoints.kind)(text),
  );
  for (const { name, about, kind, aliases } of [cacert, cert, key]) {
    const text = `${about.replace(/\.$/, '')}; default: ${aliases[0]?.name}`;
    command.addOption(new Option(`--${name} <file>`, text).argParser(parserOf(kind)));
  }

  command.option(
    '--etcd-user <name>',
    'The user of --etcd-password-file at --endpoints; default: root',
    (text) => {
      // Commander's own message would repeat the password.
      if (etcdUser.kind.isSecret?.(text))
        command.error('error: --etcd-user takes only a name. Put the password into --etcd-password-file');
      return parserOf(etcdUser.kind)(text);
    },
  );
  command.addOption(
    etcdPasswordOption(
      'File with the password of --etcd-user. Without --endpoints: that of root, for a cluster with users but no TLS',
    ),
  );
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
