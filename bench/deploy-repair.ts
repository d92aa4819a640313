import type { ChildProcess } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { LocalCluster } from '../src/local/cluster/local-cluster.ts';
import { identify, isAlive } from '../src/local/containers/process-table.ts';
import { type PublishedMember, type PublishedView, publishedViewSchema } from '../src/protocol/api/view.ts';
import { parseEtcdVersion } from '../src/protocol/etcd-versions.ts';
import { type MemberStatus, memberStatusSchema } from '../src/protocol/member-status.ts';
import { findEtcdProgram } from '../src/runtime/artifact/etcd-program.ts';
import { startLocalCluster } from '../src/runtime/trial/start-local-cluster.ts';
import { freePorts } from '../test/wait.ts';
import { createHandCluster, until, untilHealthy } from './by-hand.ts';
import { type Benchmark, type BenchResult, type Comparison, summarise } from './harness.ts';
import { PROGRAM, startScheduler, stop } from './scheduler-process.ts';

/** Compares the scheduler's deployment and repair times with running the same etcd manually. */
const COMPARISONS = {
  deploy: { name: 'scheduler start to three healthy voters', unit: 's', aim: 1.5 },
  etcd: { name: 'etcd SIGKILL to healthy', unit: 's', aim: 1.3 },
  supervisor: { name: 'supervisor SIGKILL to healthy', unit: 's', aim: 2 },
  agent: { name: 'agent marked gone to three voters', unit: 's', aim: 1.5 },
} as const satisfies Readonly<Record<string, Comparison>>;
type Part = keyof typeof COMPARISONS;

/**
 * etcd rejects membership changes until its members have been connected for five seconds. Waiting beforehand keeps that
 * delay out of the measurements.
 */
const SETTLE_MS = 5_500;

export const deployRepair: Benchmark = async (repeats, note) => {
  const etcd = await findEtcdProgram('etcd');
  const measured: Record<Part, number[]> = { deploy: [], etcd: [], supervisor: [], agent: [] };
  const baselines: Record<Part, number[]> = { deploy: [], etcd: [], supervisor: [], agent: [] };
  const record = (into: Record<Part, number[]>, seconds: Readonly<Record<Part, number>>): void => {
    for (const part of Object.keys(seconds) as Part[]) into[part].push(seconds[part]);
  };
  for (let repeat = 1; repeat <= repeats; repeat += 1) {
    note(`repeat ${repeat} of ${repeats}: by hand`);
    record(
      baselines,
      await byHand({ binary: etcd.path, version: parseEtcdVersion(`etcd Version: ${etcd.version}`) }),
    );
    note(`repeat ${repeat} of ${repeats}: by the scheduler`);
    record(measured, await byScheduler());
  }
  return (Object.keys(COMPARISONS) as Part[]).map(
    (part): BenchResult => summarise(COMPARISONS[part], measured[part], baselines[part]),
  );
};

async function byHand(etcd: Parameters<typeof createHandCluster>[0]): Promise<Record<Part, number>> {
  const cluster = await createHandCluster(etcd);
  try {
    const deploy = await seconds(() => cluster.bootstrap());
    await settle();
    const follower = await cluster.follower();
    await cluster.kill(follower);
    const restart = await seconds(() => cluster.restart(follower));
    await settle();
    const victim = await cluster.follower();
    await cluster.kill(victim);
    const replace = await seconds(() => cluster.replace(victim));
    return { deploy, etcd: restart, supervisor: restart, agent: replace };
  } finally {
    await cluster.close();
  }
}

async function byScheduler(): Promise<Record<Part, number>> {
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-bench-'));
  const agents = [1, 2, 3, 4].map((index) => ({
    hostname: `agent-${index}`,
    cpus: 4,
    memMb: 4096,
    diskMb: 20_480,
  }));
  const mesos = await startLocalCluster({
    directory: join(directory, 'mesos'),
    agents,
    program: [process.execPath, PROGRAM],
  });
  const [port = 0] = await freePorts(1);
  const api = `http://127.0.0.1:${port}`;
  let scheduler: ChildProcess | null = null;
  try {
    const deploy = await seconds(async () => {
      scheduler = startScheduler(mesos.masterUrl, directory, port, ['--cpus=0.5', '--mem=512']);
      const urls = await clientUrls(api);
      await Promise.all(urls.map(untilHealthy));
    });
    await settle();
    const etcd = await repair(api, async (member, status) => {
      process.kill(status.etcd?.pid ?? Number.NaN, 'SIGKILL');
      return async () => untilHealthy(clientUrl(member));
    });
    await settle();
    const supervisor = await repair(api, async (member, status) => {
      const etcd = identify(status.etcd?.pid ?? 0);
      process.kill(supervisorPid(mesos, member), 'SIGKILL');
      return async () => {
        // etcd briefly outlives its supervisor. Wait for the old etcd to exit, or it would pass the health check.
        await until(async () => etcd === null || !isAlive(etcd));
        await untilHealthy(clientUrl(member));
      };
    });
    await settle();
    const agent = await repair(api, async (member) => {
      const index = mesos.agents.findIndex((agent) => agent.hostname === member.hostname);
      await mesos.killHost(index);
      mesos.wipe(index);
      return async () => {
        await mesos.markGone(index);
        await until(async () => {
          const next = (await view(api)).members.find(
            ({ slot, role }) => slot === member.slot && role === 'voter',
          );
          if (next === undefined || next.memberId === member.memberId) return false;
          await untilHealthy(clientUrl(next));
          return true;
        });
      };
    });
    return { deploy, etcd, supervisor, agent };
  } finally {
    await stop(scheduler);
    await mesos.close();
    await rm(directory, { recursive: true, force: true });
  }
}

/** Injects a failure into a follower, then times the recovery function that `fail` returns. */
async function repair(
  api: string,
  fail: (member: PublishedMember, status: MemberStatus) => Promise<() => Promise<void>>,
): Promise<number> {
  const member = (await view(api)).members.find(
    (candidate) => candidate.role === 'voter' && !candidate.leader,
  );
  if (member === undefined) throw new Error('the view has no follower');
  const url = `http://${member.host}:${member.ports?.supervisor ?? 0}/v1/status`;
  const status = memberStatusSchema.parse(await fetchJson(url));
  const awaitRepair = await fail(member, status);
  return await seconds(awaitRepair);
}

async function clientUrls(api: string): Promise<string[]> {
  let urls: string[] = [];
  await until(async () => {
    urls = (await view(api)).endpoints.client;
    return urls.length === 3;
  });
  return urls;
}

function supervisorPid(mesos: LocalCluster, member: PublishedMember): number {
  const index = mesos.agents.findIndex((agent) => agent.hostname === member.hostname);
  const pid = mesos.tasks(index).find((task) => task.taskId === member.task)?.taskPid;
  if (pid == null) throw new Error(`task ${member.task} has no process`);
  return pid;
}

const clientUrl = (member: PublishedMember): string => `http://${member.host}:${member.ports?.client ?? 0}`;

async function view(api: string): Promise<PublishedView> {
  return publishedViewSchema.parse(await fetchJson(`${api}/v1/view`));
}

async function fetchJson(url: string): Promise<unknown> {
  const response = await fetch(url, { signal: AbortSignal.timeout(2_000) });
  return await response.json();
}

async function seconds(work: () => Promise<void>): Promise<number> {
  const startMs = performance.now();
  await work();
  return (performance.now() - startMs) / 1000;
}

async function settle(): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, SETTLE_MS));
}
