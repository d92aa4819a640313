import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { expect, type TestContext, test } from 'vitest';
import type { EndpointView } from '../../src/protocol/api/endpoint-view.ts';
import { Gateway } from '../../src/proxy/gateway/gateway.ts';
import { directReportOf, type Health } from '../../src/proxy/members/member-report.ts';
import { MemberTable, type SavedMembers, savedMembersSchema } from '../../src/proxy/members/member-table.ts';
import {
  accessToOld,
  holdWarningsOf,
  moveReportOf,
  type OldMembers,
} from '../../src/proxy/members/old-members.ts';
import { pickMember } from '../../src/proxy/members/routing.ts';
import { silentLogger as log } from '../silent-logger.ts';
import { createVirtualClock } from '../sim/virtual-clock.ts';
import { until } from '../wait.ts';
import { serve } from './fake-member.ts';
import { STEP_MS_MAX } from './proxy-process.ts';
import { reportOf, viewMember, viewOf } from './samples.ts';

/* The proxy in a move from a running etcd (rules M4 and M5). */

const HOLD = { id: '6d6f760000000001', forMs: 20_000 };
const COMMITTED = { ...HOLD, isCommitted: true } as const;
const unused = (): never => expect.unreachable('no member is asked');

/** Each member answers whatever it gets with its name. */
async function world(context: TestContext, saved: SavedMembers | null = null) {
  const memberOf = async (name: string): Promise<string> => {
    const server = createServer((socket) =>
      socket.on('data', () => socket.write(name)).on('error', () => {}),
    );
    return (await serve(context, server)).url;
  };
  const [oldUrl, newUrl] = [await memberOf('old'), await memberOf('new')];
  const clock = createVirtualClock();
  const ignore = (): void => undefined;
  const place = { saved, localHosts: [], zone: null };
  const table = new MemberTable({ ...place, clock, log, onNewLeader: ignore, onChange: ignore });
  const old: OldMembers = {
    ...{ urls: [oldUrl], user: null, accessTo: () => ({ kind: 'plain' }) },
    ...{ openEtcd: unused, etcdHttp: { request: unused } },
  };
  const limits = { connectionsMax: 100, keeper: null, writeNow: () => 0 };
  const gateway = new Gateway({ clock, log, routing: () => table.routing(), old, ...limits });
  const front = await serve(
    context,
    createServer({ pauseOnConnect: true }, (socket) => gateway.accept(socket, true)),
  );
  let counter = 0;
  const offer = (changes: Partial<EndpointView>): void => {
    counter += 1;
    table.offerView(viewOf([viewMember('a', { client: newUrl })], { counter, ...changes }), 'scheduler');
  };
  return {
    ...{ clock, table, gateway, old, offer },
    offerOld: (hold: typeof HOLD | null) => offer({ epoch: 0, old: { clients: [oldUrl], hold } }),
    hear: (health: Health, hasNewData = false) => {
      for (const member of table.routing().members) {
        const report =
          member.address.seat === null
            ? directReportOf(oldUrl, health, 'c0')
            : reportOf('a', hasNewData ? {} : { epoch: 0, clusterId: null, health: 'down' });
        table.noteCheck(member, { report }, clock.monotonicMs());
      }
      gateway.review();
    },
    /** Resolves with the name of the member that has answered. */
    ask: async (greeting: string | Buffer = 'GET / HTTP/1.1\r\n\r\n'): Promise<string> => {
      const client = connect(Number(new URL(front.url).port), '127.0.0.1');
      context.onTestFinished(() => void client.destroy());
      client.write(greeting);
      return String(await once(client, 'data'));
    },
  };
}

test('a client waits through a hold that is longer than its usual patience, and reaches the new cluster', async (context) => {
  const { clock, table, gateway, offer, offerOld, hear, ask } = await world(context);
  offerOld(HOLD);
  hear('quorum');
  const answer = ask();
  await until('the client to wait', STEP_MS_MAX, () => gateway.counts().waiting === 1);
  expect(moveReportOf(table.routing(), false)).toEqual({ connections: 0, held: HOLD.id, obstacle: null });
  await clock.advance(HOLD.forMs + 10_000);
  hear('fenced');
  offer({});
  hear('fenced', true);
  expect(await answer).toBe('new');
});

test('a proxy that has met the idle supervisors before its first view serves the old cluster', async (context) => {
  const { clock, table, offerOld, hear, ask } = await world(context);
  table.offerAddresses('master', [viewMember('a')]);
  table.noteSourcesTried();
  const report = reportOf('a', { epoch: 1, clusterId: null, health: 'down' });
  for (const member of table.routing().members) table.noteCheck(member, { report }, clock.monotonicMs());
  expect(table.routing().followed).toMatchObject({ epoch: 1, clusterId: null });

  offerOld(null);
  expect(table.routing().followed).toMatchObject({ epoch: 0 });

  hear('quorum');
  expect(await ask()).toBe('old');
});

test('a hold ends without the scheduler, but a fenced cluster gets no client', async (context) => {
  const { clock, table, offerOld, hear, ask } = await world(context);
  offerOld(HOLD);
  hear('quorum');
  expect(pickMember(table.routing(), new Set())).toBeNull();
  await clock.advance(HOLD.forMs);
  offerOld(HOLD);
  hear('fenced');
  expect(pickMember(table.routing(), new Set())).toBeNull();
  hear('quorum');
  expect(await ask()).toBe('old');
});

test('after the commit, no view brings a proxy back to the old cluster', async (context) => {
  const { offer, offerOld, hear, ask } = await world(context);
  offerOld(null);
  hear('quorum');
  offer({});
  offerOld(null);
  hear('quorum', true);
  expect(await ask()).toBe('new');
});

test('a proxy that has heard of the commit stays away from an old cluster whose alarm is disarmed', async (context) => {
  const { clock, table, offer, offerOld, hear, ask } = await world(context);
  offerOld(HOLD);
  hear('fenced');
  offerOld(COMMITTED);
  await clock.advance(10 * HOLD.forMs);
  hear('quorum');
  offerOld(COMMITTED);
  expect(pickMember(table.routing(), new Set())).toBeNull();
  expect(holdWarningsOf(table.routing())).toEqual([expect.stringContaining('committed')]);

  offer({});
  hear('quorum', true);
  expect(holdWarningsOf(table.routing())).toEqual([]);
  expect(await ask()).toBe('new');
});

test('that outlasts a restart without a scheduler, and ends when the move is given up', async (context) => {
  const before = await world(context);
  before.offerOld(COMMITTED);
  const { clock, table, offerOld, hear, ask } = await world(
    context,
    savedMembersSchema.parse(before.table.known),
  );
  table.noteSourcesTried();
  await clock.advance(10 * HOLD.forMs);
  hear('quorum');
  expect(pickMember(table.routing(), new Set())).toBeNull();

  offerOld(HOLD);
  hear('quorum');
  expect(await ask()).toBe('old');
});

test('late news of a commit takes no cluster from the clients that already use it again (rule H1)', async (context) => {
  const { clock, offerOld, hear, ask } = await world(context);
  offerOld(HOLD);
  await clock.advance(HOLD.forMs);
  hear('quorum');
  offerOld(COMMITTED);
  hear('no-leader');
  offerOld(COMMITTED);
  hear('quorum');
  expect(await ask()).toBe('old');
});

test('a client that speaks TLS itself is reported as an obstacle', async (context) => {
  const { table, gateway, offerOld, hear, ask } = await world(context);
  offerOld(null);
  hear('quorum');
  await ask(Buffer.from([0x16, 3, 1, 0, 0]));
  expect(moveReportOf(table.routing(), gateway.hasOpaqueClient())).toMatchObject({ obstacle: 'own-tls' });
});

test('a view cannot send clients to a cluster that the proxy’s options do not name', async (context) => {
  const { old } = await world(context);
  expect(accessToOld(old, 'http://other:2379')).toMatchObject({ kind: 'none' });
  expect(accessToOld(undefined, old.urls[0] ?? '')).toMatchObject({ kind: 'none' });
});
