import { isIPv4 } from 'node:net';
import { type Command, InvalidArgumentError } from 'commander';
import { withTls } from '../../base/http-address.ts';
import { quote } from '../../base/shell-quote.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import type { ClientGateway, GatewayAddress } from '../../runtime/trial/client-gateway.ts';
import type { LocalTrial } from '../../runtime/trial/local-up.ts';
import type { ClientAccess } from '../../runtime/trial/trial-client.ts';
import { paintFor } from '../common/colours.ts';
import { integerParser, parseClusterSize, parsePath } from '../common/option-values.ts';
import { prettyJson } from '../common/output.ts';
import { commandLineFor } from '../common/own-command.ts';
import { INTERRUPTED } from '../operations/operation.ts';

interface UpFlags {
  readonly dir?: string;
  readonly keep?: true;
  readonly size: number;
  readonly agents?: number;
  readonly port?: number;
  readonly gateway?: GatewayAddress;
  readonly check?: true;
  readonly json?: true;
}

export function registerUp(command: Command): void {
  command
    .command('up')
    .description('Start Mesos and an etcd cluster on this machine, and show live status until Ctrl-C')
    .usage('[options] [-- <scheduler options>]')
    .option('--size <count>', 'Number of members: 1, 3, 5 or 7', parseClusterSize, 3)
    .option(
      '--agents <count>',
      'Number of Mesos agents; default: the number of members plus one',
      integerParser(1, 20),
    )
    .option(
      '--port <number>',
      'Port of the scheduler’s API, or 0 for any; default: 23400 if it is free',
      integerParser(0, 65_535),
    )
    .option(
      '--gateway <address>',
      'Fixed address that forwards etcd clients to a member, such as 127.0.0.1:2379',
      parseGateway,
    )
    .option('--dir <path>', 'Directory for all data; default: a new temporary directory', parsePath)
    .option('--keep', 'Keep the temporary directory')
    .option('--check', 'Test four kinds of failures while a client writes, then exit')
    .option('--json', 'Print the result of --check as JSON')
    .argument('[options...]', 'Options to pass to the scheduler')
    .action(async (schedulerArgs: readonly string[], flags: UpFlags) => {
      if (flags.json === true && flags.check !== true) command.error('error: --json needs --check');
      if (flags.gateway !== undefined && flags.check === true) {
        command.error('error: --gateway cannot be used with --check');
      }
      // Start the gateway before the agents, so that no agent is given its port.
      const gateway =
        flags.gateway === undefined
          ? null
          : await (await import('../../runtime/trial/client-gateway.ts')).startClientGateway(flags.gateway);
      process.exitCode = await up(schedulerArgs, flags, gateway).finally(() => gateway?.close());
    });
}

async function up(
  schedulerArgs: readonly string[],
  flags: UpFlags,
  gateway: ClientGateway | null,
): Promise<number> {
  const { startLocalTrial } = await import('../../runtime/trial/local-up.ts');
  const size = sizeIn(schedulerArgs) ?? flags.size;
  const agents = flags.agents ?? size + (flags.check === true ? 2 : 1);
  if (agents < size) {
    process.stderr.write(`${size} members need ${size} agents, but there are only ${agents}\n`);
  }
  const stop = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => stop.abort());
  // Stop when the reading process (for example `head`) closes the pipe.
  process.stdout.on('error', () => stop.abort());
  const trial = await startLocalTrial(
    {
      directory: flags.dir ?? null,
      keep: flags.keep === true,
      size,
      agents,
      port: flags.port ?? (flags.check === true ? 0 : null),
      schedulerArgs: [...(flags.check === true ? CHECK_ARGUMENTS : []), ...schedulerArgs],
    },
    stop.signal,
  ).catch((error: unknown) => {
    if (stop.signal.aborted) return null;
    throw error;
  });
  // An interrupted `--check` must not exit with 0.
  const interrupted = flags.check === true ? INTERRUPTED : 0;
  if (trial === null) return interrupted;
  try {
    if (flags.check === true) return await check(trial, flags.json === true, stop.signal);
    await show(trial, flags, gateway, stop.signal);
    return 0;
  } catch (error) {
    if (stop.signal.aborted) return interrupted;
    throw error;
  } finally {
    await trial.close();
  }
}

/** Extracts `--cluster-size` from the scheduler arguments. Returns `null` if it is not set. */
function sizeIn(schedulerArgs: readonly string[]): number | null {
  const line = schedulerArgs.join(' ');
  const [, size] = /(?:^| )--?cluster-size[= ]([1357])(?: |$)/.exec(line) ?? [];
  return size === undefined ? null : Number(size);
}

/** Scheduler arguments for `--check`. With the short timeout, a member on an unreachable agent is replaced sooner. */
const CHECK_ARGUMENTS = ['--unreachable-timeout', '5s'] as const;

async function show(
  trial: LocalTrial,
  flags: UpFlags,
  gateway: ClientGateway | null,
  signal: AbortSignal,
): Promise<void> {
  const { createLiveScreen } = await import('./live-screen.ts');
  const { createClientKeeper } = await import('../../runtime/trial/trial-client.ts');
  const screen = createLiveScreen(process.stdout, paintFor(process.stdout, process.env));
  screen.note(`starting in ${trial.directory}`);
  const keeper = createClientKeeper(trial);
  gateway?.follow(trial.apiUrl, () => keeper.current()?.identity ?? null);
  let shownEndpoints = '';
  await trial.follow((view) => {
    screen.show(view);
    const access = keeper.accessFor(view);
    if (access === 'pending') return false;

    const endpoints = view.endpoints.client.join();
    const lines = instructions(trial, flags, etcdctlLines(view, gateway, access));
    if (isComplete(view) && endpoints !== shownEndpoints) {
      shownEndpoints = endpoints;
      screen.ready(lines);
    } else if (shownEndpoints !== '') screen.changed(lines);
    return false;
  }, signal);
  screen.note('stopping all processes');
}

const isComplete = (view: PublishedView): boolean =>
  view.health.state === 'healthy' && view.health.healthyVoters >= view.size && view.intent === null;

function etcdctlLines(
  view: PublishedView,
  gateway: ClientGateway | null,
  access: ClientAccess,
): readonly string[] {
  const { client } = view.endpoints;
  const [member] = client;
  if (member === undefined) return [];

  const heading = [`${view.health.healthyVoters} healthy members at ${client.join(',')}`, ''];
  const command = (flags: string): string => `  etcdctl ${flags} put greeting hello`;
  if (access === 'plain') {
    const warning = '  Without TLS, anyone who reaches this cluster can read and write all keys.';
    return [...heading, warning, command(`--endpoints=${gateway?.url ?? member}`)];
  }
  if (access instanceof Error)
    return [...heading, `  There is no certificate for etcdctl: ${access.message}`];

  // The members' certificates are for loopback only.
  const url = gateway?.url.includes('//127.0.0.1:') === true ? gateway.url : member;
  const { ca, certificate, key } = access.files;
  const files = `--cacert=${quote(ca)} --cert=${quote(certificate)} --key=${quote(key)}`;
  return [...heading, command(`--endpoints=${withTls(url)} ${files}`)];
}

function instructions(trial: LocalTrial, flags: UpFlags, etcdctl: readonly string[]): readonly string[] {
  const isKept = flags.keep === true || flags.dir !== undefined;
  return [
    ...etcdctl,
    `  ${commandLineFor(trial.apiUrl, 'status')}`,
    '',
    `  Logs are in ${trial.directory} (scheduler.log; member logs are under mesos/agents).`,
    `  Ctrl-C stops everything${isKept ? ' and keeps' : ' and removes'} the directory.`,
  ];
}

async function check(trial: LocalTrial, isJson: boolean, signal: AbortSignal): Promise<number> {
  const { runLocalCheck } = await import('../../runtime/trial/local-check.ts');
  const { renderCheck } = await import('./check-table.ts');
  const report = await runLocalCheck(trial, {
    note: (line) => void process.stderr.write(`${line}\n`),
    signal,
  });
  process.stdout.write(isJson ? `${prettyJson(report)}\n` : renderCheck(report));
  return report.ok ? 0 : 1;
}

function parseGateway(text: string): GatewayAddress {
  const [, host = '', digits] = /^(.*):(\d+)$/.exec(text) ?? [];
  const port = Number(digits);
  if (isIPv4(host) && port >= 1 && port <= 65_535) return { host, port };
  throw new InvalidArgumentError(
    'It must be an IPv4 address and a port from 1 to 65535, such as 127.0.0.1:2379.',
  );
}
