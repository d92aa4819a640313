import { describe, expect, it } from 'vitest';
import { type ClusterRecord, PLAN_NAMES } from '../../src/protocol/record/cluster-record.ts';
import { PLAN_VERBS } from '../../src/reconcile/commands/plan-commands.ts';
import { withOptions } from '../../src/reconcile/commands/uninstall-commands.ts';
import type { OperatorCommand } from '../../src/reconcile/commands.ts';
import { SmallWorld } from './small-world.ts';

const REQUEST: OperatorCommand = { kind: 'uninstall', by: 'operator', destroyData: false };
const CONFIRMED: OperatorCommand = { ...REQUEST, destroyData: true };
const CANCEL: OperatorCommand = { kind: 'cancel-uninstall', by: 'alice' };
const SCALE: OperatorCommand = { kind: 'scale', size: 5, by: 'alice' };

function wholeWorld(changes: Partial<Pick<SmallWorld, 'storage' | 'nameShares'>> = {}): SmallWorld {
  const world = Object.assign(new SmallWorld(), changes);
  world.until(() => world.isWhole());
  world.story.length = 0;
  return world;
}

/** Starts a scheduler with the given uninstall options, or with none if `request` is `null`. */
function start(world: SmallWorld, request: Parameters<typeof withOptions>[1]): void {
  world.record = withOptions(world.record, request, world.nowMs);
}
const SDK_UNINSTALL = { destroyData: true };

const isGone = (world: SmallWorld) => () => world.last?.givenUp === true;
const released = (world: SmallWorld): string[] => world.story.filter((line) => line.startsWith('release'));
const blockedBy = (world: SmallWorld, code: string): string | undefined =>
  world.step().blocked.find((entry) => entry.code === code)?.message;

describe('uninstall without --destroy-data', () => {
  it('stops nothing and blocks no command, and explains how to confirm or cancel', () => {
    const world = wholeWorld();
    const answer = world.tell(REQUEST);
    expect(answer.message).toContain('members keep running and all commands still work');
    expect(answer.hint).toMatch(/uninstall --destroy-data`.*uninstall --cancel`/);
    expect(world.tell(REQUEST)).toEqual({ ...answer, outcome: 'already' });
    world.step();
    expect(world.story).toEqual([]);
    expect(world.tell(SCALE).outcome).toBe('done');
    world.until(() => world.isWhole());
    expect(world.voters()).toHaveLength(5);
  });

  it.each(PLAN_NAMES.flatMap((plan) => PLAN_VERBS.map((verb) => [verb, plan] as const)))(
    'is not confirmed by the command %s to the plan %s',
    (verb, plan) => {
      const world = wholeWorld();
      world.tell(REQUEST);
      const answer = world.tell({ kind: 'plan', plan, verb, step: null, force: true, by: 'alice' });
      if (plan === 'deploy' && verb === 'continue') {
        expect(answer).toMatchObject({
          outcome: 'refused',
          hint: expect.stringContaining('uninstall --destroy-data') as string,
        });
      }
      for (let step = 0; step < 5; step += 1) world.step();
      expect(world.story).toEqual([]);
    },
  );

  const archive = { id: 'a1', place: '/mnt/archive', made: true };
  it.each([
    ['no archive', null, null, 'there is no archive'],
    ['an archive', '100', archive, 'the archive ends at revision 100 (current revision: 100)'],
    ['an archive that is not open yet', '0', archive, 'the state of the archive is not known yet'],
    [
      'an archive that is no longer written',
      null,
      archive,
      'archiving is no longer enabled; older data is in /mnt/archive',
    ],
  ] as const)('shows in the status what is archived, with %s', (_, archivedRevision, known, text) => {
    const world = wholeWorld();
    world.record = { ...world.record, archive: known };
    world.archive = archivedRevision === null ? null : { archivedRevision, verifiedFull: null };
    world.tell(REQUEST);
    expect(blockedBy(world, 'uninstall-waits')).toContain(
      `the uninstall needs confirmation because it destroys the members’ data. Note that ${text}. To`,
    );
  });

  it('does not give the copy’s revision as the archive’s', () => {
    const world = wholeWorld();
    world.archive = { archivedRevision: '100', isOnlyInCopy: true, verifiedFull: null };
    world.tell(REQUEST);
    expect(blockedBy(world, 'uninstall-waits')).toContain(
      'the archive takes no writes, and the second backup location ends at revision 100',
    );
  });

  it('can be confirmed later', () => {
    const world = wholeWorld();
    world.tell(REQUEST);
    expect(world.tell(CONFIRMED).outcome).toBe('done');
    world.until(isGone(world));
  });

  it('is withdrawn when the scheduler is started without the option that asked for it', () => {
    const world = wholeWorld();
    start(world, { destroyData: false });
    expect(blockedBy(world, 'uninstall-waits')).toBeDefined();
    start(world, null);
    expect(world.record.uninstall).toBeNull();
    world.tell(REQUEST);
    start(world, null);
    expect(blockedBy(world, 'uninstall-waits')).toBeDefined();
  });
});

describe('uninstall --destroy-data', () => {
  it('stops every member and withdraws its name, then destroys every volume', () => {
    const world = wholeWorld({ nameShares: true });
    world.until(() => world.record.seats.every((seat) => seat.nameTask !== null));
    world.story.length = 0;
    expect(world.tell(CONFIRMED).message).toContain('their data destroyed');
    world.until(isGone(world));
    const kills = world.story.findLastIndex((line) => line.startsWith('kill'));
    expect(world.story.slice(0, kills + 1).filter((line) => !line.startsWith('kill'))).toEqual([]);
    expect(released(world)).toHaveLength(3);
    expect(world.story).toHaveLength(9);
  });

  it('refuses all other commands, and says how long it can be cancelled', () => {
    const world = wholeWorld();
    world.tell(CONFIRMED);
    world.step();
    const hint = 'You can cancel with `etcd-mesos uninstall --cancel` until the first volume is destroyed.';
    expect(world.tell(SCALE)).toEqual({
      outcome: 'refused',
      message: 'the service is being uninstalled',
      hint,
      hintParts: expect.arrayContaining([{ command: 'uninstall --cancel', values: [] }]),
    });
    const resumed = world.tell({
      kind: 'plan',
      plan: 'deploy',
      verb: 'continue',
      step: null,
      force: false,
      by: 'a',
    });
    expect(resumed.outcome).toBe('already');
    world.until(() => released(world).length > 0);
    expect(world.tell(SCALE).hint).toContain('can no longer be cancelled');
    expect(world.tell(CONFIRMED).outcome).toBe('already');
  });

  it('is not cancelled by a request without --destroy-data', () => {
    const world = wholeWorld();
    world.tell(CONFIRMED);
    expect(world.tell(REQUEST).outcome).toBe('already');
    world.until(isGone(world));
  });

  it('continues with a scheduler that is started without the option', () => {
    const world = wholeWorld();
    start(world, SDK_UNINSTALL);
    start(world, null);
    world.until(isGone(world));
  });
});

describe('uninstall --cancel', () => {
  it('keeps a service if nothing was stopped', () => {
    const world = wholeWorld();
    const before: ClusterRecord = world.record;
    world.tell(REQUEST);
    expect(world.tell(CANCEL)).toMatchObject({ outcome: 'done' });
    expect(world.record).toEqual(before);
  });

  it('cancelling an uninstall restarts the members if no data was destroyed', () => {
    const world = wholeWorld();
    const before = world.record.seats.map(({ id }) => id);
    world.tell(CONFIRMED);
    world.until(() => [...world.tasks.values()].every(({ kind }) => kind === 'over'));
    expect(world.tell(CANCEL)).toMatchObject({
      outcome: 'done',
      message: expect.stringContaining('no data was destroyed') as string,
    });
    world.until(() => world.isWhole());
    expect(world.record.seats.map(({ id }) => id)).toEqual(before);
    expect(released(world)).toEqual([]);
  });

  it.each([
    ['a volume was destroyed', 'persistent'],
    ['a member was stopped whose data was in its sandbox', 'sandbox'],
  ] as const)('is rejected once %s', (_, storage) => {
    const world = wholeWorld({ storage });
    world.tell(CONFIRMED);
    const isOver = () => released(world).length > 0 || world.story.some((line) => line.startsWith('kill'));
    if (storage === 'persistent') world.until(() => released(world).length > 0);
    else world.until(isOver);
    const { record } = world;
    expect(world.tell(CANCEL)).toEqual({
      outcome: 'refused',
      message: 'it is too late to cancel: data is being destroyed',
      hint: 'There is no archive of the data.',
    });
    expect(world.record).toBe(record);
    world.until(isGone(world));
  });

  it('stays in effect if the scheduler restarts with SDK_UNINSTALL still set', () => {
    const world = wholeWorld();
    start(world, SDK_UNINSTALL);
    expect(world.tell(CANCEL).hint).toContain('Remove SDK_UNINSTALL or --uninstall');
    start(world, SDK_UNINSTALL);
    expect(blockedBy(world, 'uninstall-cancelled')).toContain('alice has cancelled the uninstall');
    expect(world.story).toEqual([]);
    // After another request and cancellation, the option still counts as cancelled.
    world.tell(REQUEST);
    world.tell(CANCEL);
    start(world, SDK_UNINSTALL);
    expect(world.record.uninstall).toBeNull();
    // Removing the option and then setting it again counts as a new request.
    start(world, null);
    start(world, SDK_UNINSTALL);
    world.until(isGone(world));
  });

  it('does nothing if no uninstall was requested', () => {
    expect(wholeWorld().tell(CANCEL).outcome).toBe('already');
  });
});
