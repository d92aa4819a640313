import type { Command } from 'commander';
import type { HttpTransport } from '../base/ports.ts';
import { printable } from '../base/printable-text.ts';
import { createUndoClient } from '../etcd/undo-client.ts';
import { isReadyAt } from '../runtime/dcos/control-plane-probe.ts';
import { createHttpTransport } from '../runtime/http/http-transport.ts';
import { knock } from '../runtime/http/knock.ts';
import type { MarathonTask } from '../runtime/http/marathon.ts';
import { readClusterKeys } from '../runtime/kubernetes/cluster-keys.ts';
import { HandOver } from '../runtime/kubernetes/hand-over.ts';
import { createJsonApi, type JsonApi } from '../runtime/kubernetes/json-api.ts';
import { openKubeApi } from '../runtime/kubernetes/kube-api.ts';
import { createMasterQuestions } from '../runtime/kubernetes/master-questions.ts';
import { NodeKeeper } from '../runtime/kubernetes/node-keeper.ts';
import { NodeReaper } from '../runtime/kubernetes/node-reaper.ts';
import type { NodeWorld } from '../runtime/kubernetes/node-world.ts';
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

interface NodeFlags {
  readonly api: string;
  readonly secrets: string;
  readonly master: string;
}

interface AppFlags {
  readonly marathon: string;
  readonly app: string;
}

const KNOCK_MS_MAX = 3_000;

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
  withAppOptions(withNodeOptions(command.command('keep-node')))
    .description('Keep the Marathon app of the first node for as long as the control plane is installed')
    .action(keepNode);
  withNodeOptions(command.command('reap-nodes'))
    .description('Delete each Node whose Mesos task has ended')
    .action((flags: NodeFlags) => withWorld(flags, (world) => new NodeReaper(world).run()));
  withAppOptions(command.command('hand-over'))
    .description('During an update, have Marathon stop this control plane once another one serves')
    .requiredOption('--task <id>', 'The ID of this control plane’s task')
    .requiredOption('--api <url>', 'The address of its kube-apiserver')
    .action(handOver);
}

function withAppOptions(command: Command): Command {
  return command
    .requiredOption('--marathon <url>', 'Marathon’s address')
    .requiredOption('--app <id>', 'The ID of the control plane’s app');
}

function withNodeOptions(command: Command): Command {
  return command
    .option('--api <url>', 'kube-apiserver’s address', 'https://127.0.0.1:6443')
    .option('--secrets <directory>', 'The directory with ca.crt and apiserver.pem', 'secrets')
    .option('--master <urls>', 'The Mesos masters', '');
}

async function claim({ endpoint, prefix, secrets, encryptionKeyName, takeOver }: ClaimFlags): Promise<void> {
  const keys = await readClusterKeys(secrets, encryptionKeyName || null);
  const client = createUndoClient([{ url: endpoint }], createSystemClock());

  const claiming = claimPrefix(client, { prefix, keys, takeOver });
  printLine(JSON.stringify(await claiming.finally(client.close)));
}

async function keepNode(flags: NodeFlags & AppFlags): Promise<void> {
  const stop = new AbortController();
  for (const name of ['SIGTERM', 'SIGINT'] as const) process.on(name, () => stop.abort());

  await withWorld(flags, (world, transport) =>
    new NodeKeeper({ ...world, ...appOf(flags, transport) }).run(stop.signal),
  );
}

async function handOver(flags: AppFlags & { readonly task: string; readonly api: string }): Promise<void> {
  const isReady = ({ id, host, ports: [port] }: MarathonTask): Promise<boolean> =>
    isReadyAt(id === flags.task ? flags.api : `https://${host}:${port}`);

  const app = appOf(flags, createHttpTransport());
  await new HandOver({ ...app, taskId: flags.task, isReady, clock: createSystemClock(), say }).run();
}

function appOf({ marathon, app }: AppFlags, transport: HttpTransport): { marathon: JsonApi; appId: string } {
  return { marathon: createJsonApi('Marathon', marathon, transport), appId: app.replace(/^\/?/, '/') };
}

function say(line: string): void {
  process.stderr.write(`control-plane: ${printable(line)}\n`);
}

async function withWorld(
  flags: NodeFlags,
  run: (world: NodeWorld, transport: HttpTransport) => Promise<void>,
): Promise<void> {
  const transport = createHttpTransport();
  const clock = createSystemClock();
  const api = await openKubeApi(flags.api, flags.secrets);
  const world: NodeWorld = {
    api,
    clock,
    master: createMasterQuestions(flags.master, { transport, clock }),
    knock: (door) => knock(door, KNOCK_MS_MAX),
    say,
  };
  await run(world, transport).finally(() => Promise.all([transport.close(), api.close()]));
}
