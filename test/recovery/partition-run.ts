import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import type { RecoveryReport } from '../../src/protocol/record/recovery.ts';
import {
  awaitWrites,
  directory,
  drop,
  exitWith,
  findLostWrites,
  groupOf,
  heal,
  isHealthy,
  MASTER_PORT,
  portsOf,
  readReports,
  runCommand,
  SCHEDULER_GROUP,
  startCluster,
  untilView,
  type Write,
  writes,
} from './namespace-cluster.ts';

/* A program of partition.test.ts. It partitions a cluster twice, and prints what happened. */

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

const [maxLoss = '', reseedTimeout = ''] = process.argv.slice(3);
const MAJORITY = [1, 2];
function script(name: string, body: string): string {
  writeFileSync(join(directory, name), `#!/bin/sh\ncd "$(dirname "$0")"\n${body}\n`, { mode: 0o755 });
  return join(directory, name);
}

/** Leaves the scheduler, the master and one member in the minority. Clients still reach everybody. */
function partition(): void {
  const [groups, ports] = [MAJORITY.map(groupOf).join(', '), MAJORITY.map(portsOf).join(', ')];
  drop([
    `meta skgid { ${SCHEDULER_GROUP}, ${groupOf(3)} } tcp dport { ${ports} }`,
    `meta skgid { ${groups} } tcp dport { ${MASTER_PORT}, ${portsOf(3)} }`,
  ]);
}

async function outcome(view: PublishedView, writesCutOff: number): Promise<Phase> {
  return {
    writesCutOff,
    lost: await findLostWrites(view),
    wasFenced: existsSync(join(directory, 'fenced')),
    reports: await readReports(),
  };
}

const agents = await startCluster({
  masterFlags: ['--agent-ping-timeout=4s'],
  schedulerFlags: [
    `--power-check-command=${script('power', 'if [ -e "$1.off" ]; then echo off; else echo on; fi')}`,
    `--fence-command=${script('fence', 'touch fenced; exit 1')}`,
    `--auto-reseed-max-loss=${maxLoss}`,
    `--reseed-timeout=${reseedTimeout}`,
    '--prepare-timeout=1s',
  ],
  writesTo: 1,
});

partition();
let before = writes.length;
await untilView('a question', ({ recovery }) => recovery.outlook?.state === 'asking');
const { stdout: status } = await runCommand('status');
await awaitWrites(20);
let writesCutOff = writes.length - before;
heal();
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
exitWith(run);
