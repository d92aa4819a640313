import { expect, test } from 'vitest';
import { archiveWarningsOf } from '../../../src/archiving/archive-warnings.ts';
import { assess } from '../../../src/assessment/assess.ts';
import { withMessageFields } from '../../../src/base/message.ts';
import type { PageData } from '../../../src/framework/page/page-data.ts';
import { answersOf } from '../../../src/framework/page/safety.ts';
import { statusPage } from '../../../src/framework/page/status-page.ts';
import type { PublishedArchive, PublishedCopy } from '../../../src/protocol/api/archive-view.ts';
import type { PublishedView } from '../../../src/protocol/api/view.ts';
import { sampleArchive, sampleMember } from '../sample-view.ts';
import { HOUR_MS, NOW_MS, provenPage, sampleDrill, troubledPage } from './sample-page.ts';

function verdictsOf(data: PageData): readonly string[] {
  const answers = answersOf(data.view);
  return [
    assess(data.view).safety.standing,
    ...answers.map(({ standing, value }) => `${standing}: ${value}`),
  ];
}
const health = (state: PublishedView['health']['state'], healthyVoters: number, voters: number) =>
  provenPage({
    size: voters,
    health: { state, healthyVoters, voters, leader: healthyVoters > voters / 2 ? '1' : null },
  });
const archive = (changes: Parameters<typeof sampleArchive>[0]) =>
  provenPage({
    archive: sampleArchive(changes),
    warnings: archiveWarningsOf(sampleArchive(changes), NOW_MS).map(withMessageFields),
  });
const drills = (...reports: Parameters<typeof sampleDrill>[0][]) =>
  provenPage(
    {},
    reports.map((changes) => sampleDrill(changes)),
  );
const surveyed = (changes: Partial<NonNullable<PublishedArchive['lastSurvey']>>) =>
  archive({ lastSurvey: { atMs: NOW_MS, problem: null, damage: [], reachesPresent: true, ...changes } });
const tested = (ageMs: number, problems: string[] = []) =>
  archive({ lastVerification: { atMs: NOW_MS - ageMs, revision: '9', proofsCompared: 0, problems } });

test('the data is safe if all four answers are proven', () => {
  expect(verdictsOf(provenPage())).toEqual([
    'good',
    'good: 1 member',
    'good: Up to date',
    'good: Passed 4d22h ago',
    'good: Passed just now',
  ]);
  expect(verdictsOf(health('healthy', 5, 5))).toContain('good: 2 members');
  expect(verdictsOf(tested(HOUR_MS))).toContain('good: Passed 1h ago');
});

test.for<[string, PageData, string, string]>([
  ['one member', health('healthy', 1, 1), 'warning', 'warning: None'],
  ['four of five', health('degraded', 4, 5), 'warning', 'warning: 1 member'],
  ['three of four', health('degraded', 3, 4), 'warning', 'warning: None'],
  ['no quorum', health('quorum-lost', 1, 3), 'bad', 'unknown: Lag unknown'],
  ['no response', health('unknown', 0, 3), 'bad', 'bad: Unknown'],
  [
    'a stuck scheduler',
    provenPage({ warnings: [{ code: 'scheduler-stuck', message: '' }] }),
    'bad',
    'unknown: Lag unknown',
  ],
  ['a slow disk', provenPage({ warnings: [{ code: 'slow-disk', message: '' }] }), 'good', 'good: 1 member'],
  [
    'a failing store',
    provenPage({ warnings: [{ code: 'state-not-stored', message: '' }] }),
    'bad',
    'unknown: Unknown',
  ],
  [
    'members that differ',
    provenPage({ warnings: [{ code: 'members-differ', message: '' }] }),
    'bad',
    'good: 1 member',
  ],
  [
    'an unheard-of warning',
    provenPage({ warnings: [{ code: 'new', message: '' }] }),
    'warning',
    'good: 1 member',
  ],
  ['no archive', provenPage({ archive: null }), 'warning', 'unknown: Never'],
  ['a late archive', archive({ lagMs: 61_000 }), 'bad', 'bad: 1m1s behind'],
  ['no full backup', archive({ lastFull: null }), 'unknown', 'unknown: Up to date'],
  ['a damaged archive', surveyed({ damage: ['a segment'] }), 'warning', 'warning: Up to date'],
  [
    'an unreadable archive',
    surveyed({ problem: '', reachesPresent: null }),
    'warning',
    'warning: Up to date',
  ],
  ['a failed test', tested(HOUR_MS, ['no room']), 'bad', 'bad: Failed 1h ago'],
  ['an old test', tested(35 * 24 * HOUR_MS), 'unknown', 'unknown: Passed 35 days ago'],
  ['no test', archive({ lastVerification: null }), 'unknown', 'unknown: Not proven'],
  ['a test that cannot run', archive({ testObstacle: 'no room' }), 'warning', 'warning: Passed 4d22h ago'],
  ['an overdue test', archive({ nextTestAtMs: NOW_MS - HOUR_MS }), 'warning', 'warning: Passed 4d22h ago'],
  ['no drill', drills(), 'unknown', 'unknown: Never'],
  [
    'an old drill',
    drills({ startedAtMs: NOW_MS - 35 * 24 * HOUR_MS }),
    'unknown',
    'unknown: Passed 35 days ago',
  ],
  ['a drill on other data', drills({ hasOwnData: false }), 'unknown', 'unknown: Never'],
  [
    'a failed drill before another',
    drills({ outcome: 'failed' }, { name: 'other' }),
    'warning',
    'warning: Failed just now',
  ],
  [
    'a failed live drill',
    drills({ outcome: 'failed', place: 'live' }, {}),
    'warning',
    'warning: Failed just now',
  ],
  ['an unread archive', archive({ lastSurvey: null }), 'unknown', 'unknown: Up to date'],
  ['a survey that cannot tell', surveyed({ reachesPresent: null }), 'unknown', 'unknown: Up to date'],
  ['a segment gone', surveyed({ reachesPresent: false }), 'bad', 'bad: Incomplete'],
  ['a problem of the archiver', archive({ problem: 'cannot prune' }), 'warning', 'warning: Up to date'],
  [
    'a defective etcd',
    provenPage({ members: [sampleMember(0, { warnings: ['a bug'] })] }),
    'warning',
    'good: 1 member',
  ],
])('the data is not called safe with %s', async ([, data, overall, answer]) => {
  const [standing, ...answers] = verdictsOf(data);
  expect(standing).toBe(overall);
  expect(answers).toContain(answer);
  expect(String(await statusPage(data))).toMatch(/id="to-do".*class="command"/s);
});

test('a failed drill is shown by its ID, until it passes in the same place', async () => {
  const failed = { id: 'bad-1', outcome: 'failed', place: 'live' } as const;
  expect(String(await statusPage(drills(failed, {})))).toContain('data-for="drill show bad-1"');
  expect(verdictsOf(drills(failed, { place: 'live', hasOwnData: false }))[0]).toBe('good');
});

test('the window shows each epoch’s own ranges, gaps and origin', async () => {
  const text = String(await statusPage(troubledPage('text')));
  expect(text).toContain('revisions 5 to 30, 38 to 70 · 2 full backups · 1 gap');
  expect(text).toContain('1 full backup · from epoch 1 at revision 60');
  expect(text.slice(text.indexOf('<main'), text.indexOf('</main>'))).not.toMatch(/NaN|undefined|null|false/);
});

test('the window follows the archiver, but not across a gap that the survey has not seen', async () => {
  const textWith = async (gaps: { reason: string; from: string; to: string }[]) => {
    const { view, ...rest } = troubledPage('text');
    return String(
      await statusPage({
        ...rest,
        view: { ...view, archive: sampleArchive({ archivedRevision: '99', gaps }) },
      }),
    );
  };
  expect(await textWith([])).toContain('38 to 99');
  expect(await textWith([{ reason: 'compacted', from: '92', to: '95' }])).toContain('38 to 90');
});

test('the second place is good only while it follows, and once it has passed a test', () => {
  const passed = { atMs: NOW_MS, revision: '9', proofsCompared: 0, problems: [] };
  const lastSurvey = { atMs: 1, problem: null, damage: [], reachesPresent: true };
  const copied = (changes: Partial<PublishedCopy>): string | undefined => {
    const copy = {
      place: '/copy',
      state: 'following',
      problem: null,
      copiedRevision: '9',
      lagMs: 0,
    } as const;
    const tests = { lastVerification: passed, nextTestAtMs: null, testObstacle: null };
    return verdictsOf(archive({ copy: { ...copy, ...tests, lastSurvey, ...changes } }))[3];
  };
  expect(copied({})).toBe('good: Up to date');
  expect(copied({ lastSurvey: null })).toBe('unknown: Up to date');
  expect(copied({ lastSurvey: { ...lastSurvey, reachesPresent: false } })).toBe('warning: Incomplete');
  expect(copied({ lastVerification: null })).toBe('unknown: Up to date');
  expect(copied({ lastVerification: { ...passed, problems: ['damaged'] } })).toBe('warning: Up to date');
  expect(copied({ lagMs: HOUR_MS })).toBe('warning: 1h behind');
  expect(copied({ state: 'away', problem: 'denied' })).toBe('warning: Lag unknown');
  expect(copied({ copiedRevision: '0' })).toBe('unknown: Lag unknown');
});
