import { expect, test } from 'vitest';
import { drillsPanel } from '../../../src/framework/page/recovery-pictures.ts';
import { windowPanel } from '../../../src/framework/page/window-picture.ts';
import { sampleArchive } from '../sample-view.ts';
import { NOW_MS, provenPage, sampleDrill, windowOf } from './sample-page.ts';

const OUTAGE = {
  health: { state: 'quorum-lost', voters: 3, healthyVoters: 0, leader: null },
  archive: sampleArchive({ state: 'no-member', archivedRevision: '420' }),
} as const;

test('an old reading of the archive has its age, and hides nothing that was archived before an outage', async () => {
  const window = { ...windowOf([[5, 90]]), atMs: NOW_MS - 37_000 };
  const text = String(await windowPanel({ ...provenPage(OUTAGE), window }));
  expect(text).toContain('was read 37s ago');
  expect(text).toContain('revisions 5 to 420');
});

test('the archiver’s word does not extend a log that the reading found too short', async () => {
  const window = windowOf([[5, 70]]);
  const lastSurvey = { atMs: NOW_MS, problem: null, damage: [], reachesPresent: false };
  const page = provenPage({ ...OUTAGE, archive: { ...OUTAGE.archive, lastSurvey } });
  expect(String(await windowPanel({ ...page, window }))).toContain('revisions 5 to 70');
});

test('the bars of all drills share one scale, on which short pauses differ too', async () => {
  const drills = [
    sampleDrill({ name: 'kill-follower', longestPauseMs: 140 }),
    sampleDrill({ name: 'kill-follower', longestPauseMs: 400 }),
    sampleDrill({ name: 'kill-leader', longestPauseMs: 1_300 }),
    sampleDrill({ name: 'lose-majority', longestPauseMs: 17_000 }),
  ];
  const chart = String(await drillsPanel({ ...provenPage(), drills })).split('legend')[0] ?? '';
  const heights = [...chart.matchAll(/ height="([\d.]+)%"/g)].map(([, height]) => Number(height));
  expect(heights).toHaveLength(4);
  for (const [at, height] of heights.entries()) expect(height - (heights[at - 1] ?? 0)).toBeGreaterThan(10);
});
