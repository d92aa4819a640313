import { type AddressInfo, createServer } from 'node:net';
import { expect, test } from 'vitest';
import { runCheck, runHealthCheck } from '../../../src/local/containers/health-check.ts';
import { createTcpProbe } from '../../../src/local/containers/running-task.ts';
import type { CheckStatusInfo, HealthCheck } from '../../../src/mesos/wire.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { clock as realClock } from '../../wait.ts';

/** Runs a check with the given probe results, repeating the last result. Returns the timestamped reports. */
async function reportsOf(check: Partial<HealthCheck>, outcomes: readonly boolean[], durationMs: number) {
  const clock = createVirtualClock();
  const reports: string[] = [];
  let probes = 0;
  const stop = new AbortController();
  const seconds = () => clock.monotonicMs() / 1000;
  void runHealthCheck({
    check: { type: 'TCP', tcp: { port: 1 }, ...check },
    clock,
    signal: stop.signal,
    onHealth: (healthy) => reports.push(`${seconds()} ${healthy ? 'healthy' : 'unhealthy'}`),
    onTooManyFailures: () => reports.push(`${seconds()} too many`),
    probe: async () => outcomes[Math.min(probes++, outcomes.length - 1)] ?? false,
  });
  await clock.advance(durationMs);
  stop.abort();
  await clock.settle();
  return reports;
}

const quick = { delay_seconds: 1, interval_seconds: 2, grace_period_seconds: 0 };

test('the first success, every failure and every recovery are reported', async () => {
  const outcomes = [true, true, false, false, true, true];
  expect(await reportsOf({ ...quick, consecutive_failures: 9 }, outcomes, 30_000)).toEqual([
    '1 healthy',
    '5 unhealthy',
    '7 unhealthy',
    '9 healthy',
  ]);
});

test('consecutive failures stop the checks, and a success resets the failure count', async () => {
  const outcomes = [false, false, true, false, false, false];
  expect(await reportsOf({ ...quick, consecutive_failures: 3 }, outcomes, 60_000)).toEqual([
    '1 unhealthy',
    '3 unhealthy',
    '5 healthy',
    '7 unhealthy',
    '9 unhealthy',
    '11 unhealthy',
    '11 too many',
  ]);
});

test('checks never stop if consecutive_failures is set to its maximum', async () => {
  const reports = await reportsOf({ ...quick, consecutive_failures: 4_294_967_295 }, [false], 200_000);
  expect(reports).toHaveLength(100);
  expect(reports).not.toContain('too many');
});

test('failures within the grace period are ignored until the first success', async () => {
  const check = { ...quick, grace_period_seconds: 6, consecutive_failures: 2 };
  expect(await reportsOf(check, [false], 60_000)).toEqual(['7 unhealthy', '9 unhealthy', '9 too many']);
  expect(await reportsOf(check, [true, false], 60_000)).toEqual([
    '1 healthy',
    '3 unhealthy',
    '5 unhealthy',
    '5 too many',
  ]);
});

test("unset fields use Mesos's defaults", async () => {
  expect(await reportsOf({}, [false], 60_000)).toEqual([
    '15 unhealthy',
    '25 unhealthy',
    '35 unhealthy',
    '35 too many',
  ]);
});

test('a check reports each change of its outcome', async () => {
  const clock = createVirtualClock();
  const statuses: CheckStatusInfo[] = [];
  const stop = new AbortController();
  const outcomes = [false, false, true, true, false];
  void runCheck({
    check: { type: 'TCP', tcp: { port: 1 }, delay_seconds: 1, interval_seconds: 1 },
    clock,
    signal: stop.signal,
    probe: async () => outcomes.shift() ?? false,
    onStatus: (status) => statuses.push(status),
  });
  await clock.advance(6000);
  stop.abort();
  await clock.settle();
  expect(statuses.map(({ tcp }) => tcp?.succeeded)).toEqual([false, true, false]);
});

test('a probe succeeds while the port accepts connections', async () => {
  const server = createServer((socket) => socket.destroy());
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const probe = createTcpProbe((server.address() as AddressInfo).port, realClock);
  const { signal } = new AbortController();
  expect(await probe(5000, signal)).toBe(true);
  await new Promise((resolve) => server.close(resolve));
  expect(await probe(5000, signal)).toBe(false);
});
