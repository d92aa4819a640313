import { expect, test } from 'vitest';
import { LATE_MS } from '../../src/backup/archiver/write-periods.ts';
import { until } from '../wait.ts';
import { startTrial, type Trial } from './trial.ts';

/* Rule D6: nobody knows when etcd got another history while its follower was stopped. */

/** Returns a time that the log's precision tells apart from all that came before. */
async function awaitLaterTime(): Promise<string> {
  const laterMs = Date.now() + LATE_MS + 500;
  await until('a later time', 2 * LATE_MS, () => Date.now() > laterMs);
  return new Date(laterMs).toISOString();
}

async function revisionAt(trial: Trial, flags: Record<string, string>): Promise<number> {
  const printed = await trial.run('backup get key --write-out json', {
    archive: trial.archive,
    ...flags,
  });
  return Number((JSON.parse(printed) as { header: { revision: number } }).header.revision);
}

test.concurrent('a time at which etcd may have had the next history is refused in both locations', async (context) => {
  const trial = await startTrial(context);
  const { member } = trial;
  const second = trial.path('second');
  const follower = await trial.follow({ 'archive-copy': second });
  const before = await trial.writeAndArchive(follower);
  const idle = await awaitLaterTime();
  await follower.stop();

  await member.stop();
  member.deleteData();
  await member.start();
  await trial.ledger.write(2);
  const first = await trial.revision();
  const unwatched = await awaitLaterTime();

  follower.start();
  await follower.awaitView(
    'the copy of epoch 2',
    ({ epoch, archive }) => epoch === 2 && Number(archive.copy?.copiedRevision) === first,
  );

  for (const archive of [trial.archive, second]) {
    await expect(revisionAt(trial, { archive, at: unwatched })).rejects.toMatchObject({
      code: 1,
      stderr: expect.stringMatching(`${before.revision} with --epoch 1 .* ${first} with --epoch 2`),
    });
    expect(await revisionAt(trial, { archive, at: idle })).toBe(before.revision);
    expect(await revisionAt(trial, { archive, at: unwatched, epoch: '1' })).toBe(before.revision);
  }
});

test.concurrent('a time before etcd was found empty gives the old data', async (context) => {
  const trial = await startTrial(context);
  const { member } = trial;
  const follower = await trial.follow();
  const before = await trial.writeAndArchive(follower);
  await follower.stop();

  await member.stop();
  const unwatched = await awaitLaterTime();
  member.deleteData();
  await member.start();

  follower.start();
  await follower.awaitArchived(1, 2);
  expect(await revisionAt(trial, { at: unwatched })).toBe(before.revision);
});
