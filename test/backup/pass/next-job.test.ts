import { expect, test } from 'vitest';
import type { Full } from '../../../src/backup/log/full.ts';
import type { Cause, FullRequest } from '../../../src/backup/pass/full-needs.ts';
import { nextJob, repeated } from '../../../src/backup/pass/next-job.ts';
import { type UpkeepPolicy, UpkeepState } from '../../../src/backup/pass/upkeep-state.ts';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../src/base/duration.ts';
import { readBackOnly } from '../test-restores.ts';

/* Each case happens at 0 on both clocks, and expects a job, or the time at which the first one is due. */

interface Case {
  readonly name: string;
  readonly state?: Partial<UpkeepState>;
  readonly results?: Partial<UpkeepState['results']>;
  readonly policy?: Partial<UpkeepPolicy>;
  /** The reason of a full backup, or the kind of another job. */
  readonly job: string | null;
  readonly atMs?: number;
}

const every = (intervalMs: number) => ({ nextMs: (afterMs: number) => afterMs + intervalMs });
const testedEvery = (intervalMs: number | null): Partial<UpkeepPolicy> => ({
  verification: { schedule: intervalMs === null ? null : every(intervalMs), run: () => expect.unreachable() },
});
const running = (...kinds: ('full' | 'test' | 'results' | 'pruning')[]) =>
  new Map(kinds.map((kind) => [kind, Promise.resolve()]));
const failed = (count: number, endedAtMs = 0) => ({ count, endedAtMs });
const repeats = (cause: Cause, count: number) => new Map([[cause, failed(count)]]);
const wanted = (cause: Cause): FullRequest => ({ ...REQUEST, reason: cause, cause });

const FULL = { document: { startedAtMs: -HOUR_MS } } as Full;
const GAP = { reason: 'gap', verify: false, isMet: () => true };
const TRIED = { ...GAP, isTried: true } as const;
const LEASES = { ...GAP, reason: 'leases', cause: 'leases' } as const;
const REQUEST = { reason: 'by hand', verify: true, settle: () => undefined };
const OFFER = {} as UpkeepState['offer'];
const ABANDONED = { atMs: 0, error: new Error('given up') };
const FAILED_TEST = { atMs: 0, full: null, revision: '1', proofsCompared: 1, problems: ['a hash differs'] };
const LIMITS = { logBytesPerFull: 1000, testCatchUpMs: MINUTE_MS };

/** Follows each wait for up to a week. */
function firstJob({ state, results, policy }: Case): { job: string | null; atMs: number } {
  const seen = Object.assign(new UpkeepState(1), { newest: FULL, startedAtMs: -DAY_MS });
  seen.results = { ...seen.results, ...results };
  Object.assign(seen, { storedResults: seen.results }, state);
  const plain = { fullSchedule: null, retain: null, verification: null, testRestore: readBackOnly };
  const rules = { policy: { ...plain, ...policy }, limits: LIMITS };

  for (let atMs = 0; atMs < 7 * DAY_MS; ) {
    const job = nextJob(seen, rules, { wallMs: atMs, monotonicMs: atMs });
    if (job.kind !== 'wait') return { job: job.kind === 'full' ? job.reason : job.kind, atMs };

    if (job.ms <= 0 || job.ms > MINUTE_MS) expect.fail(`a wait of ${job.ms} ms`);
    atMs += job.ms;
  }
  return { job: null, atMs: 0 };
}

function check(one: Case): void {
  expect(firstJob(one)).toEqual({ job: one.job, atMs: one.atMs ?? 0 });
}

test.for<Case>([
  { name: 'nothing is due', job: null },
  { name: 'a need', state: { needs: [GAP] }, job: 'gap' },
  { name: 'a request goes before a need', state: { needs: [GAP], requests: [REQUEST] }, job: 'by hand' },
  { name: 'the schedule', policy: { fullSchedule: every(3 * HOUR_MS) }, job: 'scheduled', atMs: 2 * HOUR_MS },
  { name: 'a short log', state: { logBytes: 999 }, job: null },
  { name: 'a long log', state: { logBytes: 1000 }, job: '1000 bytes logged since the last full backup' },
  { name: 'one at a time', state: { requests: [REQUEST], running: running('full') }, job: null },
  {
    name: 'no other job holds it up',
    state: { needs: [GAP], running: running('test', 'results', 'pruning') },
    job: 'gap',
  },
])('when a full backup is due: $name', check);

test.for<Case>([
  { name: 'a failure', state: { needs: [TRIED], failures: failed(3) }, job: 'gap', atMs: 400 },
  { name: 'many failures', state: { needs: [TRIED], failures: failed(50) }, job: 'gap', atMs: 5 * MINUTE_MS },
  { name: 'a new need skips that', state: { needs: [GAP], failures: failed(50) }, job: 'gap' },
  {
    name: 'the schedule does not',
    state: { failures: failed(3) },
    policy: { fullSchedule: every(1) },
    job: 'scheduled',
    atMs: 400,
  },
  {
    name: 'a wasted snapshot',
    state: { needs: [GAP], failures: failed(1), wasted: 1 },
    job: 'gap',
    atMs: 30_000,
  },
  {
    name: 'three of them',
    state: { needs: [TRIED], failures: failed(3), wasted: 3 },
    job: 'gap',
    atMs: 2 * MINUTE_MS,
  },
  {
    name: 'an operator skips that',
    state: { requests: [REQUEST], failures: failed(3), wasted: 3 },
    job: 'by hand',
  },
  {
    name: 'a snapshot that was given up',
    state: { needs: [GAP], failures: failed(1), abandoned: ABANDONED },
    job: 'gap',
    atMs: 10 * MINUTE_MS,
  },
  {
    name: 'a probe that has failed',
    state: { needs: [TRIED], failures: failed(50), abandoned: { ...ABANDONED, atMs: -HOUR_MS } },
    job: 'gap',
    atMs: 30_000,
  },
  {
    name: 'the catch-up may make an offer',
    state: { needs: [GAP], offerByMs: 5_000 },
    job: 'gap',
    atMs: 5_000,
  },
  {
    name: 'an offer costs etcd nothing',
    state: {
      needs: [TRIED],
      offer: OFFER,
      offerByMs: 5_000,
      failures: failed(1),
      wasted: 3,
      abandoned: ABANDONED,
    },
    job: 'gap',
    atMs: 100,
  },
  { name: 'missing TTLs', state: { needs: [LEASES] }, job: 'leases' },
  {
    name: 'missing TTLs again',
    state: { needs: [LEASES], repeats: repeats('leases', 3) },
    job: 'leases',
    atMs: 20_000,
  },
  {
    name: 'missing TTLs all the time',
    state: { needs: [LEASES], repeats: repeats('leases', 50) },
    job: 'leases',
    atMs: 10 * MINUTE_MS,
  },
  {
    name: 'they hold up no gap',
    state: { needs: [LEASES, GAP], repeats: repeats('leases', 50) },
    job: 'gap',
  },
  {
    name: 'a second loss',
    state: { requests: [wanted('loss')], repeats: repeats('loss', 1) },
    job: 'loss',
    atMs: MINUTE_MS,
  },
  {
    name: 'one loss after another',
    state: { requests: [wanted('loss')], repeats: repeats('loss', 50) },
    job: 'loss',
    atMs: 6 * HOUR_MS,
  },
  {
    name: 'a safeguard that was not stored',
    state: { requests: [wanted('safeguard')], repeats: repeats('safeguard', 0) },
    job: 'safeguard',
    atMs: 30_000,
  },
  {
    name: 'safeguards that fail their test',
    state: { requests: [wanted('safeguard')], repeats: repeats('safeguard', 50) },
    job: 'safeguard',
    atMs: 6 * HOUR_MS,
  },
])('the pause before a full backup: $name', check);

const [HOURLY, MISSED] = [testedEvery(HOUR_MS), { countedFromMs: -2 * HOUR_MS }];
const FIRST = { ...HOURLY, testsAtOnce: true };

test.for<Case>([
  { name: 'on schedule', policy: HOURLY, results: { countedFromMs: 0 }, job: 'test', atMs: HOUR_MS },
  { name: 'none without a full backup', policy: HOURLY, results: MISSED, state: { newest: null }, job: null },
  {
    name: 'beside a full backup',
    policy: HOURLY,
    results: MISSED,
    state: { running: running('full') },
    job: 'test',
  },
  {
    name: 'one that was missed before the start',
    policy: HOURLY,
    results: MISSED,
    state: { startedAtMs: 0 },
    job: 'test',
    atMs: MINUTE_MS,
  },
  {
    name: 'one that is due soon after the start',
    policy: testedEvery(5_000),
    results: { countedFromMs: 0 },
    state: { startedAtMs: 0 },
    job: 'test',
    atMs: 5_000,
  },
  {
    name: 'one that could not run',
    policy: HOURLY,
    results: { countedFromMs: 0, obstacle: 'no room' },
    state: { testedAtMs: 0 },
    job: 'test',
    atMs: 10 * MINUTE_MS,
  },
  {
    name: 'the first waits for a hash',
    policy: FIRST,
    results: { countedFromMs: 0 },
    state: { newestAtMs: 0 },
    job: 'test',
    atMs: 2_500,
  },
  {
    name: 'a request repeats a failed one',
    policy: testedEvery(null),
    results: { tests: [FAILED_TEST] },
    state: { isTestAsked: true },
    job: 'test',
  },
  { name: 'a request causes no other', policy: testedEvery(null), state: { isTestAsked: true }, job: null },
  { name: 'results that are unread', state: { storedResults: null }, job: 'results' },
  {
    name: 'results that could not be read',
    state: { storedResults: null, resultsFailure: { atMs: 0, problem: 'away' } },
    job: 'results',
    atMs: MINUTE_MS,
  },
  { name: 'a pruning', state: { isPruningDue: true, running: running('full', 'test') }, job: 'pruning' },
  { name: 'one pruning at a time', state: { isPruningDue: true, running: running('pruning') }, job: null },
])('tests and prunings: $name', check);

test.for([
  { name: 'a loss counts if its backup fails', cause: 'loss', isStored: false, atMs: 1, count: 4 },
  { name: 'a safeguard does not', cause: 'safeguard', isStored: false, atMs: 1, count: 3 },
  { name: 'a safeguard counts if it is stored', cause: 'safeguard', isStored: true, atMs: 1, count: 4 },
  { name: 'a day without any ends the count', cause: 'loss', isStored: true, atMs: DAY_MS, count: 1 },
] as const)('the repeats of a cause: $name', ({ cause, isStored, atMs, count }) => {
  const seen = Object.assign(new UpkeepState(1), { repeats: repeats(cause, 3) });

  expect(repeated(seen, cause, isStored, atMs)).toEqual({ count, endedAtMs: atMs });
});
