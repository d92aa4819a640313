import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { LocalCluster } from '../../src/local/cluster/local-cluster.ts';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import { startMesos } from '../mesos-under-test.ts';
import { lacks } from '../needs.ts';
import { disableAuthentication, enableAuthentication } from '../real-etcd/users.ts';
import { clock, until } from '../wait.ts';
import { etcdProcesses, leaderId, readRecord, votersOf } from './etcd-on-mesos.ts';
import { type SchedulerProcess, startScheduler, stateOf } from './scheduler-process.ts';
import { smallAgents } from './small-agents.ts';

/** Tests the scheduler's behaviour when an operator enables etcd authentication and later disables it. */

/** Must exceed the delay after which an unhealthy member's DNS name is removed. */
const WATCHED_MS = 20_000;
const PHASE_MS_MAX = 90_000;

describe.skipIf(lacks('etcd'))('an open cluster', () => {
  let directory = '';
  let cluster: LocalCluster;
  let scheduler: SchedulerProcess;
  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-users-'));
    cluster = await startMesos({
      directory: join(directory, 'mesos'),
      agents: smallAgents(['a.example', 'b.example', 'c.example', 'd.example']),
      allocationIntervalMs: 100,
    });
    start();
  });
  afterEach(async () => {
    await scheduler.stop();
    await cluster.close();
    rmSync(directory, { recursive: true, force: true });
  });

  function start(): void {
    scheduler = startScheduler({
      masterUrl: cluster.masterUrl,
      directory: join(directory, 'scheduler'),
      args: [
        ...['--artifact', 'checkout', '--cpus', '0.2', '--mem', '256'],
        ...['--disk', '1024', '--quota-backend-bytes', '100MiB', '--archive', join(directory, 'archive')],
      ],
      isOpen: true,
    });
  }
  const record = () => readRecord(stateOf(join(directory, 'scheduler')));
  const awaitHealthyCluster = async (): Promise<PublishedView> =>
    await until('a healthy cluster with DNS names', PHASE_MS_MAX, async () => {
      const view = await scheduler.view();
      const hasNames = view.members.every(({ nameTask }) => nameTask?.mesosState === 'TASK_RUNNING');
      const isHealthy = view.health.state === 'healthy' && view.blocked.length === 0;
      return isHealthy && hasNames && view.archive?.state === 'following' ? view : null;
    });
  /** The parts of the view that must not change. */
  const unchangedParts = ({ endpoints, members }: PublishedView) => ({
    endpoints,
    members: members.map(({ slot, seat, task, nameTask, restarts }) => ({
      slot,
      seat,
      task,
      nameTask,
      restarts,
    })),
  });

  test('while etcd authentication is enabled, the status reports it and the members keep running', async () => {
    const before = await awaitHealthyCluster();
    const voters = await votersOf(record());
    const [url = ''] = before.endpoints.client;
    await enableAuthentication(url);

    // Some etcd versions report their status without authentication, others do not.
    const isStatusDenied = await leaderId(url).then(
      () => false,
      () => true,
    );
    const isReported = async (): Promise<boolean> => {
      const { blocked, health, members } = await scheduler.view();
      const reason = blocked.find(({ code }) => code === 'needs-user')?.message ?? '';
      const isAsExpected = members.every(({ revision }) => (revision === null) === isStatusDenied);
      const state = isStatusDenied ? 'needs-user' : 'healthy';
      const isCounted = health.state === state && health.healthyVoters === 3;
      return reason.includes('reported by etcd-0, etcd-1, etcd-2') && isAsExpected && isCounted;
    };
    await until('the status reports that members require authentication', 30_000, isReported);
    const untilMs = clock.monotonicMs() + WATCHED_MS;
    for (; clock.monotonicMs() < untilMs; await clock.sleep(100)) {
      const view = await scheduler.view();
      expect(unchangedParts(view)).toEqual(unchangedParts(before));
      expect(view.counters.quorumLosses).toBe(0);
      expect(view.blocked.map(({ code }) => code)).not.toContain('no-quorum');
    }
    await until('the status still reports that authentication is required', 30_000, isReported);
    const health = await fetch(`${scheduler.apiUrl() ?? ''}/v1/health`);
    expect([health.status, await health.text()]).toEqual([200, expect.stringContaining('auth disable')]);
    for (const words of [['pod', 'replace', 'etcd-1'], ['scale', '5'], ['defragment']]) {
      const { code, stdout, stderr } = await scheduler.cli(...words);
      expect([code, stdout + stderr]).toEqual([1, expect.stringContaining('etcdctl auth disable')]);
    }

    // The supervisor restarts etcd without an order from the scheduler.
    process.kill(etcdProcesses(record().cluster)[0]?.pid ?? Number.NaN, 'SIGKILL');
    await until('the killed etcd to be restarted', 30_000, async () => {
      const { members, health } = await scheduler.view();
      const restarts = members.reduce((sum, member) => sum + member.restarts, 0);
      return restarts === 1 && health.healthyVoters === 3;
    });

    await scheduler.kill();
    start();
    await until('the next scheduler reports that authentication is required', PHASE_MS_MAX, async () => {
      const { archive, blocked, counters, endpoints, health } = await scheduler.view();
      expect(endpoints).toEqual(before.endpoints);
      expect(counters.quorumLosses).toBe(0);
      const isArchiveBlocked = archive?.problem?.includes('authentication is enabled') === true;
      return (
        isArchiveBlocked && health.healthyVoters === 3 && blocked.some(({ code }) => code === 'needs-user')
      );
    });

    await disableAuthentication(url);
    const after = await awaitHealthyCluster();
    expect(unchangedParts(after)).toMatchObject({
      ...unchangedParts(before),
      members: before.members.map(({ task }) => ({ task })),
    });
    expect([...(await votersOf(record()))]).toEqual([...voters]);
  });
});
