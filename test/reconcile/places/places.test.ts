import { describe, expect, test } from 'vitest';
import { describeOutcome } from '../../../src/assessment/recovery-status.ts';
import { bestPlace, isForeignEpoch } from '../../../src/reconcile/places/best-place.ts';
import { objectionToDroppingSpool } from '../../../src/reconcile/places/last-copies.ts';
import {
  keysToRestore,
  objectionToFirstStart,
  placeToRestore,
} from '../../../src/reconcile/places/without-record.ts';
import { withPlainMessages } from '../../plain-messages.ts';
import { RecoveryWorld } from '../recovery/recovery-world.ts';
import { endAt, seenPlace } from './seen-places.ts';

type Found = Parameters<typeof seenPlace>[1];
const both = (archive: Found, copy: Found) => [seenPlace('archive', archive), seenPlace('copy', copy)];
const SILENT = { problem: 'no answer' };
const WRONG_KEY = { problem: 'check copy.key', cause: 'content' } as const;
const DENIED = { problem: 'check credentials', cause: 'access' } as const;

test.for([
  [endAt(2), endAt(22), 'copy'],
  [endAt(22), endAt(22), 'archive'],
  [endAt(22), SILENT, 'archive'],
  [SILENT, endAt(2), 'copy'],
  [SILENT, null, undefined],
  [null, WRONG_KEY, undefined],
] as const)('of %o and %o, a recovery reads: %s', ([archive, copy, name]) => {
  expect(bestPlace(both(archive, copy))?.name).toBe(name);
});

describe('without a record', () => {
  test('only empty places permit a first start', () => {
    expect(objectionToFirstStart(both(null, null))).toBeNull();
    for (const found of [SILENT, WRONG_KEY, DENIED, endAt(1)]) {
      expect(objectionToFirstStart(both(null, found))?.message).toMatch(/copy|second backup location/);
      expect(objectionToFirstStart(both(found, null))).not.toBeNull();
    }
  });

  test.for([WRONG_KEY, DENIED])('a restore names what it cannot open: $problem', (copy) => {
    for (const archive of [null, endAt(2)]) {
      expect(withPlainMessages(placeToRestore(both(archive, copy)))).toEqual({
        message: expect.stringContaining(copy.problem),
        hint: expect.not.stringMatching(/new cluster|--bootstrap/),
      });
    }
  });

  test('a restore does not choose between two histories', () => {
    for (const other of [
      { archiveId: 'a2' },
      { epochs: [{ number: 1, clusterId: 'def', forkRevision: '0' }] },
    ]) {
      const places = [seenPlace('archive', endAt(2)), seenPlace('copy', endAt(22), other)];
      expect(placeToRestore(places)).toMatchObject({
        message: expect.stringContaining('different histories'),
      });
    }
  });

  test('a CA that cannot be opened is not absent', () => {
    expect(keysToRestore([{ kind: 'absent' }, { kind: 'unreadable', ...WRONG_KEY }]).kind).toBe('unreadable');
  });
});

test('a spool file goes only if the archive has all of it', () => {
  const file = { kind: 'holds', epoch: 1, after: 10n, last: 20n } as const;
  expect(objectionToDroppingSpool(file, [{ after: 10n, last: 20n }])).toBeNull();
  const parts = [
    { after: 0n, last: 12n },
    { after: 13n, last: 30n },
  ];
  expect(objectionToDroppingSpool(file, parts)).toContain('revisions 11 to 20');
  expect(objectionToDroppingSpool({ kind: 'unreadable', ...SILENT }, parts)).toContain('no answer');
});

test('an epoch with our number and another cluster ID is foreign', () => {
  const { record } = new RecoveryWorld();
  expect(isForeignEpoch(record, { number: 1, clusterId: record.epoch.clusterId ?? '' })).toBe(false);
  expect(isForeignEpoch(record, { number: 1, clusterId: 'other' })).toBe(true);
});

describe('after the loss of all members', () => {
  function approved(archive: number, copy: number): RecoveryWorld {
    const world = new RecoveryWorld({ hasArchive: true, maxLossMs: 0 });
    [world.archiveEnd, world.copyEnd] = [endAt(archive), endAt(copy)];
    world.loseAgents('etcd-0', 'etcd-1', 'etcd-2');
    world.until(() => world.last?.outlook?.state === 'asking');
    expect(world.approve().outcome).toBe('done');
    return world;
  }

  test('the record keeps the choice of the copy', () => {
    const world = approved(50, 100);
    world.until(() => world.record.recovery?.builder != null);
    world.restartScheduler(1_000);
    expect(world.record.recovery?.read).toMatchObject({ place: 'copy', revision: '100' });
    world.untilEpoch(2);
    expect(world.report?.result?.file.revision).toBe('100');
  });

  test('a build that meets damage turns to the other place, and a certain loss is called so', () => {
    const world = approved(100, 90);
    world.intactUpTo.set('archive', '50');
    world.until(() => world.record.recovery?.file != null && world.last?.outlook?.state === 'asking');
    world.approve();
    world.untilEpoch(2);
    const outcome = describeOutcome(world.report ?? expect.unreachable());
    expect(outcome).toContain('revisions 91 to 100');
    expect(outcome).not.toContain('possible');
  });

  test('if the other place is damaged even more, the first is read again', () => {
    const world = approved(100, 90);
    world.intactUpTo.set('archive', '50').set('copy', '20');
    world.until(() => world.record.recovery?.file != null && world.last?.outlook?.state === 'asking');
    world.approve();
    world.untilEpoch(2);
    expect(world.report?.result?.file.revision).toBe('50');
  });
});
