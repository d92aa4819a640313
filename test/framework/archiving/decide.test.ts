import { expect, test } from 'vitest';
import { decide, type Situation, type Writers } from '../../../src/archiving/decide.ts';
import { isInUse } from '../../../src/protocol/api/archive-view.ts';

/* Rule F12: one decision says who writes each location and the spool. */

type Choices<T> = { readonly [K in keyof T]: readonly T[K][] };

function combine<T>(choices: Choices<T>): readonly T[] {
  let all: readonly object[] = [{}];
  for (const [key, values] of Object.entries<readonly unknown[]>(choices))
    all = all.flatMap((one) => values.map((value) => ({ ...one, [key]: value })));
  return all as readonly T[];
}

const BOTH = [false, true];

/** The times are those on both sides of each limit. */
const CHOICES: Choices<Situation> = {
  lock: ['held', 'absent', 'lost'],
  cluster: combine<Situation['cluster']>({ hasData: BOTH, hasMembers: BOTH, isIdentified: BOTH }),
  first: combine<Situation['first']>({
    state: ['waiting', 'starting', 'following', 'no-member', 'away', 'refused'],
    problem: [null, 'it fails'],
    isUnmounted: BOTH,
    outOfUseMs: [0, 5_000, 60_000],
    lagMs: [6_000, 6_001],
    segmentMs: [1_000],
  }),
  second: [
    null,
    ...combine<NonNullable<Situation['second']>>({
      job: ['none', 'copy', 'append', 'feed'],
      isRunning: BOTH,
      isAppended: BOTH,
    }),
  ],
  spool: combine<Situation['spool']>({ isClaimed: BOTH, isFilling: BOTH, hasLog: BOTH }),
};

const implies = (condition: boolean, consequence: boolean): boolean => !condition || consequence;

const RULES: Readonly<Record<string, (seen: Situation, writers: Writers) => boolean>> = {
  'only the holder of the lock writes or copies the first location': ({ lock }, { first, second }) =>
    implies(first !== 'none' || second === 'copy', lock === 'held'),
  'a fenced host writes nothing': ({ lock }, writers) =>
    implies(
      lock === 'lost',
      Object.values(writers).every((job) => job === 'none'),
    ),
  'a spool that an archiver has is not filled': ({ spool }, writers) =>
    implies(spool.isClaimed, writers.spool !== 'fill'),
  'only an archiver that has opened the log gets the spool': ({ spool }, writers) =>
    implies(writers.spool === 'archive', spool.isClaimed && writers.first === 'archive'),
  'a spool continues a log': ({ spool }, writers) => implies(writers.spool === 'fill', spool.hasLog),
  'without the lock, no feed comes before the look for another writer': ({ lock, second }, writers) =>
    implies(lock === 'absent' && writers.second === 'feed', second?.isAppended === true),
  'no feed begins beside a first location that works': ({ lock, first, second }, writers) =>
    implies(lock === 'held' && isInUse(first) && second?.job !== 'feed', writers.second !== 'feed'),
  'a second location has a writer while the first has one': ({ lock, first, second }, writers) =>
    implies(lock === 'held' && isInUse(first), (writers.second === 'none') === (second === null)),
  'a long outage of the first location stops no other': ({ lock, cluster, first, second }, writers) => {
    const isLong = lock === 'held' && !isInUse(first) && first.outOfUseMs >= 60_000;
    return implies(
      isLong && cluster.hasData && cluster.hasMembers && second !== null,
      writers.second === 'feed',
    );
  },
};

test('no observation gives a location or the spool two writers, or leaves one without need', () => {
  const situations = combine(CHOICES);
  const rules = Object.entries(RULES);
  const broken = new Map<string, Situation>();
  const decisions = new Set<string>();

  for (const seen of situations) {
    const writers = decide(seen);
    decisions.add(`${writers.first} ${writers.second} ${writers.spool}`);
    for (const [rule, holds] of rules) if (!holds(seen, writers)) broken.set(rule, seen);
  }

  expect([...broken]).toEqual([]);
  expect([situations.length, decisions.size]).toEqual([470_016, 17]);
});
