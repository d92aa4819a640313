import { expect, test } from 'vitest';
import { LEAVING_MS_MAX, NOTICE_MS_MAX, ProxyNotice } from '../../src/member/proxy-notice.ts';
import { createVirtualClock } from '../sim/virtual-clock.ts';

/** The notice is published with the sequence number 8. */
function world(...proxies: readonly string[]) {
  const clock = createVirtualClock();
  const notice = new ProxyNotice(clock, () => 8);
  for (const proxy of proxies) notice.noteRequest(proxy, 7);
  const transfer = { hasBegun: false, ...Promise.withResolvers<void>() };
  const start = () =>
    notice.during({ clusterId: 'c1', raftTerm: '2' }, async () => {
      transfer.hasBegun = true;
      await transfer.promise;
    });
  return { clock, notice, transfer, start };
}

test('the transfer begins when every proxy has acted on the notice, and its failure withdraws the notice', async () => {
  const { clock, notice, transfer, start } = world('a', 'b');
  const done = start();
  notice.noteRequest('a', 8);
  notice.noteRequest('b', 7);
  await clock.advance(100);
  expect([notice.current, transfer.hasBegun]).toEqual([1, false]);
  notice.noteRequest('b', 9);
  await clock.settle();
  expect([notice.current, transfer.hasBegun]).toEqual([1, true]);
  transfer.reject(new Error('timed out'));
  await expect(done).rejects.toThrow('timed out');
  expect(notice.current).toBeNull();
});

test('a proxy that has just died delays the transfer for a bounded time, however often others ask', async () => {
  const { clock, notice, transfer, start } = world('dead');
  void start();
  for (let waitedMs = 0; waitedMs < NOTICE_MS_MAX; waitedMs += 100) {
    expect(transfer.hasBegun).toBe(false);
    notice.noteRequest(`new at ${waitedMs}`, 0);
    await clock.advance(100);
  }
  expect(transfer.hasBegun).toBe(true);
});

test('a proxy that has been dead for a while delays nothing', async () => {
  const { clock, notice, transfer, start } = world('dead');
  await clock.advance(4_000);
  void start();
  expect([notice.current, transfer.hasBegun]).toEqual([null, true]);
});

test.for([
  { until: 'every proxy has left', leaves: true, tookMs: 1_000 },
  { until: 'a proxy that stays has had its time', leaves: false, tookMs: LEAVING_MS_MAX },
])('work that stops etcd waits until $until', async ({ leaves, tookMs }) => {
  const { clock, notice } = world('a', 'b');
  const sinceMs = clock.monotonicMs();
  const done = notice.withoutClients(() =>
    Promise.resolve([clock.monotonicMs() - sinceMs, notice.isPausing]),
  );
  notice.noteRequest('a', 8);
  notice.noteRequest('b', 8, true);
  await clock.advance(1_000);
  notice.noteRequest('b', 8, !leaves);
  await clock.settle();
  await clock.advance(LEAVING_MS_MAX);
  expect([await done, notice.isPausing]).toEqual([[tookMs, true], false]);
});

test.for([
  { proxy: 'has no client here', isMoving: false, tookMs: 100 },
  { proxy: 'still waits for answers', isMoving: true, tookMs: 3_100 },
])('etcd is stopped after $tookMs ms if the proxy $proxy', async ({ isMoving, tookMs }) => {
  const { clock, notice } = world('a');
  const sinceMs = clock.monotonicMs();
  const done = notice.awaitLeaving().then(() => clock.monotonicMs() - sinceMs);
  await clock.advance(100);
  notice.noteRequest('a', 9, isMoving);
  await clock.settle();
  await clock.advance(3_000);
  notice.noteRequest('a', 9);
  expect(await done).toBe(tookMs);
});
