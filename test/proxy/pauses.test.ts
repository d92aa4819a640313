import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { runningClock } from '../../src/base/running-clock.ts';
import { Gateway } from '../../src/proxy/gateway/gateway.ts';
import { createMemberChecks } from '../../src/proxy/members/member-checks.ts';
import type { MemberReport } from '../../src/proxy/members/member-report.ts';
import { MemberTable } from '../../src/proxy/members/member-table.ts';
import { evictionOf, LEADERLESS_MS_MAX, pickMember } from '../../src/proxy/members/routing.ts';
import { silentLogger as log } from '../silent-logger.ts';
import { createKillableProcess, pauseFor } from '../sim/killable-process.ts';
import { createVirtualClock } from '../sim/virtual-clock.ts';
import { until } from '../wait.ts';
import { serve } from './fake-member.ts';
import { STEP_MS_MAX } from './proxy-process.ts';
import { reportOf, viewMember, viewOf } from './samples.ts';

/* The proxy blames no member for time in which it, or the member's supervisor, did not run (rule E8). */

const TABLE = { log, saved: null, localHosts: [], zone: null, onNewLeader: () => undefined };

/** Three members with a client each. An answer needs the proxy to wake up several times, as a handshake does. */
async function world() {
  const host = createVirtualClock();
  const proxy = createKillableProcess(host);
  const clock = runningClock(proxy.clock);
  const a = { isSilent: false, isEtcdHealthy: true, report: {} as Partial<MemberReport> };
  const seen = { evicted: new Set<string | null>(), timeouts: 0 };
  const review = (): void => {
    const routing = table.routing();
    for (const member of routing.members) {
      if (member.connections > 0 && evictionOf(member, 'c1', routing) !== null)
        seen.evicted.add(member.address.slot);
      if (member.check !== null && 'problem' in member.check) seen.timeouts += 1;
    }
  };
  const table: MemberTable = new MemberTable({ ...TABLE, clock: proxy.clock, onChange: review });
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  table.offerView(viewOf(['a', 'b', 'c']), 'scheduler');
  createMemberChecks(
    {
      ...{ clock, log, table, id: 'proxy', isMovingFrom: () => false, awaitAnswers: () => Promise.resolve() },
      ask: async ({ slot }, wait, signal) => {
        await proxy.clock.sleep(wait?.waitMs ?? 0);
        for (let turn = 0; turn < (slot === 'c' ? 1 : 4); turn += 1) await proxy.clock.sleep(10);
        while (slot === 'a' && a.isSilent && !signal.aborted) await proxy.clock.sleep(10);
        return reportOf(slot ?? '', { sequence: 1, ...(slot === 'a' && a.report) });
      },
      isHealthy: ({ slot }) => Promise.resolve(slot === 'a' && a.isEtcdHealthy),
    },
    stop.signal,
  )();
  await host.advance(1_000);
  for (const member of table.routing().members) member.connections = 1;
  await host.advance(5_000);
  return { host, proxy, table, a, seen, review };
}

test.for([
  { pauseMs: 4_000, times: 5 },
  { pauseMs: 600_000, times: 1 },
  { pauseMs: 900, times: 300 },
])('$times pauses of $pauseMs ms fail no check, and evict nobody', async ({ pauseMs, times }) => {
  const { host, proxy, seen } = await world();
  for (let count = 0; count < times; count += 1) {
    await pauseFor(proxy, host, pauseMs);
    await host.advance(pauseMs < 1_000 ? 5 : 1_130);
  }
  await host.advance(5_000);
  expect(seen).toEqual({ evicted: new Set(), timeouts: 0 });
});

test('after a pause, new clients wait for a new answer, because the epoch may have ended', async () => {
  const { host, proxy, table } = await world();
  const picked = () => pickMember(table.routing(), new Set());
  await pauseFor(proxy, host, 60_000);
  await host.settle();
  expect(picked()).toBeNull();
  await host.advance(1_000);
  expect(picked()).not.toBeNull();
});

test.for([0, 60_000])('a frozen member is left after 3 s, not counting a pause of %d ms', async (pauseMs) => {
  const { host, proxy, a, seen, review } = await world();
  Object.assign(a, { isSilent: true, isEtcdHealthy: false });
  await host.advance(1_000);
  await pauseFor(proxy, host, pauseMs);
  await host.advance(LEADERLESS_MS_MAX - 1_000);
  review();
  expect([...seen.evicted]).toEqual(['a']);
});

test('clients stay while only the supervisor is stopped, and when it resumes with old facts', async () => {
  const { host, a, seen } = await world();
  a.isSilent = true;
  await host.advance(30_000);
  Object.assign(a, { isSilent: false, report: { ageMs: 30_000 } });
  await host.advance(600);
  a.report = {};
  await host.advance(5_000);
  expect([...seen.evicted]).toEqual([]);
});

test('etcd’s own health does not overrule a supervisor that reports a problem', async () => {
  const { host, a, seen } = await world();
  a.report = { health: 'bad-data' };
  await host.advance(5_000);
  expect([...seen.evicted]).toEqual(['a']);
});

test('a burst of clients is connected a few at a time, and all of them get through', async (context) => {
  const { url } = await serve(
    context,
    createServer((socket) => socket.pipe(socket)),
  );
  const clock = createVirtualClock();
  const table = new MemberTable({ ...TABLE, clock, onChange: () => undefined });
  table.offerView(viewOf([viewMember('a', { client: url })]), 'scheduler');
  for (const member of table.routing().members) table.noteCheck(member, { report: reportOf('a') }, 0);
  const limits = { connectionsMax: 100, keeper: null, writeNow: () => 0 };
  const gateway = new Gateway({ clock, log, routing: () => table.routing(), ...limits });
  const accepted: Socket[] = [];
  const front = await serve(
    context,
    createServer({ pauseOnConnect: true }, (socket) => accepted.push(socket)),
  );
  const clients = Array.from({ length: 50 }, () => connect(Number(new URL(front.url).port), '127.0.0.1'));
  context.onTestFinished(() => clients.forEach((client) => void client.destroy()));
  await until('the clients to connect', STEP_MS_MAX, () => accepted.length === clients.length);

  for (const socket of accepted) gateway.accept(socket);
  expect(gateway.counts()).toMatchObject({ open: 16, waiting: 34 });
  for (const client of clients) client.write('hello');
  await Promise.all(clients.map((client) => once(client, 'data')));
  expect(gateway.counts()).toMatchObject({ open: 50, waiting: 0, failed: 0 });
});
