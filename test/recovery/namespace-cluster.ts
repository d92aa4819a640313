import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { openSync } from 'node:fs';
import { join } from 'node:path';
import { readAll } from '../../src/drills/ledger.ts';
import { recoveriesAnswerSchema } from '../../src/protocol/api/recoveries.ts';
import { type PublishedView, publishedViewSchema } from '../../src/protocol/api/view.ts';
import type { RecoveryReport } from '../../src/protocol/record/recovery.ts';
import { PROGRAM } from '../built-program.ts';
import { type CliResult, runCli } from '../cli/run-cli.ts';
import { withOpenChoices } from '../open-choices.ts';
import { createKvClient } from '../real-etcd/kv-client.ts';
import { clock, until } from '../wait.ts';

/*
 * The cluster of a program that partition.test.ts runs in network and PID namespaces of its own. The scheduler and each
 * agent have a group of their own, by which nftables drops their packets.
 */

export interface Write {
  readonly key: string;
  readonly sentAtMs: number;
  readonly atMs: number;
}

export const [directory = ''] = process.argv.slice(2);
export const MASTER_PORT = 25_050;
const SCHEDULER = 'http://127.0.0.1:25400';
export const SCHEDULER_GROUP = 4242;
const TOKEN = randomUUID();
const WAIT_MS_MAX = 240_000;
export const groupOf = (agent: number): number => 4200 + agent;
export const portsOf = (agent: number): string => `${10_000 + agent * 1000}-${10_099 + agent * 1000}`;

function start(name: string, wrapper: string, args: readonly string[]): ChildProcess {
  const log = openSync(join(directory, `${name}.log`), 'a');
  const script = `exec ${wrapper} "$@"`;
  return spawn('sh', ['-c', script, name, process.execPath, PROGRAM, ...args], {
    stdio: ['ignore', log, log],
  });
}

const inGroup = (group: number): string => `setpriv --regid ${group} --clear-groups`;

/** Killing the returned process ends the agent's PID namespace, and with it all tasks at once. */
export function startAgent(agent: number): ChildProcess {
  const host = `unshare --pid --fork --mount-proc --kill-child sh -c '"$@"; exit' init`;
  const flags = `--master 127.0.0.1:${MASTER_PORT} --hostname agent${agent} --port ${MASTER_PORT + agent} --ports ${portsOf(agent)}`;
  const args = ['local', 'agent', '--work-dir', join(directory, `agent${agent}`), ...flags.split(' ')];
  return start(`agent${agent}`, `${host} ${inGroup(groupOf(agent))}`, args);
}

async function get(path: string): Promise<unknown> {
  return await (await fetch(SCHEDULER + path, { signal: AbortSignal.timeout(10_000) })).json();
}

export async function untilView(
  what: string,
  isReached: (view: PublishedView) => boolean,
): Promise<PublishedView> {
  return await until(what, WAIT_MS_MAX, async () => {
    const view = publishedViewSchema.parse(await get('/v1/view'));
    return isReached(view) && view;
  });
}

export const isHealthy = ({ health }: PublishedView): boolean => health.state === 'healthy';
export const writes: Write[] = [];

async function keepWriting(url: string): Promise<never> {
  const client = createKvClient({ url }, clock);
  for (let count = 0; ; count += 1) {
    const [key, sentAtMs] = [`partition/${count}`, clock.wallMs()];
    await client.put(key, 'value', AbortSignal.timeout(3_000)).then(
      () => writes.push({ key, sentAtMs, atMs: clock.wallMs() }),
      () => undefined,
    );
    await clock.sleep(50);
  }
}

export async function awaitWrites(count: number): Promise<void> {
  const wanted = writes.length + count;
  await until(`${count} more writes`, WAIT_MS_MAX, () => writes.length >= wanted);
}

function clientUrlOn(members: PublishedView['members'], agent: number): string {
  const member = members.find(({ hostname }) => hostname === `agent${agent}`);
  return `http://${member?.host}:${member?.ports?.client}`;
}

/** Starts three members and a client of the one on agent `writesTo`. */
export async function startCluster(options: {
  readonly masterFlags: readonly string[];
  readonly schedulerFlags: readonly string[];
  readonly writesTo: number;
}): Promise<readonly ChildProcess[]> {
  execFileSync('ip', ['link', 'set', 'lo', 'up']);
  start('master', '', ['local', 'master', `--port=${MASTER_PORT}`, ...options.masterFlags]);
  const agents = [1, 2, 3].map(startAgent);
  process.env['ETCD_MESOS_API_TOKEN'] = TOKEN;
  start('scheduler', inGroup(SCHEDULER_GROUP), [
    ...`scheduler --master 127.0.0.1:${MASTER_PORT} --listen 127.0.0.1 --port 25400 --artifact checkout`.split(
      ' ',
    ),
    `--state-dir=${join(directory, 'state')}`,
    ...withOpenChoices([`--archive=${join(directory, 'archive')}`]),
    ...options.schedulerFlags,
  ]);

  const formed = await untilView(
    'a healthy cluster',
    (view) => isHealthy(view) && view.archive?.lastFull != null,
  );
  void keepWriting(clientUrlOn(formed.members, options.writesTo));
  await awaitWrites(20);
  return agents;
}

/** Drops the packets that match any of these nftables expressions, until {@link heal} is called. */
export function drop(matches: readonly string[]): void {
  const rules = matches.map((match) => `${match} drop;`).join(' ');
  const input = `table ip cut { chain out { type filter hook output priority 0; ${rules} }; }\n`;
  execFileSync('nft', ['-f', '-'], { input });
}

export function heal(): void {
  execFileSync('nft', ['flush', 'ruleset']);
}

export async function runCommand(...args: readonly string[]): Promise<CliResult> {
  return await runCli(args, { ETCD_MESOS_SCHEDULER: SCHEDULER, ETCD_MESOS_API_TOKEN: TOKEN });
}

/** Returns the status code. */
export async function post(path: string, body: object): Promise<number> {
  const headers = { authorization: `Bearer ${TOKEN}`, 'content-type': 'application/json' };
  return (await fetch(SCHEDULER + path, { method: 'POST', headers, body: JSON.stringify(body) })).status;
}

/** Returns the acknowledged writes that the member on agent 3 lacks. */
export async function findLostWrites({ members }: PublishedView): Promise<readonly Write[]> {
  const acknowledged = [...writes];
  const client = createKvClient({ url: clientUrlOn(members, 3) }, clock);
  const stored = await until('a read', WAIT_MS_MAX, () =>
    readAll(client, 'partition/', AbortSignal.timeout(10_000)),
  );
  return acknowledged.filter(({ key }) => !stored.has(key));
}

export async function readReports(): Promise<readonly RecoveryReport[]> {
  return recoveriesAnswerSchema.parse(await get('/v1/recoveries')).reports;
}

/** This process is the first of its PID namespace, so its exit ends all others. */
export function exitWith(result: object): void {
  process.stdout.write(JSON.stringify(result), () => process.exit(0));
}
