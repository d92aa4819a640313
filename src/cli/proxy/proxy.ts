import type { Command } from 'commander';
import { keepNewSpaceSmall } from '../../runtime/machine/new-space.ts';
import { conflictIn, type ProxyFlags, proxyOptions, roleOptionsOf, withTwoDashes } from './proxy-flags.ts';
import { registerStatus } from './proxy-status.ts';

const HELP = `
Every option can also be set in the environment, such as
ETCD_MESOS_FRAMEWORK_NAME for --framework-name.

Example:
  etcd-mesos proxy --framework-name etcd --master zk://10.0.0.1:2181/mesos
  kube-apiserver --etcd-servers=http://127.0.0.1:2379 …

For a cluster with --tls=required, add --proxy-token-file proxy.token.
Clients then connect to a Unix socket, such as unix://DATA_DIR/etcd.sock.`;

export const normalize = withTwoDashes;

export function register(command: Command): void {
  for (const option of proxyOptions()) command.addOption(option);
  registerStatus(command.command('status'));
  command.addHelpText('after', HELP).action(async (flags: ProxyFlags) => {
    const conflict = conflictIn(flags);
    if (conflict !== null) command.error(`error: ${conflict}`);
    const stop = new AbortController();
    for (const name of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const) process.on(name, () => stop.abort());
    const { runProxy } = await import('../../runtime/proxy/proxy-role.ts');
    keepNewSpaceSmall();

    await runProxy(roleOptionsOf(flags, process.env), stop.signal, flags.warnings);
  });
}
