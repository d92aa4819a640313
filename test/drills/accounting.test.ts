import { describe, expect, it } from 'vitest';
import {
  accountForWatcher,
  accountForWrites,
  type Evidence,
  type Write,
} from '../../src/drills/accounting.ts';
import type { Watched } from '../../src/drills/watcher.ts';
import type { WriteLoss } from '../../src/protocol/record/recovery.ts';

const RAISED = 1_000_000_000;
const writeAt = (revision: number, ackedMs = revision * 100): Write => ({
  key: `k${revision}`,
  revision: BigInt(revision),
  sentMs: ackedMs - 10,
  ackedMs,
});
/** Revisions 1 to 10 are written in the second before the fault, and one more after the recovery. */
const WRITES = [...Array.from({ length: 10 }, (_, at) => writeAt(at + 1)), writeAt(RAISED + 11, 9_000)];
const keys = (...revisions: readonly number[]): Set<string> =>
  new Set(revisions.map((revision) => `k${revision}`));

/** A recovery that claims the revisions up to 7. */
function recovered(loss: WriteLoss, servedUntilMs = 51_100): Evidence['recovery'] {
  const result = { loss, servedUntilMs, file: { revision: '7', headRevision: String(RAISED + 10) } };
  return { id: 'r', result };
}

function account(missing: Set<string>, recovery: Evidence['recovery'], held: bigint | null = 6n) {
  return accountForWrites({ writes: WRITES, missing, faultMs: 1_050, wallOffsetMs: 50_000, held, recovery });
}

describe('missing writes', () => {
  const possible = (boundMs: number | null): WriteLoss => ({ kind: 'possible', boundMs });

  it.for([possible(400), possible(null), { kind: 'requested' } as const])(
    'are accounted for by %o',
    (loss) => {
      expect(account(keys(8, 9, 10), recovered(loss))).toMatchObject({
        problems: [],
        writes: { acknowledged: 11, missing: 3, unaccounted: 0, lossMs: 260 },
        recovery: { truthful: true, revision: '7' },
      });
    },
  );

  it.for([
    ['claims to be complete', keys(8), recovered({ kind: 'complete' })],
    ['claims the revision', keys(7), recovered(possible(null))],
    ['has a bound that starts too late', keys(8), recovered(possible(250))],
    ['has a bound that ends too early', keys(10), recovered(possible(400), 50_950)],
    ['is older than the write', keys(RAISED + 11), recovered(possible(null))],
  ] as const)('refute a report that %s', ([, missing, recovery]) => {
    expect(account(missing, recovery)).toMatchObject({
      writes: { unaccounted: 1 },
      recovery: { truthful: false },
      problems: [expect.stringContaining('does not admit')],
    });
  });

  it('are not excused by a truthful report if a disk or the archive had them', () => {
    expect(account(keys(8, 9, 10), recovered(possible(400)), 9n)).toMatchObject({
      writes: { missing: 3, unaccounted: 2 },
      recovery: { truthful: true },
      problems: [expect.stringContaining('2 acknowledged writes (revisions 8 to 9)')],
    });
  });

  it('are never excused without a recovery', () => {
    expect(account(keys(10), null).writes).toMatchObject({
      unaccounted: 1,
      named: [{ key: 'k10', revision: '10' }],
    });
  });
});

describe('the watcher', () => {
  const writes = WRITES.slice(0, 4);
  const judge = (
    events: readonly number[],
    more: Partial<Watched> = {},
    missing = keys(),
    written = writes,
  ) =>
    accountForWatcher(
      { writes: written, missing },
      {
        revision: 4n,
        events: events.length,
        cache: keys(...events),
        writes: new Map(events.map((revision) => [`k${revision}`, BigInt(revision)])),
        skipped: [],
        wentBack: null,
        ...more,
      },
    );
  const relisted = { cache: keys(1, 2, 3, 4), skipped: [{ after: 2n, upTo: 3n }] };

  it('may skip what it was told to list again', () => {
    expect(judge([1, 2, 4], relisted)).toMatchObject({ problems: [], watcher: { relists: 1, missed: 0 } });
  });

  it('is caught if it skips an event, even if a later listing hides that', () => {
    for (const more of [{}, relisted])
      expect(judge([2, 3, 4], more).problems).toEqual([
        'the watcher never saw 1 acknowledged write (revision 1)',
      ]);
  });

  it('is caught if it keeps a key that the cluster has lost', () => {
    expect(judge([1, 2, 3, 4], {}, keys(4)).problems).toEqual([
      expect.stringContaining('never told about the loss'),
    ]);
  });

  it('and the writer both notice a revision that goes backwards', () => {
    const repeated = [...writes, { ...writeAt(4), key: 'again' }];
    for (const { watcher } of [
      judge([1, 2, 3, 4], { wentBack: { from: 4n, to: 2n } }),
      judge([1, 2, 3, 4], {}, keys(), repeated),
    ])
      expect(watcher.revisionWentBack).toBe(true);
  });
});
