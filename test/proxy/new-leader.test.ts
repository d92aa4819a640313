import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { expect, test } from 'vitest';
import { Gateway } from '../../src/proxy/gateway/gateway.ts';
import type { MemberReport } from '../../src/proxy/members/member-report.ts';
import { MemberTable } from '../../src/proxy/members/member-table.ts';
import { writeNow } from '../../src/runtime/proxy/write-now.ts';
import { silentLogger as log } from '../silent-logger.ts';
import { createVirtualClock } from '../sim/virtual-clock.ts';
import { serve } from './fake-member.ts';
import { reportOf, viewMember, viewOf } from './samples.ts';

const TLS = '\x16\x03\x01';
const HTTP = 'POST /v3/kv/put HTTP/1.1\r\n\r\n';

test.for([
  ['lost', 'answers', [2, 2]],
  ['lost', 'has handed over', [0, 0]],
  ['unknown', 'answers', [1, 1]],
  ['unknown', 'is silent', [1, 2]],
  ['planned', 'answers', [0, 0]],
  ['planned', 'follows, but is slow to apply the new term', [0, 0]],
  ['planned', 'is silent', [0, 2]],
] as const)(
  'how many of a plain and a TLS request are ended if the change is %s and the old leader %s',
  async ([change, old, expected], context) => {
    const clock = createVirtualClock();
    const etcd = createServer();
    const table = new MemberTable({
      ...{ clock, log, saved: null, localHosts: [], zone: null, onChange: () => undefined },
      onNewLeader: (kind) => void gateway.followNewLeader(kind),
    });
    const gateway: Gateway = new Gateway({
      clock,
      log,
      routing: () => table.routing(),
      writeNow,
      connectionsMax: 2,
      keeper: null,
    });
    const client = (await serve(context, etcd)).url;
    table.offerView(viewOf([viewMember('a', { draining: true }), viewMember('b', { client })]), 'scheduler');
    const report = (
      name: string,
      term: bigint,
      role: 'leader' | 'follower' | 'leaderless',
      changes: Partial<MemberReport> = {},
    ) => {
      const check = {
        report: reportOf(name, {
          raft: { term, role },
          sequence: change === 'unknown' ? null : 1,
          ...changes,
        }),
      };
      for (const member of table.routing().members)
        if (member.address.slot === name) table.noteCheck(member, check, clock.monotonicMs());
    };
    report('a', 2n, 'leader');
    report('b', 2n, 'follower');
    const { url } = await serve(
      context,
      createServer({ pauseOnConnect: true }, (socket) => gateway.accept(socket)),
    );
    for (const request of [TLS, HTTP]) {
      connect(Number(new URL(url).port), '127.0.0.1')
        .on('error', () => undefined)
        .write(request);
      await once((await once(etcd, 'connection'))[0], 'data');
    }
    if (change === 'planned') report('a', 2n, 'leader', { handover: 1 });
    report('b', 3n, 'leader');
    if (old === 'answers') report('a', 3n, 'follower');
    if (old === 'has handed over') report('a', 2n, 'leaderless', { handedOverTerm: 2n });
    if (old === 'follows, but is slow to apply the new term') report('a', 2n, 'follower');
    await clock.advance(200);
    const early = gateway.counts().requestsEnded;
    await clock.advance(1_000);
    expect([early, gateway.counts().requestsEnded]).toEqual(expected);
  },
);
