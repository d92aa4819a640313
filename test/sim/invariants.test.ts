import { beforeEach, describe, expect, test } from 'vitest';
import type { RunningProcess } from '../../src/base/ports.ts';
import type { MemberStatus } from '../../src/protocol/member-status.ts';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import { createInvariants, type Invariants } from './invariants.ts';
import type { Acknowledgement } from './ledger.ts';
import { createModelEtcd, type EtcdProcess, type ModelEtcd } from './model-etcd.ts';
import { createChance } from './prng.ts';
import { createVirtualClock, type VirtualClock } from './virtual-clock.ts';

/** Each test deliberately breaks one invariant in the etcd model and expects the checker to report it. */

const never = new AbortController().signal;
let clock: VirtualClock;
let etcd: ModelEtcd;
let invariants: Invariants;
let record: ClusterRecord;
let acknowledged: Map<string, Acknowledgement>;
let reachableSeats: readonly string[];

beforeEach(() => {
  clock = createVirtualClock();
  acknowledged = new Map();
  reachableSeats = [];
  record = recordOf({ phase: 'go' });
  invariants = createInvariants({
    clock,
    etcd: () => etcd,
    size: () => 3,
    record: () => record,
    acknowledged: () => acknowledged,
    names: () => [],
    supervised: () => false,
    wasEndReported: (task) => task === 'ended',
    wasDiscarded: () => false,
    watched: () => true,
    reachableSeats: () => reachableSeats,
    isVouchedFor: (host) => host === 'off',
    unreachableTimeoutMs: 20_000,
  });
  etcd = createModelEtcd({
    clock,
    random: createChance(3).stream('etcd'),
    reachable: () => true,
    latencyMs: () => 1,
    observer: invariants.observer,
  });
});

const hostOf = (position: number) => `10.0.0.${position}`;
const peerOf = (position: number) => `http://${hostOf(position)}:2380`;
const violated = () => invariants.violations.map((violation) => violation.invariant);

function recordOf(epoch: Partial<ClusterRecord['epoch']>, intent: unknown = null): ClusterRecord {
  const partial = {
    epoch: { token: 'one', phase: 'formed', clusterId: null, ...epoch },
    size: 3,
    scaling: null,
    seats: [],
    leaving: [],
    disruption: null,
    space: null,
    recovery: null,
    intent,
  };
  return partial as unknown as ClusterRecord;
}

async function start(position: number, members: readonly number[], state: string, token = 'one') {
  const processes = etcd.processes(hostOf(position));
  const args = [
    `--name=etcd-${position - 1}`,
    '--data-dir=/volume/data',
    `--initial-advertise-peer-urls=${peerOf(position)}`,
    `--listen-peer-urls=${peerOf(position)}`,
    '--listen-client-urls=http://127.0.0.1:2379',
    `--advertise-client-urls=http://${hostOf(position)}:2379`,
    `--initial-cluster=${members.map((other) => `etcd-${other - 1}=${peerOf(other)}`).join(',')}`,
    `--initial-cluster-state=${state}`,
    `--initial-cluster-token=${token}`,
  ];
  return await clock.during(processes.start({ command: 'etcd', args, cwd: '/', env: {} }));
}

async function advance(durationMs: number): Promise<void> {
  const untilMs = clock.monotonicMs() + durationMs;
  while (clock.monotonicMs() < untilMs) {
    await clock.advance(50);
    invariants.step();
  }
}

async function formed(members: readonly number[]): Promise<RunningProcess[]> {
  const processes = [];
  for (const member of members) processes.push(await start(member, members, 'new'));
  await advance(10_000);
  record = recordOf({ clusterId: processAt(members[0] ?? 1).data.clusterId });
  return processes;
}

/** Bootstraps a second cluster alongside a cluster that has acknowledged a write. */
async function bootstrapSecondCluster(): Promise<void> {
  await formed([1, 2, 3]);
  acknowledged.set('key-1', { clusterId: processAt(1).data.clusterId, atMs: 0 });
  record = recordOf({ token: 'two', phase: 'go' });
  await start(4, [4], 'new', 'two');
  await advance(200);
}

function processAt(position: number): EtcdProcess {
  const found = [...etcd.running].find((process) => process.host === hostOf(position));
  if (found === undefined) throw new Error(`nothing runs on ${hostOf(position)}`);
  return found;
}
const clientAt = (position: number) => etcd.connect(hostOf(position), 'http://127.0.0.1:2379');

describe('the invariant checkers', () => {
  test('accept a correct replacement', async () => {
    const processes = await formed([1, 2, 3]);
    const dead = processAt(3).data.memberId;
    processes[2]?.signal('SIGKILL');
    await advance(10_000);
    record = recordOf(record.epoch, { remove: { memberId: dead }, add: { seat: 's', peerUrl: peerOf(4) } });
    await clock.during(clientAt(1).memberRemove(dead, never));
    const { memberId } = await clock.during(clientAt(1).memberAddLearner(peerOf(4), never));
    await start(4, [1, 2, 4], 'existing');
    await advance(15_000);
    record = recordOf(record.epoch, { remove: null, add: { seat: 's', peerUrl: peerOf(4), memberId } });
    await clock.during(clientAt(1).memberPromote(memberId, never));
    await advance(1_000);
    // S1 is reported only because this test runs no supervisor for the successor.
    expect(violated()).toEqual(['S1']);
    expect(invariants.violations[0]?.text).toContain('before its successor');
    record = recordOf(record.epoch);
    expect(invariants.atRest()).toEqual(['0 of 3 seats']);
  });

  test('S1: detects the removal of a voter while another is dead', async () => {
    const processes = await formed([1, 2, 3]);
    processes[2]?.signal('SIGKILL');
    await advance(10_000);
    const alive = processAt(2);
    record = recordOf(record.epoch, { remove: { memberId: alive.data.memberId }, add: null });
    // etcd would reject this removal, so the test bypasses etcd and notifies the checker directly.
    const { node } = processAt(1);
    if (node === null || alive.node === null) throw new Error('no raft');
    invariants.observer.committed(node, {
      index: node.data.log.length + 1,
      term: node.data.term,
      payload: { kind: 'remove', memberId: alive.data.memberId },
      committedAtMs: clock.monotonicMs(),
    });
    expect(violated()).toEqual(['S1']);
  });

  test('S2: detects a membership change without an intent', async () => {
    await formed([1, 2, 3]);
    await clock.during(clientAt(1).memberAddLearner(peerOf(4), never));
    expect(violated()).toEqual(['S2']);
  });

  test('S2: a change that was ordered before the record was lost is accepted', async () => {
    await formed([1, 2, 3]);
    record = recordOf(record.epoch, { remove: null, add: { seat: 's', peerUrl: peerOf(4) } });
    invariants.recordGone();
    record = recordOf(record.epoch);
    await clock.during(clientAt(1).memberAddLearner(peerOf(4), never));
    expect(violated()).toEqual([]);
  });

  test('S3: detects the promotion of a lagging learner to a fourth voter', async () => {
    await formed([1, 2, 3]);
    for (let write = 0; write < 50; write += 1) await clock.during(clientAt(1).put(`k${write}`, 'v', never));
    await advance(10_000);
    record = recordOf(record.epoch, { remove: null, add: { seat: 's', peerUrl: peerOf(4) } });
    const { memberId } = await clock.during(clientAt(1).memberAddLearner(peerOf(4), never));
    await start(4, [1, 2, 3, 4], 'existing');
    record = recordOf(record.epoch, { remove: null, add: { seat: 's', peerUrl: peerOf(4), memberId } });
    for (let promoted = false; !promoted; ) {
      await advance(10);
      promoted = await clock.during(
        clientAt(1)
          .memberPromote(memberId, never)
          .then(
            () => true,
            () => false,
          ),
      );
    }
    expect(violated()).toEqual(['target', 'S3']);
  });

  test('S4: detects the restart of a removed member', async () => {
    const processes = await formed([1, 2, 3]);
    const third = processAt(3).data.memberId;
    record = recordOf(record.epoch, { remove: { memberId: third }, add: null });
    await clock.during(clientAt(1).memberRemove(third, never));
    await clock.during(processes[2]?.exit ?? Promise.reject(new Error('no process')));
    expect(violated()).toEqual([]);
    await start(3, [1, 2, 3], 'existing');
    await advance(200);
    expect(violated()).toContain('S4');
  });

  test('S4: a member that was removed while it was down is started', async () => {
    const processes = await formed([1, 2, 3]);
    const third = processAt(3).data.memberId;
    processes[2]?.signal('SIGKILL');
    await advance(10_000);
    record = recordOf(record.epoch, { remove: { memberId: third }, add: null });
    await clock.during(clientAt(1).memberRemove(third, never));
    await advance(11_000);
    await start(3, [3], 'existing');
    await advance(200);
    expect(violated()).toEqual(['S4']);
  });

  test('S5: a founding member is prepared and started a second time', async () => {
    const processes = await formed([1, 2, 3]);
    record = recordOf({ phase: 'go' });
    // Kill all members first, because etcd rejects a second bootstrap if it can reach its peers.
    for (const process of processes) process.signal('SIGKILL');
    await advance(1_000);
    etcd.erase(hostOf(3), '/volume');
    await start(3, [1, 2, 3], 'new');
    await advance(200);
    expect(violated()).toEqual(['S5']);
  });

  test('S4: a member starts with a log that ends before the position that it has reported', async () => {
    const processes = await formed([1, 2, 3]);
    const oldCopy = etcd.copyOf(hostOf(3), '/volume');
    for (let write = 0; write < 20; write += 1) await clock.during(clientAt(1).put(`k${write}`, 'v', never));
    await advance(1_000);
    const { clusterId, memberId, log } = processAt(3).data;
    const floor = { term: '2', index: String(log.length) };
    invariants.reported({ identity: { clusterId, memberId }, floor } as unknown as MemberStatus);
    processes[2]?.signal('SIGKILL');
    await advance(1_000);
    etcd.restore(oldCopy);
    await start(3, [1, 2, 3], 'existing');
    await advance(200);
    expect(violated()).toEqual(['S4']);
  });

  test('one cluster: a second cluster serves beside the recorded one', async () => {
    await bootstrapSecondCluster();
    record = recordOf({ token: 'two', phase: 'formed', clusterId: processAt(4).data.clusterId });
    await advance(5_000);
    expect(violated()).toContain('one cluster');
  });

  test('S5: detects founders that start before the `go` phase is stored', async () => {
    record = recordOf({ phase: 'preparing' });
    await start(1, [1], 'new');
    await advance(200);
    expect(violated()).toEqual(['S5']);
  });

  test('S5: detects a second cluster after the first has acknowledged writes', async () => {
    await bootstrapSecondCluster();
    expect(violated()).toEqual(['S5']);
  });

  test('S8: detects that a current member’s volume is destroyed', async () => {
    const processes = await formed([1, 2, 3]);
    processes[2]?.signal('SIGKILL');
    await advance(1_000);
    invariants.removingVolume(hostOf(3), '/volume');
    expect(violated()).toEqual(['S8']);
  });

  test('S8: detects that a lost member’s volume is destroyed before its successor votes', async () => {
    const processes = await formed([1, 2, 3]);
    const third = processAt(3).data.memberId;
    processes[2]?.signal('SIGKILL');
    await advance(10_000);
    record = recordOf(record.epoch, { remove: { memberId: third }, add: null });
    await clock.during(clientAt(1).memberRemove(third, never));
    invariants.removingVolume(hostOf(3), '/volume');
    expect(violated()).toEqual(['S8']);
  });

  test('S8: the volume of a surplus member is destroyed while another member does not serve', async () => {
    const processes = await formed([1, 2, 3]);
    const third = processAt(3).data.memberId;
    record = recordOf(record.epoch, { remove: { memberId: third }, add: null });
    await clock.during(clientAt(1).memberRemove(third, never));
    await clock.during(processes[2]?.exit ?? Promise.reject(new Error('no process')));
    const lost = { cause: 'surplus', message: 'etcd-3 is not needed at size 3' };
    const seat = { host: hostOf(3), volumeId: 'volume', data: { started: true }, lost };
    record = { ...record, leaving: [{ seat }] } as unknown as ClusterRecord;
    invariants.removingVolume(hostOf(3), '/volume');
    expect(violated()).toEqual([]);
    processes[1]?.signal('SIGKILL');
    await advance(10_000);
    invariants.removingVolume(hostOf(3), '/volume');
    expect(violated()).toEqual(['S8']);
  });

  test('S9: detects that a healthy voter is stopped while another is down', async () => {
    const processes = await formed([1, 2, 3]);
    invariants.stopping(processAt(2), 'all are healthy');
    expect(violated()).toEqual([]);
    processes[2]?.signal('SIGKILL');
    await advance(10_000);
    invariants.stopping(processAt(2), 'a test');
    expect(violated()).toEqual(['S9']);
  });

  test('timeout: a seat is abandoned too soon after it was last reachable', async () => {
    const lost = { id: 'seat-1', lost: { cause: 'unreachable' } };
    const withAbandonedSeat = { ...record, seats: [lost] } as unknown as ClusterRecord;
    const withActiveSeat = { ...record, seats: [{ ...lost, lost: null }] } as unknown as ClusterRecord;
    invariants.recordStored(withActiveSeat);
    reachableSeats = ['seat-1'];
    await advance(10_000);
    reachableSeats = [];
    await advance(20_000);
    invariants.recordStored(withAbandonedSeat);
    expect(violated()).toEqual([]);
    invariants.recordStored(withActiveSeat);
    reachableSeats = ['seat-1'];
    await advance(10_000);
    reachableSeats = [];
    await advance(19_000);
    invariants.recordStored(withAbandonedSeat);
    expect(violated()).toEqual(['timeout']);
  });

  test.for([
    { host: 'off', recovery: {}, expected: [] },
    { host: 'off', recovery: null, expected: ['timeout'] },
    { host: 'on', recovery: {}, expected: ['timeout'] },
  ])('timeout: only a recovery may skip it, and only for a host that is off (%#)', (given) => {
    const seats = [{ id: 'seat-1', host: given.host, lost: { cause: 'unreachable' } }];
    invariants.recordStored({ ...record, seats, recovery: given.recovery } as unknown as ClusterRecord);
    expect(violated()).toEqual(given.expected);
  });

  test.for([
    { task: 'ended', expected: [] },
    { task: 'silent', expected: ['timeout'] },
  ])(
    'timeout: an operator’s recovery skips it only if Mesos has reported the end ($task)',
    ({ task, expected }) => {
      const seats = [{ id: 'seat-1', host: 'on', task, lost: { cause: 'unreachable' } }];
      invariants.recordStored({ ...record, seats, recovery: { by: 'operator' } } as unknown as ClusterRecord);
      expect(violated()).toEqual(expected);
    },
  );

  test('timeout: a restored record may contain seats that were abandoned earlier', async () => {
    const lost = { id: 'seat-1', lost: { cause: 'unreachable' } };
    const withAbandonedSeat = { ...record, seats: [lost] } as unknown as ClusterRecord;
    reachableSeats = ['seat-1'];
    await advance(10_000);
    invariants.recordRestored(withAbandonedSeat);
    invariants.recordStored(withAbandonedSeat);
    expect(violated()).toEqual([]);
  });

  test('durability: detects that a member lacks an acknowledged write', async () => {
    await formed([1, 2, 3]);
    acknowledged.set('key-1', { clusterId: processAt(1).data.clusterId, atMs: 0 });
    expect(invariants.atRest().join()).toContain('lacks the acknowledged write key-1');
    const { node } = processAt(1);
    if (node !== null) invariants.observer.elected(node);
    expect(violated()).toEqual(['durability']);
  });
});
