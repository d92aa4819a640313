import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, openSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readAll } from '../../src/drills/ledger.ts';
import { recoveriesAnswerSchema } from '../../src/protocol/api/recoveries.ts';
import { type PublishedView, publishedViewSchema } from '../../src/protocol/api/view.ts';
import type { RecoveryReport } from '../../src/protocol/record/recovery.ts';
import { PROGRAM } from '../built-program.ts';
import { withOpenChoices } from '../open-choices.ts';
import { createKvClient } from '../real-etcd/kv-client.ts';
import { clock, until } from '../wait.ts';

/*
 * The program that partition.test.ts runs in network and PID namespaces of its own. It partitions a cluster twice, and
 * prints what happened. The scheduler and each agent have a group of their own, by which nftables drops their packets.
 */

export interface Phase {
  /** The writes that the majority acknowledged while it was cut off. */
  readonly writesCutOff: number;
  /** When each acknowledged write that the cluster lacks afterwards was sent and acknowledged. */
  readonly lost: readonly Write[];
  readonly wasFenced: boolean;
  readonly reports: readonly RecoveryReport[];
}

export interface PartitionRun {
  readonly living: Phase & { readonly status: string };
  readonly powerless: Phase;
}

interface Write {
  readonly key: string;
  readonly sentAtMs: number;
  readonly atMs: number;
}

const [directory = '', maxLoss = '', reseedTimeout = ''] = process.argv.slice(2);
const MASTER_PORT = 25_050;
const SCHEDULER = 'http://127.0.0.1:25400';
const SCHEDULER_GROUP = 4242;
const WAIT_MS_MAX = 240_000;
const MAJORITY = [1, 2];
const groupOf = (agent: number): number => 4200 + agent;
const portsOf = (agent: number): string => `${10_000 + agent * 1000}-${10_099 + agent * 1000}`;

function start(name: string, wrapper: string, args: readonly string[]): ChildProcess {
  const log = openSync(join(directory, `${name}.log`), 'a');
  const script = `exec ${wrapper} "$@"`;
  return spawn('sh', ['-c', script, name, process.execPath, PROGRAM, ...args], {
    stdio: ['ignore', log, log],
  });
}

const inGroup = (group: number): string => `setpriv --regid ${group} --clear-groups`;

/** Killing the returned process ends the agent's PID namespace, and with it all tasks at once. */
function startAgent(agent: number): ChildProcess {
  const host = `unshare --pid --fork --mount-proc --kill-child sh -c '"$@"; exit' init`;
  const flags = `--master 127.0.0.1:${MASTER_PORT} --hostname agent${agent} --port ${MASTER_PORT + agent} --ports ${portsOf(agent)}`;
  const args = ['local', 'agent', '--work-dir', join(directory, `agent${agent}`), ...flags.split(' ')];
  return start(`agent${agent}`, `${host} ${inGroup(groupOf(agent))}`, args);
}

function script(name: string, body: string): string {
  writeFileSync(join(directory, name), `#!/bin/sh\ncd "$(dirname "$0")"\n${body}\n`, { mode: 0o755 });
  return join(directory, name);
}

/** Leaves the scheduler, the master and one member in the minority. Clients still reach everybody. */
function partition(): void {
  const [groups, ports] = [MAJORITY.map(groupOf).join(', '), MAJORITY.map(portsOf).join(', ')];
  const rules = [
    `meta skgid { ${SCHEDULER_GROUP}, ${groupOf(3)} } tcp dport { ${ports} } drop`,
    `meta skgid { ${groups} } tcp dport { ${MASTER_PORT}, ${portsOf(3)} } drop`,
  ];
  const input = `table ip cut { chain out { type filter hook output priority 0; ${rules.join('; ')}; }; }`;
  execFileSync('nft', ['-f', '-'], { input: `${input}\n` });
}

async function get(path: string): Promise<unknown> {
  return await (await fetch(SCHEDULER + path, { signal: AbortSignal.timeout(10_000) })).json();
}

async function untilView(what: string, isReached: (view: PublishedView) => boolean): Promise<PublishedView> {
  return await until(what, WAIT_MS_MAX, async () => {
    const view = publishedViewSchema.parse(await get('/v1/view'));
    return isReached(view) && view;
  });
}

const isHealthy = ({ health }: PublishedView): boolean => health.state === 'healthy';
const writes: Write[] = [];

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

async function awaitWrites(count: number): Promise<void> {
  const wanted = writes.length + count;
  await until(`${count} more writes`, WAIT_MS_MAX, () => writes.length >= wanted);
}

async function outcome({ members }: PublishedView, writesCutOff: number): Promise<Phase> {
  const acknowledged = [...writes];
  const client = createKvClient({ url: clientUrlOn(members, 3) }, clock);
  const stored = await until('a read', WAIT_MS_MAX, () =>
    readAll(client, 'partition/', AbortSignal.timeout(10_000)),
  );
  return {
    writesCutOff,
    lost: acknowledged.filter(({ key }) => !stored.has(key)),
    wasFenced: existsSync(join(directory, 'fenced')),
    reports: recoveriesAnswerSchema.parse(await get('/v1/recoveries')).reports,
  };
}

function clientUrlOn(members: PublishedView['members'], agent: number): string {
  const member = members.find(({ hostname }) => hostname === `agent${agent}`);
  return `http://${member?.host}:${member?.ports?.client}`;
}

execFileSync('ip', ['link', 'set', 'lo', 'up']);
start('master', '', `local master --port ${MASTER_PORT} --agent-ping-timeout 4s`.split(' '));
const agents = [1, 2, 3].map(startAgent);
start('scheduler', inGroup(SCHEDULER_GROUP), [
  ...`scheduler --master 127.0.0.1:${MASTER_PORT} --listen 127.0.0.1 --port 25400 --artifact checkout`.split(
    ' ',
  ),
  `--state-dir=${join(directory, 'state')}`,
  ...withOpenChoices([`--archive=${join(directory, 'archive')}`]),
  `--power-check-command=${script('power', 'if [ -e "$1.off" ]; then echo off; else echo on; fi')}`,
  `--fence-command=${script('fence', 'touch fenced; exit 1')}`,
  `--auto-reseed-max-loss=${maxLoss}`,
  `--reseed-timeout=${reseedTimeout}`,
  '--prepare-timeout=1s',
]);
const formed = await untilView(
  'a healthy cluster',
  (view) => isHealthy(view) && view.archive?.lastFull != null,
);
void keepWriting(clientUrlOn(formed.members, 1));
await awaitWrites(20);

partition();
let before = writes.length;
await untilView('a question', ({ recovery }) => recovery.outlook?.state === 'asking');
const status = await new Promise<string>((resolve) => {
  const cli = spawn(process.execPath, [PROGRAM, 'status'], { env: { ETCD_MESOS_SCHEDULER: SCHEDULER } });
  void cli.stdout.toArray().then((chunks) => resolve(chunks.join('')));
});
await awaitWrites(20);
let writesCutOff = writes.length - before;
execFileSync('nft', ['flush', 'ruleset']);
const living = {
  ...(await outcome(await untilView('the partition to heal', isHealthy), writesCutOff)),
  status,
};

await awaitWrites(20);
partition();
before = writes.length;
await awaitWrites(10);
writesCutOff = writes.length - before;
await Promise.all(
  agents.slice(0, MAJORITY.length).map(async (agent, at) => {
    agent.kill('SIGKILL');
    await once(agent, 'exit');
    writeFileSync(join(directory, `agent${MAJORITY[at]}.off`), '');
  }),
);
const recovered = await untilView('a recovery', ({ recovery }) => recovery.last?.state === 'serving');
const run: PartitionRun = { living, powerless: await outcome(recovered, writesCutOff) };
// This process is the first of its PID namespace, so its exit ends all others.
process.stdout.write(JSON.stringify(run), () => process.exit(0));
