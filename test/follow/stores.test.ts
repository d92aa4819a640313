import { randomBytes } from 'node:crypto';
import {
  cpSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { expect, type TestContext, test } from 'vitest';
import type { FollowerView } from '../../src/protocol/api/follower-view.ts';
import { type S3Server, s3ServerProgram, startS3Server } from '../contract/archive-store/s3-server.ts';
import { skipUnless } from '../needs.ts';
import { until } from '../wait.ts';
import type { FollowerProcess } from './follower-process.ts';
import type { Flags } from './kubeadm.ts';
import { readMoment } from './oracle.ts';
import { WAIT_MS_MAX } from './server.ts';
import { startTrial, type Trial } from './trial.ts';

test.concurrent('an empty mount point gets no archive, also over a restart, and the follower then catches up', async (context) => {
  const trial = await startTrial(context);
  const follower = await trial.follow();

  renameSync(trial.archive, trial.path('unmounted'));
  mkdirSync(trial.archive);
  await trial.ledger.writeDuring(() => follower.awaitHealth(503));

  await follower.stop();
  follower.start();
  await follower.awaitView('the empty mount point', ({ archive }) => archive.state === 'refused');
  // Opening a directory tests in this folder whether it can be written.
  expect(readdirSync(trial.archive)).toEqual(['.drafts']);

  renameSync(trial.archive, trial.path('mount-point'));
  renameSync(trial.path('unmounted'), trial.archive);
  await trial.expectComplete(follower);
  await follower.awaitHealth(200);
});

test.concurrent.for(['briefly', 'for long'])(
  'while a mount is missing %s, no write that etcd compacts is lost',
  async (duration, context) => {
    const trial = await startTrial(context);
    const follower = await trial.follow();

    renameSync(trial.archive, trial.path('unmounted'));
    // An earlier start without the mount has left this, so nothing else stops a write.
    mkdirSync(`${trial.archive}/.drafts`, { recursive: true });
    await trial.ledger.write(6);
    const during = await readMoment(trial.member, trial.ledger.writes);

    const { archive } = await follower.awaitView(
      'the writes',
      (view) => view.archive.state === 'refused' && Number(view.archive.seenRevision) === during.revision,
    );
    expect(archive.problem).toContain('--archive-given-up');
    if (duration === 'for long') {
      await follower.awaitView('the spool', (view) => view.archive.spooledBytes > 0);
      await expect(trial.run('backup now', { scheduler: follower.url })).rejects.toThrow('holds no archive');
    }
    expect(readdirSync(trial.archive)).toEqual(['.drafts']);

    await trial.compact();
    renameSync(trial.archive, trial.path('mount-point'));
    renameSync(trial.path('unmounted'), trial.archive);

    await trial.expectComplete(follower);
    await trial.expectRestores(during, { to: String(during.revision) });
  },
);

test.concurrent('an older copy that replaces the archive between two writes gets what it lacks', async (context) => {
  const trial = await startTrial(context);
  const follower = await trial.follow();
  await trial.writeAndArchive(follower);
  cpSync(trial.archive, trial.path('older'), { recursive: true });
  await trial.writeAndArchive(follower);

  renameSync(trial.archive, trial.path('unmounted'));
  renameSync(trial.path('older'), trial.archive);

  await trial.expectComplete(follower);
});

test.concurrent('verify does not say that all can be restored if the log has a gap', async (context) => {
  const trial = await startTrial(context);
  const follower = await trial.follow();
  await follower.stop();

  await trial.ledger.write(6);
  await trial.compact();
  const revision = await trial.revision();
  follower.start();
  await follower.awaitView(
    'a new full backup',
    ({ archive }) => Number(archive.lastFull?.revision) >= revision,
  );
  await trial.writeAndArchive(follower);

  expect(await trial.run('backup verify', { archive: trial.archive })).toContain('except around the gaps');
});

test.concurrent('while etcd is idle, a full backup does not turn an empty mount point into the archive', async (context) => {
  const trial = await startTrial(context);
  const follower = await trial.follow();
  // The first survey stores a catalogue, and a write that has begun cannot notice the exchange.
  await follower.awaitView(
    'the first test and survey',
    ({ archive }) => archive.lastVerification !== null && archive.lastSurvey?.reachesPresent === true,
  );
  // The status shows a test before the catalogue has it.
  await until('the stored test', WAIT_MS_MAX, () =>
    globSync(`${trial.archive}/catalogue/*`).some((file) => readFileSync(file).includes('proofsCompared')),
  );

  renameSync(trial.archive, trial.path('unmounted'));
  mkdirSync(`${trial.archive}/.drafts`, { recursive: true });

  // The log may notice it first, when it stores a hash.
  const refusal = /holds no archive|not accepting writes/;
  await expect(trial.run('backup now', { scheduler: follower.url })).rejects.toThrow(refusal);
  expect(readdirSync(trial.archive)).toEqual(['.drafts']);
});

test.concurrent('a damaged full backup at the end of the archive is named, and a new one is taken', async (context) => {
  const trial = await startTrial(context);
  await trial.ledger.write(3);
  const follower = await trial.follow();
  await follower.stop();

  const [data = ''] = globSync(`${trial.archive}/epochs/*/fulls/*/data`);
  writeFileSync(data, randomBytes(statSync(data).size));
  await trial.ledger.write(3);
  const moment = await readMoment(trial.member, trial.ledger.writes);

  follower.start();
  await follower.awaitView(
    'a new full backup',
    ({ archive }) => Number(archive.lastFull?.revision) === moment.revision,
  );
  expect(follower.output()).toContain('the end of the archive is damaged');
  await trial.expectRestores(moment);
});

test.concurrent('while the store is away, the spool keeps what etcd compacts, also over a restart', async (context) => {
  const trial = await startTrial(context);
  const { s3, bucket } = await startBucket(context, trial);
  const follower = await trial.follow(bucket);

  s3.signal('SIGKILL');
  await trial.ledger.writeDuring(() => follower.awaitHealth(503));
  const during = await readMoment(trial.member, trial.ledger.writes);
  await follower.awaitView('the writes', ({ archive }) => Number(archive.seenRevision) === during.revision);
  await trial.compact();

  await follower.stop();
  follower.start();
  await follower.awaitView('the missing store', ({ archive }) => archive.state === 'away');

  await s3.start();
  await trial.expectComplete(follower, bucket);
  await trial.expectRestores(during, { ...bucket, to: String(during.revision) });
  await follower.awaitHealth(200);
});

test.concurrent('another location works at once, and the spool waits for the one that it belongs to', async (context) => {
  const trial = await startTrial(context);
  const { s3, bucket } = await startBucket(context, trial);
  const state = { 'state-dir': trial.path('state') };
  const first = await trial.follow({ ...bucket, ...state });

  s3.signal('SIGKILL');
  await trial.ledger.write(10);
  const spooled = await readMoment(trial.member, trial.ledger.writes);
  await first.awaitView('the writes', ({ archive }) => Number(archive.seenRevision) === spooled.revision);
  await first.stop();
  await trial.ledger.write(3);
  await trial.compact();

  const second = await trial.follow(state);
  await second.awaitHealth(200);
  const { archive } = await second.awaitView('the spool', (view) => view.archive.keptSpool !== undefined);
  expect(archive.keptSpool).toContain('another archive, with another key');
  await trial.expectComplete(second);
  await second.stop();

  await s3.start();
  const third = await trial.follow({ ...bucket, ...state });
  await third.awaitView('an empty spool', (view) => view.archive.spooledBytes === 0);
  await trial.expectRestores(spooled, { ...bucket, to: String(spooled.revision) });
});

test.concurrent('a deleted archive is waited for, and the advice begins a new one', async (context) => {
  const trial = await startTrial(context);
  const state = { 'state-dir': trial.path('state') };
  await (await trial.follow(state)).stop();
  rmSync(trial.archive, { recursive: true });

  const waiting = await trial.launchFollower(state);
  const advice = /--archive-given-up ([\w-]+)/;
  const { archive } = await waiting.awaitView('the advice', (view) =>
    advice.test(view.archive.problem ?? ''),
  );
  await waiting.stop();

  const [, givenUp = ''] = advice.exec(archive.problem ?? '') ?? [];
  await trial.expectComplete(await trial.follow({ ...state, 'archive-given-up': givenUp }));
});

test.concurrent('after a crash of the host, the spool is shown and archived without etcd', async (context) => {
  const trial = await startTrial(context);
  const { s3, bucket } = await startBucket(context, trial);
  const follower = await trial.follow(bucket);

  s3.signal('SIGKILL');
  await trial.ledger.write(10);
  const last = await readMoment(trial.member, trial.ledger.writes);
  const isSpooled = ({ archive }: FollowerView): boolean =>
    Number(archive.seenRevision) === last.revision && archive.spooledBytes > 0 && archive.waitingBytes === 0;
  await follower.awaitView('the spool', isSpooled);

  await trial.member.stop();
  await follower.kill();
  follower.start();
  const { archive } = await follower.awaitView(
    'the missing store',
    (view) => view.archive.state === 'away' && isSpooled(view),
  );
  expect(archive.problem).toContain('a test object could not be stored');
  expect(await trial.run('backup status', { scheduler: follower.url }).catch(readOutput)).toMatch(
    /spool +.* on this host/,
  );

  await s3.start();
  await follower.awaitView('an empty spool', (view) => view.archive.spooledBytes === 0);
  await trial.expectRestores(last, bucket);
});

test.concurrent('a first start without the mount is reported, and the advice leads to the real archive', async (context) => {
  const trial = await startTrial(context);
  const first = await trial.follow();
  await first.stop();
  renameSync(trial.archive, trial.path('unmounted'));
  mkdirSync(trial.archive);

  const flags = { 'state-dir': trial.path('second-host') };
  const second = await trial.follow(flags);
  expect(await trial.run('backup status', { scheduler: second.url })).toContain('backups-on-own-disk');

  renameSync(trial.archive, trial.path('mount-point'));
  renameSync(trial.path('unmounted'), trial.archive);
  await trial.ledger.write(3);
  const advice = /without the mount.*--archive-given-up (\S+)\./;
  const { archive } = await second.awaitView('the advice', (view) => advice.test(view.archive.problem ?? ''));
  const [, givenUp = ''] = advice.exec(archive.problem ?? '') ?? [];

  await second.stop();
  await trial.expectComplete(await trial.follow({ ...flags, 'archive-given-up': givenUp }));
});

test.concurrent('an encrypted archive in S3 misses no write of an outage, in which the second location goes on', async (context) => {
  const trial = await startTrial(context);
  const { s3, bucket } = await startBucket(context, trial);
  const copy = { archive: trial.archive, 'key-file': trial.path('archive.key') };
  const follower = await trial.follow({ ...bucket, 'archive-copy': copy.archive });
  await awaitCopied(follower, await trial.revision());

  s3.signal('SIGKILL');
  await trial.ledger.writeDuring(() => follower.awaitHealth(503));
  const during = await readMoment(trial.member, trial.ledger.writes);
  await awaitCopied(follower, during.revision);
  await trial.expectRestores(during, copy);

  await s3.start();
  const before = await trial.expectComplete(follower, bucket);

  // Both locations must also keep the end of a history.
  const { member } = trial;
  await member.stop();
  member.deleteData();
  trial.ledger.clear();
  await member.start();
  const after = await trial.writeAndArchive(follower, 2);
  await awaitCopied(follower, after.revision);

  for (const location of [bucket, copy]) {
    await trial.expectRestores(before, { ...location, to: 'pin:end-of-epoch-1' });
    await trial.expectRestores(after, { ...location, to: 'head' });
  }
  await expect(trial.run('backup list', { archive: copy.archive })).rejects.toThrow('encrypted');
});

test.concurrent('S3’s conditional writes fence a frozen writer', async (context) => {
  const trial = await startTrial(context);
  const { bucket } = await startBucket(context, trial);
  const first = await trial.follow(bucket);
  const second = await trial.launchFollower(bucket);

  await trial.ledger.writeDuring(async () => {
    await second.awaitRole('standby');
    first.signal('SIGSTOP');
    await trial.writeAndArchive(second);

    first.signal('SIGCONT');
    await first.awaitRole('standby');
  });

  await trial.expectComplete(second, bucket);
});

/** `bucket` has the flags of an encrypted archive there, for a follower and for the other commands. */
async function startBucket(context: TestContext, trial: Trial): Promise<{ s3: S3Server; bucket: Flags }> {
  const program = s3ServerProgram() ?? '';
  skipUnless(context, program !== '', 'versitygw');
  const s3 = await startS3Server(program);
  context.onTestFinished(() => s3.close());
  Object.assign(trial.env, s3.environment);

  const options = {
    endpoints: trial.member.url,
    ...trial.setUp.client,
    archive: `s3://${s3.bucket}/etcd`,
    'archive-s3-endpoint': s3.front.endpoint,
    'archive-s3-path-style': true,
    'archive-key-file': 'archive.key',
  };
  writeFileSync(trial.path('archive.key'), randomBytes(32).toString('hex'), { mode: 0o600 });
  writeFileSync(trial.path('follower.json'), JSON.stringify(options));

  return { s3, bucket: { archive: options.archive, config: trial.setUp.directory } };
}

async function awaitCopied(follower: FollowerProcess, revision: number): Promise<void> {
  await follower.awaitView('the copy', ({ archive }) => archive.copy?.copiedRevision === String(revision));
}

/** What a command has printed that has exited with an error. */
function readOutput({ stdout }: { readonly stdout: string }): string {
  return stdout;
}
