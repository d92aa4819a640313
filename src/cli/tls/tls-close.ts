import type { Command } from 'commander';
import { findPlainClients } from '../../runtime/dcos/plain-clients.ts';
import { listApps } from '../../runtime/http/marathon.ts';
import { dcosMode } from '../common/dcos-mode.ts';
import { connect, type QueryFlags } from '../common/scheduler-flags.ts';

/** On DC/OS, Marathon knows the control planes that `tls close` would cut off (rule H1). */
export async function assertNoPlainClient(flags: QueryFlags, command: Command): Promise<void> {
  const service = await dcosMode()?.service();
  if (service === undefined) return;

  const { tls } = await (await connect(flags)).view();
  if (tls?.wanted !== 'required' || !tls.servesPlain) return;

  const apps = findPlainClients(await listApps(service.cluster), service.name);
  if (apps.length === 0) return;

  command.error(
    `error: these apps have no token, and would lose etcd: ${apps.join(', ')}\n` +
      'Nothing was changed. Give them the token first: see docs/security.md#switch-a-cluster-to-tls\n' +
      'To cut them off, add --lock-out.',
  );
}
