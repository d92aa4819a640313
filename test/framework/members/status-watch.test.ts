import { expect, onTestFinished, test } from 'vitest';
import { createStatusWatch } from '../../../src/framework/members/status-watch.ts';
import type { Members } from '../../../src/protocol/members-port.ts';
import { createKillableProcess, pauseFor } from '../../sim/killable-process.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { probe, status } from '../fake-master.ts';

async function watching() {
  const host = createVirtualClock();
  const scheduler = createKillableProcess(host);
  const member = { leaderId: 'a1' as string | null, isSilent: false };
  const ask: Members['status'] = async (_url, wait, signal) => {
    await host.sleep(member.isSilent ? 3_600_000 : (wait?.waitMs ?? 1), signal);
    signal.throwIfAborted();
    const etcd = { version: '3.6.0', pid: 1, restarts: 0, lastExit: null, servesPeers: true };
    return status({ task: 'task', phase: 'running', etcd, probe: probe({ leaderId: member.leaderId }) });
  };
  const members = scheduler.port({ status: ask }) as Members;
  const watch = createStatusWatch({ clock: scheduler.clock, members, onChange: () => undefined });
  onTestFinished(() => watch.stop());
  watch.follow([{ seat: 'seat', task: 'task', url: 'http://a:2381' }]);
  await host.advance(2_500);
  return { host, scheduler, member, watch, view: () => watch.views().get('seat') ?? expect.unreachable() };
}

test('an answer that has waited through a pause is neither fresh nor a failure', async () => {
  const { host, scheduler, watch, view } = await watching();
  await pauseFor(scheduler, host, 60_000);
  await host.settle();
  expect(view().failingMs).toBe(0);
  expect(view().ageMs).toBeGreaterThan(60_000);
  await host.during(watch.catchUp(new AbortController().signal));
  expect(view().ageMs).toBeLessThan(100);
});

test('a supervisor’s silence counts only while the scheduler runs, and holds up no pass for long', async () => {
  const { host, scheduler, member, watch, view } = await watching();
  member.isSilent = true;
  await host.advance(1_000);
  await pauseFor(scheduler, host, 600_000);
  await host.during(watch.catchUp(new AbortController().signal), 3_100);
  expect(view().failingMs).toBeGreaterThan(0);
  expect(view().failingMs).toBeLessThan(3_100);
});

test.for(['scheduler', 'supervisor'])('a pause of the %s does not lengthen an election', async (who) => {
  const { host, scheduler, member, view } = await watching();
  member.leaderId = null;
  await host.advance(1_000);
  member.isSilent = who === 'supervisor';
  await (member.isSilent ? host.advance(60_000) : pauseFor(scheduler, host, 60_000));
  member.isSilent = false;
  await host.runUntil(() => view().ageMs === 0, 20_000);
  expect(view().notServingMs).toBeLessThan(5_000);
  expect(view().leaderlessMs).toBe(0);
  await host.advance(20_000);
  expect(view().notServingMs).toBeGreaterThan(19_000);
  expect(view().leaderlessMs).toBeGreaterThanOrEqual(19_000);
});
