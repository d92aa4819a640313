import type { Command } from 'commander';
import { command, type Message, sentences } from '../../base/message.ts';
import { printable } from '../../base/printable-text.ts';
import { commandAnswerSchema } from '../../protocol/api/answers.ts';
import { TLS_PATHS } from '../../protocol/api/tls.ts';
import { tlsViewSchema } from '../../protocol/api/tls-view.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { selectForRevocation } from '../../protocol/tls/issued.ts';
import type { SchedulerClient } from '../../runtime/http/scheduler-client.ts';
import { confirm } from '../common/confirm.ts';
import { parseNonEmpty } from '../common/option-values.ts';
import { connect } from '../common/scheduler-flags.ts';
import { addOperationOptions, type OperationFlags, operate, type Result } from '../operations/operation.ts';

interface RevokeFlags extends OperationFlags {
  readonly proxies?: true;
  readonly yes?: true;
}

export function registerRevoke(command: Command): void {
  addOperationOptions(command, { waits: true })
    .description('Revoke the certificates of a name')
    .argument('<name>', 'A name, or the serial number of one certificate', parseNonEmpty)
    .option('--proxies', 'Include the proxies whose token has the same name as a client')
    .option('--yes', 'On a terminal, do not ask before cutting off proxies')
    .action(revoke);
}

async function revoke(name: string, flags: RevokeFlags): Promise<void> {
  const client = await connect(flags);

  // Only a terminal is asked, so that a script which reacts to a leak never leaves a certificate valid.
  const isInteractive = process.stdin.isTTY && process.stderr.isTTY && flags.yes !== true;
  if (isInteractive && !(await confirmCutOff(client, name, flags))) return;

  await operate(
    flags,
    {
      path: TLS_PATHS.revoke,
      body: { name, proxies: flags.proxies },
      parse: (text) => commandAnswerSchema.parse(JSON.parse(text)),
      follow: () => ({ slots: null, resultIn: revocationIn }),
    },
    client,
  );
}

/** Resolves with `true` if no proxies are affected, or if the operator agrees. */
async function confirmCutOff(client: SchedulerClient, name: string, flags: RevokeFlags): Promise<boolean> {
  const { issued } = await client.read(TLS_PATHS.status, tlsViewSchema);
  const proxies = selectForRevocation(issued, name, flags.proxies === true).find(
    ({ kind, revokedAtMs }) => kind === 'proxy' && revokedAtMs === null,
  );
  if (proxies === undefined) return true;

  await client.assertAllowed(TLS_PATHS.revoke);
  const effect = `This cuts off every proxy whose token is named ${printable(proxies.name)}, and all their clients.`;
  process.stderr.write(`${effect}\n`);

  return await confirm('Revoke their certificates?', flags);
}

/** Does not wait for a member that is away. It gets the list as soon as its supervisor answers. */
function revocationIn(view: PublishedView): Result {
  const pending = (view.tls?.members ?? []).filter((one) => !one.hasRevocations).map(({ slot }) => slot);
  if (view.members.some(({ slot, healthy }) => healthy && pending.includes(slot))) return null;

  const text =
    pending.length === 0
      ? 'all members refuse new connections with them'
      : `${pending.join(', ')} will learn of this on return; the other members refuse new connections with them`;
  return { isDone: true, text, advice: adviseRestarts(view) };
}

/** The leader goes last, so that the leadership moves only once. */
function adviseRestarts({ members, health }: PublishedView): readonly Message[] {
  const leaderLast = members.toSorted((one, other) => Number(one.leader) - Number(other.leader));
  const slots = new Set(leaderLast.map(({ slot }) => slot));
  const losesQuorum = health.voters < 3;

  const when = health.state === 'healthy' ? '' : 'wait until the cluster is healthy, and then ';
  const force = losesQuorum ? ['--force'] : [];
  const lines: Message[] = [
    `Connections that are already open stay open. To close them, ${when}restart each member:`,
  ];
  for (const slot of slots) lines.push(sentences`  ${command('member restart', slot, ...force)}`);
  if (losesQuorum) lines.push('Clients cannot write during a restart.');
  return lines;
}
