import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { runCli } from '../cli/run-cli.ts';
import { skipWithout } from '../needs.ts';
import { awaitStatus } from '../production/advice.ts';
import { outputOf, PHASE_MS_MAX, seatOf, startTrial, type Trial } from '../production/trial.ts';
import { until } from '../wait.ts';
import { base64, call, rot, signalEtcd, storeValue } from './damage.ts';
import { releaseFrom } from './releases.ts';

/* Rule E9 with a real etcd. */

beforeEach((context) => skipWithout(context, 'etcd', 'setpriv'));

async function openTrial(): Promise<Trial> {
  const trial = await startTrial('outvoted', 4);
  onTestFinished(({ task }) => trial.end(task.result?.state === 'fail'));
  return trial;
}

test('a follower that has received a damaged leader’s snapshot does not help to outvote the third member', async (context) => {
  const etcd = releaseFrom(context, 6).path;
  const trial = await openTrial();
  trial.start(`--etcd-binary=${etcd}`, '--snapshot-count=20', '--etcd-flags=--snapshot-catchup-entries=10');
  const cluster = await trial.settled('the members');
  const leader = seatOf(cluster, 'etcd-0');
  const late = seatOf(cluster, 'etcd-1');
  const intact = seatOf(cluster, 'etcd-2');
  await until(
    'etcd-0 to lead',
    PHASE_MS_MAX,
    async () => (await trial.cli('leader', 'move', '--to', 'etcd-0')).code === 0,
  );
  outputOf(await trial.cli('pod', 'pause', late.slot));
  const { key, right } = await storeValue(trial, leader, intact, 'account');
  for (let count = 0; count < 60; count += 1) await call(leader, 'kv/put', { key: base64('other') });
  await rot(trial, leader, right);
  outputOf(await trial.cli('pod', 'resume', late.slot));
  await until('the damage to spread', PHASE_MS_MAX, async () =>
    (await call(late, 'kv/range', { key })).includes(base64('wrong-account')),
  );

  signalEtcd(trial, intact, 'SIGKILL');
  await awaitStatus(trial, 'one that received a snapshot');
  expect(trial.record().seats.map(({ lost }) => lost)).toEqual([null, null, null]);
});

test('an outvoted volume is marked, outlives the record, and can be read until it is discarded', async (context) => {
  const etcd = releaseFrom(context, 6).path;
  const trial = await openTrial();
  trial.start(`--etcd-binary=${etcd}`, '--bootstrap-window=60s');
  const damaged = seatOf(await trial.settled('the members'), 'etcd-1');
  await rot(trial, damaged, (await storeValue(trial, damaged, damaged, 'account')).right);
  signalEtcd(trial, damaged, 'SIGKILL');
  const directory = join(trial.volumeOf(damaged), 'epoch-1');
  await trial.settled('the replacement', ({ oldDisks }) => oldDisks.length === 1);
  await until('the mark', PHASE_MS_MAX, () => existsSync(join(directory, 'outvoted')));

  await trial.scheduler().stop();
  rmSync(join(trial.directory, 'state/record'));
  trial.start(`--etcd-binary=${etcd}`, '--bootstrap=adopt');
  await awaitStatus(trial, 'old-disk-kept');
  expect(outputOf(await trial.cli('recovery', 'list'))).toContain('has outvoted it');
  const get = ['recovery', 'get', directory, '--prefix=account', '--values', `--etcd=${etcd}`];
  expect(outputOf(await runCli(get, {}, null, PHASE_MS_MAX))).toContain('wrong-account');
  outputOf(await trial.cli('recovery', 'discard', damaged.id, '--yes'));
  await until('the volume to be destroyed', PHASE_MS_MAX, () => !existsSync(directory));
});
