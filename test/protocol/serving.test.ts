import { expect, test } from 'vitest';
import { type ReadReport, readReportOf, type Serving, ServingJudge } from '../../src/protocol/serving.ts';
import { probe, status } from '../framework/fake-master.ts';

type Name = 'a' | 'b' | 'c';
/** What a member does. A number is the time that each of its reads takes. */
type Doing = number | 'hangs' | 'unheard' | Partial<ReadReport>;

/** Three members that report twice a second. */
function cluster() {
  const judges = { a: new ServingJudge(), b: new ServingJudge(), c: new ServingJudge() };
  const passedAtMs = new Map<Name, number>();
  let nowMs = 0;
  const report = (name: Name, doing: Doing): void => {
    if (doing === 'unheard') return;
    if (typeof doing === 'number' && nowMs - (passedAtMs.get(name) ?? Number.NEGATIVE_INFINITY) >= doing)
      passedAtMs.set(name, nowMs);
    const lastMs = passedAtMs.get(name);
    const usual = { process: name, isBusy: false, appliedIndex: '1' };
    const passAgeMs = lastMs === undefined ? null : nowMs - lastMs;
    const others = Object.values(judges).filter((judge) => judge !== judges[name]);
    judges[name].note({ ...usual, passAgeMs, ...(typeof doing === 'object' ? doing : {}) }, nowMs, others);
  };
  /** Returns the verdicts on `a` during that time, without repetitions. */
  const run = (durationMs: number, a: Doing, others: Doing = 0): string[] => {
    const seen: string[] = [];
    for (const endMs = nowMs + durationMs; nowMs < endMs; ) {
      nowMs += 500;
      report('b', others);
      report('c', others);
      report('a', a);
      if (seen.at(-1) !== wordFor(judges.a.verdict)) seen.push(wordFor(judges.a.verdict));
    }
    return seen;
  };
  const restartJudges = (): void => {
    for (const name of ['a', 'b', 'c'] as const) judges[name] = new ServingJudge();
  };
  return { run, restartJudges, verdict: () => judges.a.verdict };
}

const wordFor = ({ isFailing, isBlamed }: Serving): string =>
  isBlamed ? 'blamed' : isFailing ? 'failing' : 'serving';

function healthy(): ReturnType<typeof cluster> {
  const made = cluster();
  made.run(60_000, 0);
  return made;
}

test('a member is blamed after failing for 5 s beside others that pass, until it has passed for 10 s', () => {
  const { run } = healthy();
  expect(run(4_500, 'hangs')).toEqual(['serving']);
  expect(run(60_000, 'hangs')).toEqual(['blamed']);
  expect(run(10_000, 0)).toEqual(['blamed']);
  expect(run(500, 0)).toEqual(['serving']);
});

test('a slow member keeps serving, and slow members still expose a hung one', () => {
  const { run } = healthy();
  expect(run(120_000, 4_500)).toEqual(['serving']);
  expect(run(20_000, 'hangs', 4_500).at(-1)).toBe('blamed');
});

test('a disk that comes and goes does not make its member flap', () => {
  const { run } = healthy();
  run(6_000, 'hangs');
  for (let round = 0; round < 10; round += 1)
    expect([...run(8_000, 0), ...run(6_000, 'hangs')]).toEqual(['blamed', 'blamed']);
});

test('a member is not blamed for the time in which its supervisor did not run', () => {
  const { run } = healthy();
  run(8_000, 'unheard');
  expect([...run(1_000, 'hangs'), ...run(500, 0)]).toEqual(['failing', 'serving']);
});

test('nobody is blamed for an outage, not even the last member to return from it', () => {
  const { run } = healthy();
  expect(run(60_000, 'hangs', 'hangs')).toEqual(['serving', 'failing']);
  expect(run(4_000, 'hangs')).toEqual(['failing']);
  expect(run(500, 0)).toEqual(['serving']);
});

test('the only member that passes needs no probation', () => {
  const { run } = healthy();
  run(6_000, 'hangs');
  expect(run(6_000, 'hangs', 'hangs')).toEqual(['blamed']);
  expect(run(500, 0, 'hangs')).toEqual(['serving']);
});

test.for<[string, Partial<ReadReport>]>([
  ['a learner or a stopped etcd', { process: null }],
  ['a defragmentation', { isBusy: true }],
])('%s does not count', ([, doing]) => {
  const { run } = healthy();
  expect([...run(60_000, doing), ...run(2_000, 'hangs')]).toEqual(['serving', 'serving']);
});

test('an etcd that starts slowly serves from its first pass', () => {
  const { run } = healthy();
  expect(run(30_000, { process: 'new', passAgeMs: null })).toEqual(['serving', 'blamed']);
  expect(run(500, { process: 'new', passAgeMs: 0 })).toEqual(['serving']);
});

test.for<[string, Doing]>([
  ['reports when it last passed', 'hangs'],
  ['is of an earlier release', { passAgeMs: null }],
])('a new judge never takes a hung member for serving if its supervisor %s', ([, doing]) => {
  const { run, restartJudges } = healthy();
  run(6_000, doing);
  restartJudges();
  expect(run(6_000, doing)).toEqual(['failing', 'blamed']);
});

test('a failing member is stuck only while it applies nothing', () => {
  const { run, verdict } = healthy();
  run(6_000, 'hangs');
  expect(verdict().isStuck).toBe(true);
  run(4_000, { appliedIndex: '2' });
  expect(verdict()).toEqual({ isFailing: true, isBlamed: true, isStuck: false });
});

test.for([
  ['a late read', { probe: probe({ readAgeMs: 3_000 }) }, 3_000],
  ['a quorum check of an earlier release', { probe: probe({ ageMs: 400, confirmedMembers: [] }) }, 400],
  ['a read that was refused for lack of a user', { needsUser: { quorum: true } }, 0],
  ['a leader alone', { probe: probe() }, null],
] as const)('what %s says about the last pass', ([, changes, passAgeMs]) => {
  expect(readReportOf(status({ phase: 'running', ...changes }))).toMatchObject({ passAgeMs });
});

test('a member is not blamed for reads that its starved supervisor had no time to try', () => {
  const { run } = healthy();
  expect(run(20_000, { triedMs: 900 })).toEqual(['serving', 'failing']);
  expect(run(500, { triedMs: 5_000 })).toEqual(['blamed']);
});
