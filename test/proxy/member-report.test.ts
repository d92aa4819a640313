import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import type { HttpRequest } from '../../src/base/ports.ts';
import type { MemberStatus } from '../../src/protocol/member-status.ts';
import { bareAddress } from '../../src/proxy/members/address.ts';
import { askMember } from '../../src/proxy/members/member-report.ts';
import { createVirtualClock } from '../sim/virtual-clock.ts';
import { supervisorStatus } from './fake-member.ts';
import { viewMember } from './samples.ts';

const clock = createVirtualClock();
const HEALTHY = supervisorStatus('a');
const corrupt = (memberId: string) => supervisorStatus('a', 1, { alarms: [{ memberId, alarm: 'CORRUPT' }] });

test.for<readonly [string, MemberStatus, object]>([
  ['a quorum', HEALTHY, { health: 'quorum', epoch: 1, clusterId: 'c1' }],
  ['an unconfirmed leader', supervisorStatus('a', 1, { confirmedMembers: null }), { health: 'leader' }],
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
  const ports = {
    clock,
    members: { status: async () => status },
    transport: { request: () => expect.unreachable() },
  };
  expect(await askMember(ports, viewMember('a'), new AbortController().signal)).toMatchObject(expected);
});

test.for([
  ['passes', { status: 200, json: { header: {} } }, 'quorum', 0],
  [
    'is refused for lack of a user',
    { status: 400, json: { error: 'etcdserver: user name is empty' } },
    'quorum',
    0,
  ],
  ['hangs', null, 'leader', null],
] as const)('an etcd without a known supervisor whose read %s', async ([, read, health, passAgeMs]) => {
  const request = async ({ url }: HttpRequest) => {
    const status = { status: 200, json: { header: { cluster_id: '1' }, leader: '7' } };
    const response = url.endsWith('/status') ? status : (read ?? (await new Promise<never>(() => undefined)));
    return { ...response, headers: {}, body: Readable.from([Buffer.from(JSON.stringify(response.json))]) };
  };
  const ports = { clock, members: { status: () => expect.unreachable() }, transport: { request } };
  const report = await clock.during(
    askMember(ports, bareAddress('http://a:2379', null), new AbortController().signal),
  );
  expect(report).toMatchObject({ health, reads: { passAgeMs } });
});
