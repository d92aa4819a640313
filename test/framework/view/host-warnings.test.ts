import { expect, test } from 'vitest';
import { assess } from '../../../src/assessment/assess.ts';
import { diskSpaceWarningsOf, loopbackWarningsOf } from '../../../src/framework/view/host-warnings.ts';
import { apiOf, NEAR } from '../api/api-fixture.ts';
import { seat } from '../fixtures.ts';
import { sampleMember, sampleView } from '../sample-view.ts';

const REMOTE = { scheduler: 'http://10.0.0.8:23400', master: 'http://10.0.0.9:5050' };
const LOCAL_MASTER = { ...REMOTE, master: 'http://127.0.0.1:5050' };

function messagesFor(hosts: readonly string[], urls: typeof REMOTE, healthy = false): readonly string[] {
  const members = hosts.map((host, index) => sampleMember(index, { host, healthy }));
  return loopbackWarningsOf(members, urls).map(({ message }) => String(message));
}

test('an agent with a loopback address is named if another member or the master is elsewhere', () => {
  const named = (host: string) => [
    expect.stringContaining(`node-0.example has the loopback address ${host}`),
  ];
  expect(messagesFor(['127.0.1.1', '10.0.0.2'], LOCAL_MASTER)).toEqual(named('127.0.1.1'));
  expect(messagesFor(['::1'], REMOTE)).toEqual(named('::1'));
});

test('a scheduler with a loopback address is named if a member is elsewhere', () => {
  const urls = { ...REMOTE, scheduler: 'http://127.0.1.1:23400' };
  expect(messagesFor(['10.0.0.1'], urls)).toEqual([expect.stringContaining('Set --hostname')]);
});

test('loopback addresses are fine on one machine, or if all members are healthy', () => {
  expect(messagesFor(['127.0.1.1', '127.0.0.1'], LOCAL_MASTER)).toEqual([]);
  expect(messagesFor(['127.0.1.1', '10.0.0.2'], REMOTE, true)).toEqual([]);
  expect(messagesFor(['10.0.0.1', 'fd00::2'], REMOTE)).toEqual([]);
});

const MIB = 1024 ** 2;

test.for([
  [{ diskFreeBytes: 1152 * MIB }, false, []],
  [{ diskFreeBytes: 1151 * MIB }, false, ['disk-nearly-full']],
  [{ diskFreeBytes: 700 * MIB, busy: 'defragmenting', dbSizeBytes: 500 * MIB }, false, []],
  [{ diskFreeBytes: 0, healthy: false }, false, ['disk-nearly-full']],
  [{ diskFreeBytes: 1024 * MIB, walFreeBytes: 64 * MIB }, true, []],
  [{ diskFreeBytes: 1024 * MIB, walFreeBytes: 63 * MIB }, true, ['disk-nearly-full']],
] as const)(
  'a member with a quota of 1 GiB and %j, with a WAL disk: %s, gets %j',
  ([facts, hasWal, codes]) => {
    const member = sampleMember(0, { seat: 'a', quotaBytes: 1024 * MIB, ...facts });
    const wal = hasWal ? { volumeId: 'wal', diskMb: 512 } : null;
    expect(diskSpaceWarningsOf([member], [seat({ id: 'a', wal })]).map(({ code }) => code)).toEqual(codes);
  },
);

test('a supervisor that reports no free space makes it unknown, and changes no released warning', () => {
  const members = [0, 1, 2].map((index) =>
    sampleMember(index, index === 1 ? { diskFreeBytes: undefined } : {}),
  );
  expect(diskSpaceWarningsOf(members, [])).toEqual([]);
  expect(assess(sampleView({ members })).problems).toContainEqual(
    expect.objectContaining({ list: 'conditions', message: 'the free disk space of etcd-1 is unknown' }),
  );
});

test('the metric of the free space leaves out a member whose space is unknown', async () => {
  const members = [sampleMember(0, { diskFreeBytes: 5 }), sampleMember(1, { diskFreeBytes: undefined })];
  const response = await apiOf(sampleView({ members })).request('/v1/metrics/prometheus', {}, NEAR);
  expect((await response.text()).match(/^etcd_mesos_member_disk_free_bytes.*/gm)).toEqual([
    expect.stringMatching(/slot="etcd-0".* 5$/),
  ]);
});
