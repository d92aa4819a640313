import { describe, expect, it } from 'vitest';
import { createRevisionHistory } from '../../../src/framework/members/revision-history.ts';
import type { MemberView } from '../../../src/reconcile/observation.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { probe, status } from '../fake-master.ts';

const HOUR_MS = 3_600_000;

function says(...revisions: readonly (string | null)[]): ReadonlyMap<string, MemberView> {
  const views = revisions.map((revision, at): [string, MemberView] => {
    const said = status({ probe: revision === null ? null : probe({ revision }) });
    return [`seat-${at}`, { status: said, ageMs: 0, failingMs: 0, notServingMs: 0 }];
  });
  return new Map(views);
}

describe('the revision that is older than the retention', () => {
  it('is null until one retention period has passed', async () => {
    const clock = createVirtualClock();
    const history = createRevisionHistory(clock, 8 * HOUR_MS);
    expect(history.expiredRevision(says('1000', '998', null))).toBeNull();
    await clock.advance(8 * HOUR_MS - 1);
    expect(history.expiredRevision(says('9000'))).toBeNull();
    await clock.advance(1);
    expect(history.expiredRevision(says('9000'))).toBe('1000');
  });

  it('is accurate to a tenth of the retention, even if the wall clock jumps', async () => {
    const clock = createVirtualClock();
    const history = createRevisionHistory(clock, 10 * HOUR_MS);
    for (let hour = 0; hour <= 100; hour += 1) {
      const expired = history.expiredRevision(says(`${1000 + hour}`));
      if (hour >= 11) expect(Number(expired)).toBeGreaterThanOrEqual(1000 + hour - 11);
      if (expired !== null) expect(Number(expired)).toBeLessThanOrEqual(1000 + hour - 10);
      await clock.advance(HOUR_MS);
      clock.jumpWall(hour % 2 === 0 ? 50 * HOUR_MS : -50 * HOUR_MS);
    }
  });

  it('is null while no member reports its revision, or after a restore to an earlier revision', async () => {
    const clock = createVirtualClock();
    const history = createRevisionHistory(clock, HOUR_MS);
    history.expiredRevision(says(null));
    await clock.advance(2 * HOUR_MS);
    expect(history.expiredRevision(says('5000'))).toBeNull();
    await clock.advance(HOUR_MS);
    expect(history.expiredRevision(says('4000'))).toBeNull();
    await clock.advance(HOUR_MS);
    expect(history.expiredRevision(says('4100'))).toBe('4000');
  });

  it('is null if all history is kept', async () => {
    const clock = createVirtualClock();
    const history = createRevisionHistory(clock, 0);
    history.expiredRevision(says('1000'));
    await clock.advance(1000 * HOUR_MS);
    expect(history.expiredRevision(says('1000'))).toBeNull();
  });
});
