import { describe, expect, test } from 'vitest';
import { deadHostDelayText } from '../../../src/assessment/outage-status.ts';
import { tarballId, writePin } from '../../../src/protocol/artifact-pin.ts';
import type { Seat } from '../../../src/protocol/record/seat.ts';
import { RecoveryWorld } from './recovery-world.ts';

function changeSeats(world: RecoveryWorld, change: (seat: Seat) => Partial<Seat>): void {
  world.record = { ...world.record, seats: world.record.seats.map((seat) => ({ ...seat, ...change(seat) })) };
}
const kills = (world: RecoveryWorld): string[] => world.story.filter((line) => line.startsWith('kill'));
const codes = (world: RecoveryWorld): string[] => world.last?.blocked.map(({ code }) => code) ?? [];

const RESTORE = {
  kind: 'restore',
  point: { epoch: 1, target: '60' },
  replaces: 1,
  by: 'an operator',
  hostsOff: [],
  mayDropAuthentication: false,
} as const;

describe('a rejected source', () => {
  test.for([
    ['the archive', true, ['etcd-0', 'etcd-1', 'etcd-2'], ['archive']],
    ['the only disk', false, ['etcd-1', 'etcd-2'], ['disks']],
    ['the only disk and the archive', true, ['etcd-1', 'etcd-2'], ['all', 'archive', 'disks']],
  ] as const)('is tried again after a repair: %s', ([, hasArchive, lostSlots, sources]) => {
    const world = new RecoveryWorld({ hasArchive });
    for (const slot of ['etcd-0', 'etcd-1', 'etcd-2']) world.faults.set(`build ${slot}`, 'unusable');
    world.loseAgents(...lostSlots);
    world.run(10_000);
    expect(world.last?.outlook).toMatchObject({
      state: 'stuck',
      choices: sources.map((source) => ({ source, retry: true })),
    });
    world.approve();
    world.run(10_000);
    expect(world.last?.outlook?.state).toBe('stuck');
    world.faults.clear();
    world.approve();
    world.untilEpoch(2);
    expect(world.report?.result?.sourceSeat).toBe(sources[0] === 'archive' ? null : 'seat-1');
  });

  test('can be combined with the archive again before the recovery ends', () => {
    const world = new RecoveryWorld({ hasArchive: true });
    world.faults.set('build etcd-0', 'unusable');
    world.loseAgents('etcd-1', 'etcd-2');
    world.until(() => world.record.recovery?.rejected.length === 1);
    world.faults.clear();
    expect(world.approve({ source: 'all' }).message).toContain('a rejected disk, plus the archive');
    world.untilEpoch(2);
    expect(world.report?.result?.sourceSeat).toBe('seat-1');
  });
});

describe('with sandbox storage', () => {
  function sandboxWorld(): RecoveryWorld {
    const world = new RecoveryWorld({ hasArchive: true, reseedTimeoutMs: 20_000 });
    changeSeats(world, () => ({ storage: 'sandbox' }));
    world.silentMs = world.spec.launchTimeoutMs;
    return world;
  }

  test('a silent survivor is not killed, and its data is used once it responds', () => {
    const world = sandboxWorld();
    world.member('etcd-0').up = false;
    world.loseAgents('etcd-1', 'etcd-2');
    world.run(40_000);
    expect(kills(world)).toEqual([]);
    expect(codes(world)).toContain('restart-loses-data');
    world.member('etcd-0').up = true;
    world.untilEpoch(2);
    expect(world.report?.result?.sourceSeat).toBe('seat-1');
  });

  test('a silent survivor is killed if an operator chooses the archive', () => {
    const world = sandboxWorld();
    world.member('etcd-0').up = false;
    world.loseAgents('etcd-1', 'etcd-2');
    world.run(3_000);
    expect(world.approve({ source: 'archive' }).outcome).toBe('done');
    world.untilEpoch(2);
    expect(world.report?.result?.sourceSeat).toBeNull();
  });

  test('a restore does not kill silent members', () => {
    const world = sandboxWorld();
    for (const member of world.members.values()) member.up = false;
    world.run(3_000);
    expect(world.tell(RESTORE).outcome).toBe('done');
    world.run(90_000);
    expect([kills(world), world.report?.state]).toEqual([[], 'cancelled']);
  });

  test('a survivor whose etcd does not stop is not killed, even after an approval', () => {
    const world = sandboxWorld();
    world.faults.set('read-log etcd-0', 'failed');
    world.loseAgents('etcd-1', 'etcd-2');
    world.run(90_000);
    expect(world.approve().outcome).toBe('done');
    world.run(10_000);
    expect(kills(world)).toEqual([]);
  });

  test('a frozen majority is not restarted', () => {
    const world = sandboxWorld();
    for (const slot of ['etcd-1', 'etcd-2']) world.member(slot).up = false;
    world.addresses.set('host-2', 'frozen').set('host-3', 'frozen');
    world.run(60_000);
    expect(kills(world)).toEqual([]);
    expect(codes(world)).toContain('restart-loses-data');
  });
});

test.for([0, 600_000, -600_000])(
  'a member that returns has time to respond, if the clock jumps %i ms',
  (jumpMs) => {
    const world = new RecoveryWorld();
    world.silentMs = 300_000;
    world.cutOff('etcd-0');
    world.loseAgents('etcd-1', 'etcd-2');
    world.run(60_000);
    const { task, agentId } = world.seat('etcd-0');
    const alive = { kind: 'alive', state: 'TASK_RUNNING', agentId, healthy: null } as const;
    world.tasks.set(task, { ...alive, returnedAtMs: world.nowMs });
    world.wallJumpMs = jumpMs;
    world.run(8_000);
    expect(kills(world)).toEqual([]);
    world.run(4_000);
    expect(kills(world)).not.toEqual([]);
  },
);

describe('after a cancelled recovery has released a voter’s seat', () => {
  function worldWithoutFirstSeat(): { world: RecoveryWorld; reconnect: (() => void)[] } {
    const world = new RecoveryWorld({ hasArchive: true });
    const reconnect = [world.cutOff('etcd-1'), world.cutOff('etcd-2')];
    world.offersFit = false;
    world.end('etcd-0', 'ended');
    world.offered.set('seat-1', { volume: false, complete: false });
    world.run(3_000);
    expect(world.approve({ hostsOff: ['host-2', 'host-3'] }).outcome).toBe('done');
    world.until(() => world.record.seats.every(({ id }) => id !== 'seat-1'));
    world.offersFit = true;
    return { world, reconnect };
  }

  test('one log of three still does not prove that nothing was lost', () => {
    const { world, reconnect } = worldWithoutFirstSeat();
    reconnect[1]?.();
    world.run(15_000);
    world.untilEpoch(2);
    expect(world.record.recoveries).toMatchObject([
      { state: 'cancelled' },
      { result: { sourceSeat: 'seat-3', loss: { kind: 'possible' }, file: { headRevision: '1000000100' } } },
    ]);
  });

  test('the only member that is left is recovered automatically', () => {
    const world = new RecoveryWorld({ hasArchive: true });
    const reconnect = world.cutOff('etcd-2');
    world.offersFit = false;
    for (const [slot, id] of [
      ['etcd-0', 'seat-1'],
      ['etcd-1', 'seat-2'],
    ] as const) {
      world.end(slot, 'ended');
      world.offered.set(id, { volume: false, complete: false });
    }
    world.run(3_000);
    world.approve({ hostsOff: ['host-3'] });
    world.until(() => world.record.seats.length === 1);
    world.offersFit = true;
    reconnect();
    world.run(30_000);
    expect(world.record.recoveries).toMatchObject([
      { state: 'cancelled' },
      { by: null, result: { epoch: 2 } },
    ]);
  });

  test('that voter is replaced if the quorum returns', () => {
    const { world, reconnect } = worldWithoutFirstSeat();
    for (const one of reconnect) one();
    world.until(() => world.isWhole(), 200, 1_000);
    const voters = world.record.seats.map(({ id }) => id).toSorted();
    expect(world.record.epoch).toMatchObject({ number: 1, voters });
  });
});

test('a disk with a damaged log is kept, even if its intact part is behind the source', () => {
  const world = new RecoveryWorld({ size: 5 });
  world.member('etcd-0').applied = 90n;
  world.logDamage.set('etcd-0', 'damaged at byte 4096');
  world.loseAgents('etcd-2', 'etcd-3', 'etcd-4');
  world.untilEpoch(2);
  expect([world.report?.result?.sourceSeat, world.record.keptOldData]).toEqual(['seat-2', ['seat-1']]);
});

describe('a disk that is known to be corrupt', () => {
  function worldWithCorruptSeat(size: number, ...lostSlots: readonly string[]): RecoveryWorld {
    const world = new RecoveryWorld({ size });
    const lost = {
      cause: 'data',
      message: 'its data differs from that of 2 of 3 voters',
      proof: 'differs',
    } as const;
    changeSeats(world, ({ id }) => (id === 'seat-1' ? { lost } : {}));
    world.loseAgents(...lostSlots);
    return world;
  }

  test('is not recovered from unasked while it is only suspected', () => {
    const world = new RecoveryWorld({ hasArchive: true });
    world.suspects = ['etcd-0'];
    world.loseAgents('etcd-1', 'etcd-2');
    world.run(5_000);
    expect(world.last?.outlook).toMatchObject({
      state: 'asking',
      message: expect.stringContaining('in doubt'),
    });
  });

  test('loses to a sound disk with an equal log', () => {
    const world = worldWithCorruptSeat(5, 'etcd-2', 'etcd-3', 'etcd-4');
    world.untilEpoch(2);
    expect(world.report?.result?.sourceSeat).toBe('seat-2');
  });

  test('is offered after the sound disk was rejected, and other disks are then kept', () => {
    const world = worldWithCorruptSeat(5, 'etcd-3', 'etcd-4');
    world.cutOff('etcd-2');
    world.faults.set('build etcd-1', 'unusable');
    world.run(3_000);
    world.approve({ hostsOff: ['host-3'] });
    world.run(10_000);
    expect([world.record.epoch.number, world.last?.outlook?.state]).toEqual([1, 'stuck']);
    world.approve();
    world.untilEpoch(2);
    expect(world.report?.reason).toContain('known to be corrupt');
    expect(world.record.oldDisks.find(({ seat }) => seat.id === 'seat-3')?.state).toBe('kept');
  });

  test('needs its own approval, even if any loss was approved for a sound disk', () => {
    const world = worldWithCorruptSeat(5, 'etcd-2', 'etcd-3', 'etcd-4');
    world.faults.set('build etcd-1', 'unusable');
    world.until(() => world.record.recovery !== null);
    const { recovery } = world.record;
    world.record = {
      ...world.record,
      recovery: recovery && { ...recovery, by: 'an operator', maxLossMs: null },
    };
    world.run(10_000);
    expect([world.record.epoch.number, world.last?.outlook?.state]).toEqual([1, 'stuck']);
  });

  test('is used as a last resort, but only with approval', () => {
    const world = worldWithCorruptSeat(3, 'etcd-1', 'etcd-2');
    world.run(60_000);
    expect(world.last?.outlook).toMatchObject({
      state: 'asking',
      choices: [{ source: 'disks', keeps: expect.stringContaining('corrupt') }],
    });
    world.approve();
    world.untilEpoch(2);
    expect(world.report?.result?.sourceSeat).toBe('seat-1');
  });
});

test('if only an upgraded member survives, the members that join later get its version', () => {
  const pinOf = (etcd: string): string =>
    writePin({
      id: tarballId(etcd.replaceAll('.', '').padEnd(64, '0')),
      etcd,
      source: { from: 'uri', uri: 'http://a/b' },
    });
  const world = new RecoveryWorld();
  changeSeats(world, ({ id, pinned }) => ({
    pinned: { ...pinned, artifact: pinOf(id === 'seat-1' ? '3.6.18' : '3.5.37') },
  }));
  world.faults.set('fetch etcd-1', 'failed').set('fetch etcd-2', 'failed');
  world.loseAgents('etcd-1', 'etcd-2');
  world.until(() => world.record.epoch.number === 2 && world.isWhole(), 120, 1_000);
  expect(world.record.seats.map(({ pinned }) => pinned.artifact)).toEqual(Array(3).fill(pinOf('3.6.18')));
});

test('a surplus member founds the epoch if no agent has room, and then stays in place of an empty slot', () => {
  const world = new RecoveryWorld({ size: 5 });
  world.tell({ kind: 'scale', size: 3, by: 'an operator' });
  world.offersFit = false;
  world.loseAgents('etcd-0', 'etcd-1', 'etcd-2');
  world.until(() => world.record.epoch.number === 2 && world.last?.listed != null, 200, 1_000);
  expect(world.report?.result?.founders).toEqual(['etcd-3']);
  world.offersFit = true;
  world.until(() => world.isWhole(), 300, 1_000);
  expect(world.record.seats.map(({ slot }) => slot).toSorted()).toEqual(['etcd-0', 'etcd-1', 'etcd-3']);
});

test('the loss bound includes a long time in which only Mesos could reach the members', () => {
  const world = new RecoveryWorld({ hasArchive: true });
  for (const member of world.members.values()) member.up = false;
  for (let minute = 0; minute < 60; minute += 1) world.step(60_000);
  world.loseAgents('etcd-0', 'etcd-1', 'etcd-2');
  world.run(5_000);
  expect(world.last?.outlook).toMatchObject({
    state: 'asking',
    message: expect.stringMatching(/up to 1h/),
    choices: [{ estimateMs: expect.closeTo(58.5 * 60_000, -5) }],
  });
});

test('the estimate and the advice use the master’s own ping timeout', () => {
  const world = new RecoveryWorld({ hasArchive: true });
  world.pingTimeoutMs = 300_000;
  for (const member of world.members.values()) member.up = false;
  for (let minute = 0; minute < 10; minute += 1) world.step(60_000);
  world.loseAgents('etcd-0', 'etcd-1', 'etcd-2');
  world.run(5_000);
  const outlook = world.last?.outlook;
  expect(outlook?.choices).toMatchObject([{ estimateMs: expect.closeTo(4.75 * 60_000, -5) }]);
  expect(outlook && String(deadHostDelayText(outlook))).toContain('300 seconds on this cluster');
});

test('a recovery stops asking for approval of a data file whose disk is gone', () => {
  const world = new RecoveryWorld();
  for (const slot of ['etcd-1', 'etcd-2']) world.faults.set(`fetch ${slot}`, 'failed');
  world.loseAgents('etcd-1', 'etcd-2');
  world.until(() => world.record.recovery?.step === 'fetch');
  const { recovery } = world.record;
  world.record = { ...world.record, recovery: recovery && { ...recovery, maxLossMs: 1 } };
  world.run(2_000);
  expect(world.last?.outlook?.state).toBe('asking');
  world.loseAgents('etcd-0');
  world.run(5_000);
  expect([world.record.recovery, world.last?.outlook?.state]).toEqual([null, 'stuck']);
});

test('a restore keeps the old data if no disk could be read and archived', () => {
  const world = new RecoveryWorld({ hasArchive: true });
  for (const slot of ['etcd-0', 'etcd-1', 'etcd-2']) world.faults.set(`read-log ${slot}`, 'unusable');
  for (const member of world.members.values()) member.phase = 'stopped';
  world.tell(RESTORE);
  world.untilEpoch(2);
  expect(world.record.keptOldData).toEqual(['seat-1', 'seat-2', 'seat-3']);
});
