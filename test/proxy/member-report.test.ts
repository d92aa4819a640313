import { createServer } from 'node:http';
import { expect, test } from 'vitest';
import type { MemberStatus } from '../../src/protocol/member-status.ts';
import { bareAddress } from '../../src/proxy/members/address.ts';
import { askEtcd, askMember, isEtcdHealthy } from '../../src/proxy/members/member-report.ts';
import { createHttpTransport } from '../../src/runtime/http/http-transport.ts';
import { createVirtualClock } from '../sim/virtual-clock.ts';
import { serve, supervisorStatus } from './fake-member.ts';
import { viewMember } from './samples.ts';

const clock = createVirtualClock();
const UNUSED = {
  clock,
  keeper: null,
  members: { status: () => expect.unreachable() },
  openEtcd: () => expect.unreachable(),
};
const HEALTHY = supervisorStatus('a');
const corrupt = (memberId: string) => supervisorStatus('a', 1, { alarms: [{ memberId, alarm: 'CORRUPT' }] });

test.for<readonly [string, MemberStatus, object]>([
  ['a quorum', HEALTHY, { health: 'quorum', epoch: 1, clusterId: 'c1' }],
  ['an unconfirmed leader', supervisorStatus('a', 1, { confirmedMembers: null }), { health: 'leader' }],
  ['a handover', { ...HEALTHY, handedOverTerm: '7' }, { handedOverTerm: 7n }],
  ['a learner', supervisorStatus('a', 1, { isLearner: true }), { health: 'learner' }],
  ['a silent etcd', { ...HEALTHY, probe: null }, { health: 'down' }],
  ['a defragmentation', { ...HEALTHY, busy: 'defragmenting' }, { health: 'defragmenting' }],
  ['its own corruption', corrupt('1'), { health: 'bad-data' }],
  ['another member’s corruption', corrupt('2'), { health: 'quorum' }],
  [
    'authentication',
    { ...HEALTHY, probe: null, needsUser: { quorum: true } },
    { health: 'quorum', clusterId: 'c1' },
  ],
  [
    'authentication without a quorum',
    { ...HEALTHY, probe: null, needsUser: { quorum: false } },
    { health: 'no-leader' },
  ],
  [
    'an order of a later epoch',
    { ...HEALTHY, fence: { epoch: 2, generation: 1 } },
    { epoch: 2, clusterId: null },
  ],
])('a supervisor’s status with %s', async ([, status, expected]) => {
  const ports = { ...UNUSED, members: { status: async () => status } };
  expect(await askMember(ports, viewMember('a'), null, new AbortController().signal)).toMatchObject(expected);
});

test.for([
  ['passes', async () => ({ needsUser: false }), 'quorum', 0],
  ['is refused for lack of a user', async () => ({ needsUser: true }), 'quorum', 0],
  ['hangs', () => new Promise<never>(() => undefined), 'leader', null],
] as const)(
  'an etcd without a known supervisor whose read %s',
  async ([, confirmQuorum, health, passAgeMs]) => {
    const status = async () => ({
      clusterId: '1',
      revision: '1',
      memberId: '1',
      leaderId: '7',
      raftTerm: '2',
      raftIndex: '4',
      isLearner: false,
      errors: [],
    });
    const ports = {
      ...UNUSED,
      openEtcd: async () => ({
        status,
        confirmQuorum,
        rightsOf: async () => [],
        mayRead: async () => true,
        close: () => undefined,
      }),
    };
    const report = await clock.during(
      askMember(ports, bareAddress('http://a:2379', null), null, new AbortController().signal),
    );
    expect(report).toMatchObject({ health, reads: { passAgeMs } });
  },
);

test.for([
  ['was written from the start', 500, 510, false],
  ['was recovered', 500, 10, true],
  ['was recovered with authentication', 500, 2 * 2 ** 40 + 10, true],
] as const)('an etcd whose data %s', async ([, revision, raftIndex, beganWithData]) => {
  const ids = { clusterId: '1', memberId: '1', leaderId: null, raftTerm: '2', isLearner: false, errors: [] };
  const status = async () => ({ ...ids, revision: String(revision), raftIndex: String(raftIndex) });
  const etcd = {
    status,
    confirmQuorum: async () => [],
    rightsOf: async () => [],
    mayRead: async () => true,
    close: () => undefined,
  };

  const report = await askEtcd(etcd, 'http://a:2379', clock, new AbortController().signal);

  expect(report.beganWithData).toBe(beganWithData);
});

test.for([
  ['NOSPACE', true],
  ['CORRUPT', false],
] as const)('an etcd with the alarm %s keeps its clients: %s', async ([alarm, expected], context) => {
  const etcd = createServer((request, response) => {
    const isExcluded = new URL(request.url ?? '', 'http://etcd').searchParams
      .getAll('exclude')
      .includes(alarm);
    response.writeHead(isExcluded ? 200 : 503).end(JSON.stringify({ health: String(isExcluded) }));
  });
  const address = bareAddress((await serve(context, etcd)).url, null);
  const ports = { etcdHttp: createHttpTransport(), keeper: null };
  expect(await isEtcdHealthy(ports, address, context.signal)).toBe(expected);
});
