import { expect, test } from 'vitest';
import { DAY_MS } from '../../src/base/duration.ts';
import type { FollowerProcess } from './follower-process.ts';
import { startTrial } from './trial.ts';

/** Returns the days and the full backups that each location keeps. */
async function keptBy(follower: FollowerProcess): Promise<readonly unknown[]> {
  const { archive } = await follower.awaitView(
    'the retention of both locations',
    (view) => view.archive.retention !== undefined && view.archive.copy?.retention !== undefined,
  );
  return [archive.retention, archive.copy?.retention].map(
    (kept) => kept && [kept.keepMs / DAY_MS, kept.keepFulls],
  );
}

test('each location keeps its retention at a start without the options, and takes one that is typed', async (context) => {
  const trial = await startTrial(context);
  const places = { 'archive-copy': trial.path('second') };
  const keep = { 'archive-keep': '10w', 'archive-copy-keep': '52w', 'archive-keep-fulls': '9' };
  await trial.follow({ ...places, ...keep }).then(async (first) => {
    await keptBy(first);
    await first.stop();
  });

  const forgetful = await trial.follow(places);
  expect(await keptBy(forgetful)).toEqual([
    [70, 9],
    [364, 9],
  ]);
  const status = await trial.run('backup status', { scheduler: forgetful.url });
  expect(status).toMatch(
    /retention:? +70 days and 9 full backups\n.*its retention:? +364 days and 9 full backups\n/s,
  );
  await forgetful.stop();

  expect(await keptBy(await trial.follow({ ...places, 'archive-keep': '1w' }))).toEqual([
    [7, 9],
    [364, 9],
  ]);
});

test('a second location that the options forget is missed, until none is typed', async (context) => {
  const trial = await startTrial(context);
  const own = { 'state-dir': trial.path('state') };
  const first = await trial.follow({ ...own, 'archive-copy': trial.path('second') });
  await keptBy(first);
  await first.stop();

  const forgetful = await trial.follow(own);
  const { archive } = await forgetful.awaitView(
    'backups beside a second location that is missed',
    (view) => view.archive.state === 'following' && view.archive.copy?.state === 'refused',
  );
  expect(archive.copy?.problem).toContain('--archive-copy=none');
  await forgetful.stop();

  for (const options of [{ ...own, 'archive-copy': 'none' }, own]) {
    const follower = await trial.follow(options);
    const view = await follower.awaitView('backups', (one) => one.archive.state === 'following');
    expect(view.archive.copy).toBeUndefined();
    await follower.stop();
  }
});
