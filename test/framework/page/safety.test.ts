import { Command } from 'commander';
import { expect, test, vi } from 'vitest';
import { COMMANDS } from '../../../src/cli/commands.ts';
import type { PageData } from '../../../src/framework/page/page-data.ts';
import { answersOf, overallOf } from '../../../src/framework/page/safety.ts';
import { statusPage } from '../../../src/framework/page/status-page.ts';
import type { PublishedView } from '../../../src/protocol/api/view.ts';
import { codeLine } from '../../../src/protocol/status/problems.ts';
import { readProject } from '../../tidy/project-files.ts';
import { sampleArchive } from '../sample-view.ts';
import { HOUR_MS, NOW_MS, provenPage, troubledPage } from './sample-page.ts';

function verdictsOf(data: PageData): readonly string[] {
  const answers = answersOf(data);
  return [
    overallOf(data.view, answers).standing,
    ...answers.map(({ standing, value }) => `${standing}: ${value}`),
  ];
}
const health = (state: PublishedView['health']['state'], healthyVoters: number, voters: number) =>
  provenPage({ health: { state, healthyVoters, voters, leader: healthyVoters > voters / 2 ? '1' : null } });
const archive = (changes: Parameters<typeof sampleArchive>[0]) =>
  provenPage({ archive: sampleArchive(changes) });
const drills = (...latest: (readonly ['passed' | 'failed', number])[]) =>
  provenPage({
    drills: {
      running: null,
      latest: latest.map(([outcome, hours]) => ({
        name: outcome,
        place: 'copy',
        outcome,
        startedAtMs: NOW_MS - hours * HOUR_MS,
      })),
    },
  });

/** The status of a scheduler that has just started, and a timeline that remembers a test restore. */
function remembering(changes: { archive?: string; epoch?: number; passed?: boolean }): PageData {
  const { lastFull } = sampleArchive();
  const atMs = NOW_MS - HOUR_MS;
  const restoreTest = { archive: '5c1e', epoch: 1, atMs, revision: '9', passed: true, ...changes };
  const entry = {
    id: 0,
    sequence: 0,
    count: 1,
    firstAtMs: atMs,
    atMs,
    slot: null,
    text: '',
    reason: '',
    restoreTest,
  };
  return {
    ...archive({ lastVerification: null, lastFull: lastFull && { ...lastFull, verifiedAtMs: null } }),
    timeline: { entries: [entry], problem: null },
  };
}

test('the data is safe if all four answers are proven', () => {
  expect(verdictsOf(provenPage())).toEqual([
    'good',
    'good: 1 member',
    'good: Up to date',
    'good: Passed 23h ago',
    'good: Passed just now',
  ]);
  expect(verdictsOf(health('healthy', 5, 5))).toContain('good: 2 members');
  expect(verdictsOf(remembering({}))).toContain('good: Passed 1h ago');
});

test.for<[string, PageData, string, string]>([
  ['one member', health('healthy', 1, 1), 'warning', 'warning: None'],
  ['four of five', health('degraded', 4, 5), 'warning', 'warning: 1 member'],
  ['three of four', health('degraded', 3, 4), 'warning', 'warning: None'],
  ['no quorum', health('quorum-lost', 1, 3), 'bad', 'unknown: Lag unknown'],
  ['no response', health('unknown', 0, 3), 'bad', 'bad: Unknown'],
  ['an old observation', { ...provenPage(), observedAtMs: NOW_MS - 100_000 }, 'unknown', 'unknown: Unknown'],
  ['no observation', { ...provenPage(), observedAtMs: null }, 'unknown', 'unknown: Lag unknown'],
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
  [
    'a damaged archive',
    { ...provenPage(), window: troubledPage('').window },
    'warning',
    'warning: Up to date',
  ],
  [
    'an unreadable archive',
    { ...provenPage(), window: { atMs: NOW_MS, problem: '' } },
    'warning',
    'warning: Up to date',
  ],
  ['a failed test', remembering({ passed: false }), 'bad', 'bad: Failed 1h ago'],
  ['a test of another epoch', remembering({ epoch: 2 }), 'unknown', 'unknown: Not proven'],
  ['a test of another archive', remembering({ archive: 'other' }), 'unknown', 'unknown: Not proven'],
  ['no drill', drills(), 'unknown', 'unknown: Never'],
  ['an old drill', drills(['passed', 35 * 24]), 'unknown', 'unknown: Passed 5w ago'],
  [
    'a failed drill before another that passed',
    drills(['failed', 2], ['passed', 1]),
    'bad',
    'bad: Failed 2h ago',
  ],
])('the data is not called safe with %s', ([, data, overall, answer]) => {
  const [standing, ...answers] = verdictsOf(data);
  expect(standing).toBe(overall);
  expect(answers).toContain(answer);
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

test('the command line accepts the next command of every documented code', async () => {
  const manual = readProject().filter(({ path }) =>
    ['docs/troubleshoot.md', 'docs/backup.md'].includes(path),
  );
  const codes = manual.flatMap(({ text }) => [...text.matchAll(/`([a-z-]+)`/g)].map(([, code = '']) => code));
  const lines = new Set(codes.map((code) => codeLine(code, 'etcd-1', '').next?.command ?? ''));
  expect(lines.size).toBeGreaterThan(12);
  for (const line of lines) {
    const [name, ...words] = line.split(' ');
    const command = new Command().exitOverride();
    (await COMMANDS.find((entry) => entry.name === name)?.load())?.register(command);
    const action = vi.fn();
    for (const each of [command, ...command.commands]) each.action(action);
    await command.parseAsync([...words, '--scheduler', 'http://127.0.0.1:1'], { from: 'user' });
    expect(action, line).toHaveBeenCalledOnce();
  }
});
