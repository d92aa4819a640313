import { describe, expect, it } from 'vitest';
import { isUninstalling } from '../../src/protocol/record/cluster-record.ts';
import { uninstallAlarmOf } from '../../src/protocol/record/last-writes.ts';
import { unknownOldData } from '../../src/protocol/record/seat.ts';
import type { OperatorCommand } from '../../src/reconcile/commands.ts';
import type { Closing, LocationEnd, SpoolEnd } from '../../src/reconcile/observation.ts';
import { SmallWorld } from './small-world.ts';

const CONFIRMED = { kind: 'uninstall', by: 'operator', destroyData: true } as const;
const DISCARD: OperatorCommand = { ...CONFIRMED, destroyData: false, discardUnarchived: true };

const ARCHIVE = { archivedRevision: '100', verifiedFull: null };
const EMPTY_SPOOL: SpoolEnd = { revision: '0', earlier: [], problem: null };

function location(revision: string, takesWrites = true): LocationEnd {
  return { place: '/mnt/archive', revision, problem: null, takesWrites };
}

/** The members are at revision 100. */
function confirmedWorld(): SmallWorld {
  const world = new SmallWorld();
  world.until(() => world.isWhole());
  world.story.length = 0;

  world.archive = ARCHIVE;
  world.tell(CONFIRMED);
  return world;
}

/** Runs one pass that has these findings for the present state, and returns why the uninstall waits. */
function passWith(world: SmallWorld, findings: Partial<Closing>): string | undefined {
  const usual = { epoch: 1, waitedMs: 0, locations: [location('100')], spool: EMPTY_SPOOL, fullWanted: null };
  world.archive = { ...ARCHIVE, closing: { state: stateOf(world) ?? 'open', ...usual, ...findings } };

  return world.step().blocked.find(({ code }) => code === 'uninstall-unarchived')?.message;
}

function stateOf({ record }: SmallWorld): Closing['state'] | undefined {
  return record.uninstall?.lastWrites?.state;
}

function writeUpTo(world: SmallWorld, revision: bigint): void {
  for (const member of world.members.values()) member.applied = revision;
}

function fencedWorld(): SmallWorld {
  const world = confirmedWorld();
  passWith(world, {});

  const memberId = uninstallAlarmOf(world.record.uninstall ?? expect.unreachable());
  world.alarms = [{ memberId, alarm: 'CORRUPT' }];
  return world;
}

describe('a confirmed uninstall', () => {
  it('does not wait in a rehearsal', () => {
    const world = confirmedWorld();
    world.archive = { ...ARCHIVE, isRehearsal: true };

    world.until(() => world.last?.givenUp === true);
    expect(world.record.seats).toEqual([]);
  });

  it('does not wait for a cluster that has never formed', () => {
    const world = new SmallWorld();
    world.archive = ARCHIVE;
    world.step();

    world.tell(CONFIRMED);
    expect(isUninstalling(world.record)).toBe(true);
  });

  it.each([
    ['fenced', true],
    ['open', false],
  ])(
    'is %s if a location has the noted revision, but no later one (takes writes: %s)',
    (state, takesWrites) => {
      const world = confirmedWorld();
      passWith(world, { locations: [location('99')] });
      writeUpTo(world, 200n);

      passWith(world, { locations: [location('100', takesWrites)] });
      expect(stateOf(world)).toBe(state);
    },
  );

  it.each([
    ['it has files of the archive a2', { problem: 'it has files of the archive a2' }],
    ['only the spool has revision 7 of epoch 3', { earlier: [{ epoch: 3, revision: '7' }] }],
  ])('keeps the spool if %s', (cause, spool) => {
    const world = confirmedWorld();

    expect(passWith(world, { spool: { ...EMPTY_SPOOL, ...spool } })).toContain(cause);
    expect(stateOf(world)).toBe('open');
  });

  it('keeps old data until it is discarded', () => {
    const world = confirmedWorld();
    const [first = expect.unreachable(), ...others] = world.record.seats;
    world.record = { ...world.record, seats: [{ ...first, oldData: unknownOldData() }, ...others] };

    expect(passWith(world, {})).toContain(`recovery discard ${first.id}`);
    world.tell({ kind: 'discard-disk', seat: first.id, by: 'alice' });
    passWith(world, {});
    expect(stateOf(world)).toBe('fenced');
  });

  it('keeps the spool if release 0.9 has already destroyed the volumes, and offers no cancelling', () => {
    const world = confirmedWorld();
    const lastWrites = { state: 'stopped', revision: null } as const;
    const uninstall = { ...(world.record.uninstall ?? expect.unreachable()), lastWrites };
    world.record = { ...world.record, seats: [], uninstall };

    const wait = passWith(world, { spool: { ...EMPTY_SPOOL, revision: '120' } });
    expect(wait).toMatch(/ends at revision 100, and lacks the last writes.*--discard-unarchived/);
    expect(wait).not.toContain('--cancel');
    expect(world.last?.givenUp).toBe(false);
  });
});

describe('a fenced uninstall', () => {
  const fence = { revision: '100' };

  it.each<[string, Partial<Closing>]>([
    ['the fence has failed', { fence: { problem: 'timeout' } }],
    ['the last revision is missing', { fence: { revision: '101' }, locations: [location('100', false)] }],
    ['changed users need a full backup', { fence, fullWanted: 'users or roles were changed' }],
    ['the second location is still copying', { fence, locations: [location('100'), location('99')] }],
    ['the findings are of an earlier state', { fence, state: 'open' }],
  ])('stops nothing while %s', (_, findings) => {
    const world = fencedWorld();

    expect(passWith(world, findings)).toContain('--cancel');
    expect([stateOf(world), world.story]).toEqual(['fenced', []]);
  });

  it('gives a second location a minute', () => {
    const world = fencedWorld();

    passWith(world, { fence, locations: [location('100'), location('99')], waitedMs: 60_000 });
    expect(stateOf(world)).toBe('stopped');
  });

  it('stops nothing if somebody has disarmed the alarm', () => {
    const world = fencedWorld();
    world.alarms = [];

    passWith(world, { fence });
    expect(stateOf(world)).toBe('fenced');
  });

  it('leaves an old disk alone that was out of reach, also if it returns before the end', () => {
    const world = fencedWorld();
    const [first = expect.unreachable()] = world.record.seats;
    const seat = {
      ...first,
      id: 'old',
      agentId: 'away',
      task: 'none',
      data: null,
      oldData: unknownOldData(),
    };
    world.record = { ...world.record, oldDisks: [{ seat, recovery: null, sinceMs: 0, state: 'unread' }] };

    world.until(() => {
      passWith(world, { fence });
      return stateOf(world) === undefined;
    });
    world.strays = [{ seat: 'old', slot: seat.slot }];
    world.until(() => world.last?.givenUp === true);

    expect(world.strays).toHaveLength(1);
    expect(world.record.uninstall?.skipped).toEqual([expect.stringMatching(/^old on .* no backup has$/)]);
  });

  it('refuses to disarm its alarm', () => {
    const answer = fencedWorld().tell({ kind: 'disarm', alarm: 'CORRUPT', by: 'alice' });

    expect(answer).toMatchObject({ outcome: 'refused', hint: expect.stringContaining('--cancel') as string });
  });
});

describe('uninstall --discard-unarchived', () => {
  it('ends the wait', () => {
    const world = confirmedWorld();

    expect(world.tell(DISCARD).message).toContain('including the writes that no backup has');
    world.until(() => world.last?.givenUp === true);
  });

  it('is no confirmation, and does not outlast a cancelled uninstall', () => {
    const world = confirmedWorld();
    world.tell(DISCARD);
    world.tell({ kind: 'cancel-uninstall', by: 'alice' });

    expect(world.tell(DISCARD).outcome).toBe('refused');
    world.tell(CONFIRMED);
    expect(stateOf(world)).toBe('open');
  });
});
