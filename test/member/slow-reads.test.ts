import { expect, onTestFinished, test } from 'vitest';
import type { EtcdClient } from '../../src/etcd/port.ts';
import { EtcdMonitor } from '../../src/member/etcd-monitor.ts';
import { probe } from '../framework/fake-master.ts';
import { createKillableProcess, pauseFor } from '../sim/killable-process.ts';
import { createVirtualClock } from '../sim/virtual-clock.ts';

const { ageMs: _, ...STATUS } = probe();

/** @param writeMs how long the supervisor's own write after each poll takes */
function monitored(takeMs: number, writeMs = 0) {
  const clock = createVirtualClock();
  const supervisor = createKillableProcess(clock);
  const reads = { takeMs, open: 0 };
  const client: Partial<EtcdClient> = {
    status: async () => STATUS,
    members: async () => [],
    clusterVersion: async () => null,
    confirmQuorum: async (signal) => {
      reads.open += 1;
      await clock.sleep(reads.takeMs, signal);
      reads.open -= 1;
      signal.throwIfAborted();
      return { needsUser: false };
    },
  };
  const ignore = (): void => undefined;
  const monitor = new EtcdMonitor({
    ...{
      clock: supervisor.clock,
      client: supervisor.port(client) as EtcdClient,
      onPoll: () => clock.sleep(writeMs),
    },
    ...{ onRefused: ignore, onChange: ignore, onQuorum: ignore },
  });
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  void monitor.run(stop.signal);
  return { clock, monitor, reads, supervisor };
}

test('a slow read confirms no member list, but shows that etcd serves; a hung one does not', async () => {
  const { clock, monitor, reads } = monitored(3_000);
  await clock.advance(20_000);
  expect(monitor.probe()?.confirmedMembers).toBeNull();
  expect(monitor.probe()?.readAgeMs).toBeLessThan(2_000);
  reads.takeMs = 3_600_000;
  await clock.advance(60_000);
  expect(monitor.probe()?.readAgeMs).toBeGreaterThan(55_000);
  expect(reads.open).toBeLessThanOrEqual(5);
});

test('the supervisor’s own slow writes delay neither its polls nor its reads', async () => {
  const { clock, monitor } = monitored(1, 60_000);
  await clock.advance(20_000);
  expect(monitor.probe()?.ageMs).toBeLessThan(1_000);
  expect(monitor.probe()?.readAgeMs).toBeLessThan(1_000);
});

test('a pause of the supervisor makes its facts old, but fails no read', async () => {
  const { clock, monitor, reads, supervisor } = monitored(400);
  await clock.advance(20_000);
  reads.takeMs = 30_100;
  await clock.runUntil(() => reads.open === 0, 1_000);
  await clock.runUntil(() => reads.open === 1, 1_000);
  await pauseFor(supervisor, clock, 30_000);
  await clock.advance(50);
  expect(monitor.probe()?.confirmedMembers).toEqual([]);
  expect(monitor.probe()?.ageMs).toBeGreaterThan(30_000);
  expect(monitor.probe()?.readAgeMs).toBeGreaterThan(30_000);
  expect(monitor.probe()?.readTriedMs).toBeLessThan(1_000);
});
