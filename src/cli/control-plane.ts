import type { Command } from 'commander';
import { printable } from '../base/printable-text.ts';
import { createUndoClient } from '../etcd/undo-client.ts';
import { createHttpTransport } from '../runtime/http/http-transport.ts';
import { readAgentRoom } from '../runtime/kubernetes/agent-room.ts';
import { readClusterKeys } from '../runtime/kubernetes/cluster-keys.ts';
import { NodeKeeper } from '../runtime/kubernetes/node-keeper.ts';
import { claimPrefix } from '../runtime/kubernetes/prefix-claim.ts';
import { createSystemClock } from '../runtime/machine/clock.ts';
import { printLine } from './common/output.ts';

interface ClaimFlags {
  readonly endpoint: string;
  readonly prefix: string;
  readonly secrets: string;
  readonly encryptionKeyName?: string;
  readonly takeOver?: string;
}

interface KeeperFlags {
  readonly marathon: string;
  readonly app: string;
  readonly master?: string;
}

/** Registers the steps of `control-plane.sh` that a shell cannot take. */
export function register(command: Command): void {
  command
    .command('claim')
    .description('Claim an etcd prefix for one Kubernetes, and print the claim')
    .requiredOption('--endpoint <url>', 'The proxy’s address')
    .requiredOption('--prefix <prefix>', 'The prefix of Kubernetes’ keys')
    .requiredOption('--secrets <directory>', 'The directory with ca.key and service-account.key')
    .option('--encryption-key-name <name>', 'The name of the key that encrypts Secrets')
    .option('--take-over <id>', 'Replace the claim that a refusal has named')
    .action(claim);
  command
    .command('keep-node')
    .description('Keep the Marathon app of the first node for as long as the control plane is installed')
    .requiredOption('--marathon <url>', 'Marathon’s address')
    .requiredOption('--app <id>', 'The ID of the control plane’s app')
    .option('--master <urls>', 'The Mesos masters, which know where the node has room')
    .action(keepNode);
}

async function claim({ endpoint, prefix, secrets, encryptionKeyName, takeOver }: ClaimFlags): Promise<void> {
  const keys = await readClusterKeys(secrets, encryptionKeyName || null);
  const client = createUndoClient([{ url: endpoint }], createSystemClock());

  const claiming = claimPrefix(client, { prefix, keys, takeOver });
  printLine(JSON.stringify(await claiming.finally(client.close)));
}

async function keepNode(flags: KeeperFlags): Promise<void> {
  const stop = new AbortController();
  for (const name of ['SIGTERM', 'SIGINT'] as const) process.on(name, () => stop.abort());

  const transport = createHttpTransport();
  const clock = createSystemClock();
  const keeper = new NodeKeeper({
    marathonUrl: flags.marathon,
    appId: flags.app.replace(/^\/?/, '/'),
    transport,
    clock,
    readAgents: () => readAgentRoom(flags.master ?? '', { transport, clock }),
    say: (line) => void process.stderr.write(`control-plane: ${printable(line)}\n`),
  });
  await keeper.run(stop.signal).finally(() => transport.close());
}
