import { expect, test } from 'vitest';
import { createProxyReports } from '../../../src/framework/view/proxy-reports.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { apiOf, FAR } from '../api/api-fixture.ts';
import { sampleView } from '../sample-view.ts';

const OUTAGE = sampleView({ health: { state: 'quorum-lost', voters: 3, healthyVoters: 0, leader: null } });

/** Proxies that ask for the endpoints every 10 seconds, as those do that watch ZooKeeper. */
function startWorld() {
  const clock = createVirtualClock();
  const { note, warnings } = createProxyReports(clock);
  const reportFor = async (ms: number, reports: readonly string[], view = sampleView(), headers = {}) => {
    const api = apiOf(view, { noteProxy: note });
    for (let passedMs = 0; passedMs < ms; passedMs += 10_000) {
      await clock.advance(10_000);
      for (const report of reports) {
        const request = { headers: { 'x-etcd-mesos-proxy': report, ...headers } };
        expect((await api.request('/v1/endpoints/client', request, FAR)).status).toBe(200);
      }
    }
    return warnings().map(({ message }) => message);
  };
  return reportFor;
}

test('a proxy is named once it has been cut off for a while, and until it says otherwise', async () => {
  const reportFor = startWorld();
  expect(await reportFor(20_000, ['a no-member', 'b'])).toEqual([]);
  expect(await reportFor(10_000, ['a no-certificate', 'b'])).toEqual([
    `1 proxy cannot serve, although the members do: ${FAR.remoteAddress} has no valid certificate`,
  ]);
  expect(await reportFor(10_000, ['a', 'b'])).toEqual([]);
});

test.for([
  ['kubernetes', 'kubernetes'],
  ['<b>some text</b>', 'such a user'],
])('a proxy that is locked out as %s is named at once, and until it says otherwise', async ([user, name]) => {
  const reportFor = startWorld();
  expect(
    await reportFor(10_000, ['a locked-out'], sampleView(), { 'x-etcd-mesos-proxy-user': user }),
  ).toEqual([
    `1 proxy cannot serve, for lack of an etcd user with a role: ${FAR.remoteAddress} acts as ${name}`,
  ]);
  expect(await reportFor(10_000, ['a'])).toEqual([]);
});

test('the report of a proxy that has ended expires', async () => {
  const reportFor = startWorld();
  await reportFor(30_000, ['a no-member']);
  expect(await reportFor(30_000, [])).toHaveLength(1);
  expect(await reportFor(10_000, [])).toEqual([]);
});

test('an outage of the cluster is not blamed on a proxy, nor is the moment after it', async () => {
  const reportFor = startWorld();
  expect(await reportFor(60_000, ['a no-member'], OUTAGE)).toEqual([]);
  expect(await reportFor(10_000, ['a no-member'])).toEqual([]);
});

test.for([
  ['10.0.0.7, 10.0.0.1', '10.0.0.7'],
  ['::ffff:10.0.0.7', '10.0.0.7'],
  ['fd00::7', 'fd00::7'],
  ['<b>some text</b>', 'one'],
])('a report that was forwarded for %s names %s, and never has the caller’s words', async ([from, name]) => {
  const reports = ['a a-later-cause', 'b <b>text</b>', `${'c'.repeat(65)} no-member`, ''];
  expect(await startWorld()(30_000, reports, sampleView(), { 'x-forwarded-for': from })).toEqual([
    `1 proxy cannot serve, although the members do: ${name} cannot serve`,
  ]);
});

test('the number of remembered proxies, and the warning’s length, are bounded', async () => {
  const clock = createVirtualClock();
  const { note, warnings } = createProxyReports(clock);
  for (const _round of [1, 2]) {
    await clock.advance(20_000);
    for (let at = 0; at < 1_000; at += 1)
      note({ id: `p${at}`, cause: 'no-member', address: `fd00::${at}`, isServing: true });
  }
  expect(warnings().map(({ message }) => message)).toEqual([
    expect.stringMatching(/^256 proxies .{1,200}…$/),
  ]);
});
