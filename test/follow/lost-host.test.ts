import { cpSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import type { FollowerProcess } from './follower-process.ts';
import { type Moment, readMoment } from './oracle.ts';
import { startTrial, type Trial } from './trial.ts';

/* etcd, the follower's state and the first backup location share a disk, and only the second location outlives it. */

async function awaitCopied(follower: FollowerProcess, { revision }: Moment, wantedEpoch = 1): Promise<void> {
  await follower.awaitView(
    `the copy of revision ${revision} in epoch ${wantedEpoch}`,
    ({ epoch, archive }) => epoch === wantedEpoch && Number(archive.copy?.copiedRevision) >= revision,
  );
}

/** Returns the flags of a follower, and of a command that reads both locations. */
function configure(trial: Trial, second: string): Record<'own' | 'both', Record<string, string>> {
  const own = { 'archive-copy': second, 'state-dir': trial.path('state') };
  const options = { ...own, endpoints: trial.member.url, archive: trial.archive };

  mkdirSync(trial.path('config'), { recursive: true });
  writeFileSync(trial.path('config/follower.json'), JSON.stringify(options));
  return { own, both: { config: trial.path('config') } };
}

test.concurrent('a rebuilt host restores no empty etcd, and the advice brings back its data and its copy', async (context) => {
  const trial = await startTrial(context);
  const { member } = trial;
  const second = trial.path('second');
  const { own, both } = configure(trial, second);
  const lost = await trial.follow(own);
  const before = await trial.writeAndArchive(lost);
  await awaitCopied(lost, before);

  await lost.kill();
  await member.stop();
  member.deleteData();
  trial.ledger.clear();
  for (const directory of [trial.archive, trial.path('state')]) rmSync(directory, { recursive: true });
  await member.start();

  const rebuilt = await trial.follow(own);
  const { archive } = await rebuilt.awaitView('the advice', (view) => view.archive.copy?.state === 'refused');
  expect(archive.copy?.problem).toContain(`\`restore\` with \`--archive ${second}\``);

  const refusal = { code: 2, stderr: expect.stringMatching(/--to is required/) };
  await expect(
    trial.run('restore', { ...both, 'snapshot-file': trial.path('empty.db') }),
  ).rejects.toMatchObject(refusal);
  await trial.expectRestores(before, { ...both, archive: second });

  await rebuilt.stop();
  const next = trial.path('next');
  const follower = await trial.follow(configure(trial, next).own);
  const after = await trial.writeAndArchive(follower);
  await awaitCopied(follower, after);
  await trial.expectRestores(after, { archive: next });
});

test.concurrent('a reverted host mixes no histories in a second location that returns late', async (context) => {
  const trial = await startTrial(context);
  const { member } = trial;
  const second = trial.path('second');
  const follower = await trial.follow(configure(trial, second).own);
  await trial.writeAndArchive(follower);

  const disk = [member.identity['data-dir'] ?? expect.unreachable(), trial.archive, trial.path('state')];
  const whileDown = async (change: (directory: string) => void): Promise<void> => {
    await follower.stop();
    await member.stop('SIGTERM');
    for (const directory of disk) change(directory);
    await member.start();
  };
  await whileDown((directory) => cpSync(directory, `${directory}.snapshot`, { recursive: true }));
  follower.start();
  const before = await trial.writeAndArchive(follower);
  await awaitCopied(follower, before);

  await whileDown((directory) => {
    rmSync(directory, { recursive: true });
    renameSync(`${directory}.snapshot`, directory);
  });
  trial.ledger.clear();
  renameSync(second, trial.path('away'));
  writeFileSync(second, 'not a directory');
  follower.start();
  await trial.ledger.write(30);
  await trial.writeAndArchive(follower);

  rmSync(second);
  renameSync(trial.path('away'), second);
  await follower.awaitView('the pin in the second location', ({ endPins }) => endPins[0]?.place === second);
  const after = await readMoment(member, []);
  await awaitCopied(follower, after, 2);

  await trial.expectRestores(after, { archive: second, to: 'head' });
  await trial.expectRestores(before, { archive: second, to: 'pin:end-of-epoch-1' });
});
