import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, type TestContext } from 'vitest';
import type { LocalCluster } from '../../src/local/cluster/local-cluster.ts';
import { publishedViewSchema } from '../../src/protocol/api/view.ts';
import { startMesos } from '../mesos-under-test.ts';
import { skipWithout } from '../needs.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { until } from '../wait.ts';
import { type CommandBlock, stepsByHand } from './command-blocks.ts';
import { type Operator, startOperator } from './operator.ts';

export const ETCDCTL = 'etcdctl --endpoints unix:///run/etcd.sock';
export const CONNECTION = '--scheduler https://10.0.0.5:23400 --token-file admin.token';
const DIRECTLY = `etcdctl --endpoints "$(etcd-mesos endpoints etcd-servers ${CONNECTION})"`;
export const AS_ALICE = `${DIRECTLY} --cacert ca.pem --cert alice.crt --key alice.key`;

const byHand = (text: string): CommandBlock =>
  stepsByHand('Start the scheduler').find(({ commands }) => commands.includes(text)) ??
  expect.unreachable(text);

export async function startSite(operator: Operator, address: string, agentCount = 3): Promise<LocalCluster> {
  const agents = Array.from({ length: agentCount }, (_, at) => ({
    hostname: `agent${at + 1}`,
    cpus: 4,
    memMb: 8192,
    diskMb: 20_480,
  }));
  const mesos = await startMesos({ directory: join(operator.directory, address), agents });
  onTestFinished(mesos.close);
  operator.places.set(`http://${address}:5050`, mesos.masterUrl);
  return mesos;
}

/** Starts a cluster without a directory on the first three agents, with its proxy, a client certificate and one archived key. */
export async function startCluster(
  context: TestContext,
  agentCount = 3,
  options = '',
): Promise<[Operator, LocalCluster]> {
  skipWithout(context, 'etcd', 'etcdctl', 'openssl', 'setpriv');
  const operator = await startOperator();
  const mesos = await startSite(operator, '10.0.0.1', agentCount);
  const spare = mesos.agents.map((_, at) => at).slice(3);
  for (const agent of spare) await mesos.deactivateAgent(agent);
  await operator.run(byHand('admin.token').commands);
  await operator.follow(withOptions(byHand('etcd-mesos scheduler'), options), byHand('etcd-mesos proxy'));
  await until('the cluster', PHASE_MS_MAX, () => operator.run(`etcd-mesos status ${CONNECTION}`));
  for (const agent of spare) await mesos.reactivateAgent(agent);
  await operator.run(`etcd-mesos tls issue alice ${CONNECTION}`);
  await until('a write', PHASE_MS_MAX, () => operator.run(`${ETCDCTL} put greeting hello`));
  await awaitArchived(operator);
  return [operator, mesos];
}

export async function awaitArchived(operator: Operator): Promise<void> {
  await until('the archive to catch up', PHASE_MS_MAX, async () => {
    const printed = await operator.run(`etcd-mesos status --json ${CONNECTION}`);
    const { archive, members } = publishedViewSchema.parse(JSON.parse(printed));
    const isCurrent = members.every(
      ({ revision }) => revision !== '1' && revision === archive?.archivedRevision,
    );
    const isCopied = !archive?.copy || archive.copy.copiedRevision === archive.archivedRevision;
    return isCurrent && isCopied && archive?.lastFull;
  });
}

export async function loseScheduler(operator: Operator): Promise<void> {
  await operator.kill('etcd-mesos scheduler');
  rmSync(join(operator.directory, 'etcd-mesos/etcd'), { recursive: true });
}

export async function loseSite(operator: Operator, mesos: LocalCluster): Promise<void> {
  await loseScheduler(operator);
  await operator.kill('etcd-mesos proxy');
  await mesos.close();
  await startSite(operator, '10.1.0.1');
}

export async function expectServed(operator: Operator, etcdctl: string, value = 'hello'): Promise<void> {
  const printed = await until('a read', PHASE_MS_MAX, () => operator.run(`${etcdctl} get greeting`));
  expect(printed).toBe(`greeting\n${value}\n`);
}

export function withOptions(block: CommandBlock, options: string): CommandBlock {
  return { ...block, commands: `${block.commands.trimEnd()} ${options}\n` };
}
