import { readdirSync, statSync } from 'node:fs';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import type { RecoveryReport } from '../../src/protocol/record/recovery.ts';
import type { CliResult } from '../cli/run-cli.ts';
import { clock } from '../wait.ts';
import {
  awaitWrites,
  drop,
  exitWith,
  findLostWrites,
  groupOf,
  heal,
  isHealthy,
  MASTER_PORT,
  portsOf,
  post,
  readReports,
  runCommand,
  SCHEDULER_GROUP,
  startAgent,
  startCluster,
  untilView,
  type Write,
} from './namespace-cluster.ts';

/*
 * A program of partition.test.ts. With DC/OS' timers, an operator confirms two hosts as off: twice while they are on, and
 * then just after their power has failed. It prints what happened.
 */

interface Refusal extends CliResult {
  /** The answer to the same approval, if it is sent without the command's own checks. */
  readonly apiStatus: number;
}

export interface DeadHostsRun {
  readonly whileBlind: Refusal;
  readonly whileAnswering: Refusal;
  readonly confirmation: CliResult;
  /** The agents that the master still counts on after the recovery. */
  readonly activeAgents: readonly string[];
  readonly memberHosts: readonly string[];
  readonly reports: readonly RecoveryReport[];
  readonly lost: readonly Write[];
  readonly seconds: { readonly begun: number; readonly written: number };
}

const MAJORITY = [1, 2];
const HOSTS = MAJORITY.map((agent) => `agent${agent}`);
const GROUPS = MAJORITY.map(groupOf).join(', ');
const PORTS = MAJORITY.map(portsOf).join(', ');
/** Longer than the ten election timeouts after which a survivor is a witness. */
const WATCH_MS = 13_000;

async function confirm(hosts: readonly string[]): Promise<CliResult> {
  return await runCommand('recover', '--yes', ...hosts.map((host) => `--host-off=${host}`));
}

async function untilSilent(count: number): Promise<void> {
  await untilView(
    `${count} silent members`,
    ({ recovery }) => recovery.outlook?.members.filter(({ fate }) => fate === 'silent').length === count,
  );
}

async function confirmInVain(hostsOff: readonly string[], cuts: readonly string[]): Promise<Refusal> {
  drop(cuts);
  await untilSilent(hostsOff.length);
  await clock.sleep(WATCH_MS);
  const refusal = { ...(await confirm(hostsOff)), apiStatus: await post('/v1/recover', { hostsOff }) };

  heal();
  await untilView('the network to heal', isHealthy);
  await awaitWrites(20);
  return refusal;
}

/**
 * The processes are stopped, because the kernel would close the connections of those that are killed. It would also
 * reset an agent's connection to the master after a few packets that it cannot send, so those pass.
 */
function cutPower(): void {
  drop([`meta skgid { ${GROUPS} } tcp dport != ${MASTER_PORT}`, `tcp dport { ${PORTS} }`]);
  for (const pid of readdirSync('/proc').filter((name) => /^\d+$/.test(name))) {
    const group = statSync(`/proc/${pid}`, { throwIfNoEntry: false })?.gid;
    if (MAJORITY.some((agent) => groupOf(agent) === group)) process.kill(Number(pid), 'SIGSTOP');
  }
}

async function listActiveAgents(): Promise<readonly string[]> {
  const response = await fetch(`http://127.0.0.1:${MASTER_PORT}/master/slaves`);
  const { slaves } = (await response.json()) as { slaves: { hostname: string; active: boolean }[] };
  return slaves.flatMap(({ hostname, active }) => (active ? hostname : [])).toSorted();
}

function supervisorPortsOf({ members }: PublishedView): string {
  return members
    .flatMap(({ hostname, ports }) => (HOSTS.includes(hostname ?? '') ? (ports?.supervisor ?? []) : []))
    .join(', ');
}

// The survivor has every write that it has acknowledged itself, so a recovery may lose none of them.
await startCluster({
  masterFlags: ['--agent-ping-timeout=15s', '--max-agent-ping-timeouts=20'],
  schedulerFlags: [],
  writesTo: 3,
});
startAgent(4);

const whileBlind = await confirmInVain(
  [...HOSTS, 'agent3'],
  [`meta skgid ${SCHEDULER_GROUP} tcp dport { ${PORTS}, ${portsOf(3)} }`],
);
const whileAnswering = await confirmInVain(HOSTS, [
  `tcp dport { ${supervisorPortsOf(await untilView('a healthy cluster', isHealthy))} }`,
  `meta skgid ${groupOf(3)} tcp dport { ${PORTS} }`,
  `meta skgid { ${GROUPS} } tcp dport { ${portsOf(3)} }`,
]);

cutPower();
const cutAtMs = clock.wallMs();
await untilSilent(HOSTS.length);
const confirmation = await confirm(HOSTS);
if (confirmation.code === 0) await awaitWrites(1);
const writtenAtMs = clock.wallMs();

const view = await untilView('a view', () => true);
const reports = await readReports();
const run: DeadHostsRun = {
  whileBlind,
  whileAnswering,
  confirmation,
  lost: confirmation.code === 0 ? await findLostWrites(view) : [],
  activeAgents: await listActiveAgents(),
  memberHosts: view.members.flatMap(({ hostname }) => hostname ?? []).toSorted(),
  reports,
  seconds: {
    begun: ((reports[0]?.openedAtMs ?? Number.NaN) - cutAtMs) / 1000,
    written: (writtenAtMs - cutAtMs) / 1000,
  },
};
exitWith(run);
