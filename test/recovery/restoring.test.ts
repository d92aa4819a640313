import { execFile } from 'node:child_process';
import { globSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { REVISION_BUMP } from '../../src/protocol/recovery/jobs.ts';
import { withRestored } from '../archive/checks.ts';
import { startLoneEtcd } from '../archive/lone-etcd.ts';
import { runCli } from '../cli/run-cli.ts';
import { releaseOf } from '../operations/releases.ts';
import { expectSameMembers, outputOf, PHASE_MS_MAX } from '../production/trial.ts';
import type { EtcdBinary } from '../real-etcd/binaries.ts';
import { scenarioEtcd } from '../real-etcd/binaries.ts';
import { listening } from '../runtime/surroundings.ts';
import { until } from '../wait.ts';
import { keysOf, resultOf, TRIAL_NAME, withClient } from './clients.ts';
import { loseMajority, type RecoveryTrial, startRecoveryTrial } from './trial.ts';

/* An operator chooses the data of a new epoch. */

/** Restores the end of an epoch outside the cluster, and returns its keys and values. */
async function archivedKeys(
  trial: RecoveryTrial,
  binary: EtcdBinary,
  epoch: number,
): Promise<ReadonlyMap<string, string>> {
  const directory = mkdtempSync(join(trial.directory, 'restored-'));
  const file = join(directory, 'snapshot.db');
  outputOf(
    await runCli(['restore', '--archive', trial.archive, `--epoch=${epoch}`, '--snapshot-file', file]),
  );
  let keys: Record<string, string> = {};
  await withRestored(binary, file, join(directory, 'data'), async ({ etcd3 }) => {
    keys = await etcd3.getAll().strings();
  });
  return new Map(Object.entries(keys));
}

test('restore --into-cluster goes back to a revision, and the archive keeps every epoch', async (context) => {
  const binary = scenarioEtcd();
  const trial = await startRecoveryTrial(context);
  trial.start('--archive', trial.archive);
  const clients = await trial.startClients();
  const target = await clients.awaitWrites(1);
  await trial.awaitArchived(await clients.awaitWrites(100));
  await trial.command('restore', '--into-cluster', `--to=${target}`, '--yes');
  const report = await trial.recovered(2);
  expect(report).toMatchObject({ kind: 'restore', result: { file: { revision: `${target}` } } });
  const undone = await clients.expectReportedLoss(report, target);
  expect(undone.length).toBeGreaterThanOrEqual(100);
  const replaced = await archivedKeys(trial, binary, 1);
  expect(undone.filter(({ key }) => !replaced.has(key))).toEqual([]);

  const second = await loseMajority(trial, clients);
  await clients.stop();
  const [leader] = await trial.members();
  const keys = await keysOf(leader);
  expect(undone.filter(({ key }) => keys.has(key))).toEqual([]);
  await trial.awaitArchived(await trial.heldRevision(leader));
  await trial.scheduler().stop();
  outputOf(await runCli(['backup', 'verify', '--archive', trial.archive]));
  expect(await archivedKeys(trial, binary, 3)).toEqual(await keysOf(leader));
  const listed = outputOf(await runCli(['recovery', 'list', '--archive', trial.archive, '--json']));
  expect(JSON.parse(listed)).toMatchObject({ reports: [{ id: report.id }, { id: second.id }] });
});

test('a restore to a time can be undone', async (context) => {
  const trial = await startRecoveryTrial(context);
  trial.start('--archive', trial.archive);
  await trial.settled('three members');
  const put = async (name: string): Promise<void> => {
    const [leader] = await trial.members();
    const { revision } = await withClient(leader, (client, signal) =>
      client.put(`${TRIAL_NAME}/${name}`, name, signal),
    );
    await trial.awaitArchived(BigInt(revision));
  };
  const values = async (): Promise<string[]> => [...(await keysOf((await trial.members())[0])).values()];
  await trial.awaitArchived(1n);
  await put('early');
  // The target is given in whole seconds, and must lie between the two writes.
  const targetMs = Math.ceil(Date.now() / 1000) * 1000;
  await until('the target to pass', PHASE_MS_MAX, () => Date.now() > targetMs + 1000);
  await put('late');

  await trial.command('restore', '--into-cluster', `--to=${new Date(targetMs).toISOString()}`, '--yes');
  await trial.recovered(2);
  expect(await values()).toEqual(['early']);
  await trial.command('restore', '--into-cluster', '--epoch=1', '--to=head', '--yes');
  await trial.recovered(3);
  expect(await values()).toEqual(['early', 'late']);
});

test('the members start again as they were if their data cannot be archived before a restore', async (context) => {
  const trial = await startRecoveryTrial(context);
  trial.start('--archive', trial.archive);
  const clients = await trial.startClients();
  const before = await trial.settled('three members');
  const target = await clients.awaitWrites(1);
  await trial.awaitArchived(await clients.awaitWrites(20));
  const restoring = trial.cli('restore', '--into-cluster', `--to=${target}`, '--yes');
  await trial.awaitStep('archive-disks');
  renameSync(trial.archive, `${trial.archive}.unmounted`);
  writeFileSync(trial.archive, '');
  expect((await restoring).code).toBe(1);
  const after = await trial.settled('the old members', ({ recovery }) => recovery === null);
  expectSameMembers(before, after);
  expect(after.record.recoveries).toMatchObject([
    { state: 'cancelled', reason: expect.stringContaining('archiv') },
  ]);
  expect(await clients.lostWrites()).toEqual([]);
});

const SNAPSHOT_PAIR = [`${TRIAL_NAME}/from-the-snapshot`, 'kept'] as const;

/** Returns the path of a file from `etcdctl snapshot save` that holds one key. */
async function saveSnapshot(binary: EtcdBinary, directory: string): Promise<string> {
  const file = join(directory, 'snapshot.db');
  const source = await startLoneEtcd(binary, mkdtempSync(join(directory, 'source-')));
  try {
    await source.etcd3.put(SNAPSHOT_PAIR[0]).value(SNAPSHOT_PAIR[1]);
    const etcdctl = join(dirname(binary.path), 'etcdctl');
    await promisify(execFile)(etcdctl, ['--endpoints', source.url, 'snapshot', 'save', file]);
  } finally {
    await source.stop();
  }
  return file;
}

test('--initial-snapshot loads a member’s db file in gzip, but not a file that changes after the check', async (context) => {
  const binary = scenarioEtcd();
  const trial = await startRecoveryTrial(context);
  const other = readFileSync(await saveSnapshot(binary, trial.directory));
  const [db = ''] = globSync(join(trial.directory, 'source-*/**/member/snap/db'));
  const checked = gzipSync(readFileSync(db));
  let [next, isRepaired]: [Buffer, boolean] = [checked, false];
  const { host } = await listening((_, response) => {
    response.end(next);
    next = isRepaired ? checked : other;
  });
  trial.start('--initial-snapshot', `http://${host}/db.gz`);
  await until('the change to be reported', PHASE_MS_MAX, async () =>
    (await trial.scheduler().view()).blocked.find(({ message }) => message.includes('has changed since')),
  );
  isRepaired = true;
  await trial.recovered(1);
  for (const seat of await trial.members()) expect([...(await keysOf(seat))]).toEqual([SNAPSHOT_PAIR]);
  await until('a warning in the log', PHASE_MS_MAX, () =>
    readFileSync(join(trial.directory, 'scheduler.log'), 'utf8').includes('The snapshot has no checksum'),
  );
});

test('--initial-snapshot loads a file, but only at the first start', async (context) => {
  const binary = scenarioEtcd();
  const trial = await startRecoveryTrial(context);
  const file = await saveSnapshot(binary, trial.directory);
  const args = ['--initial-snapshot', file];
  trial.start(...args);
  expect((await trial.recovered(1)).kind).toBe('initial-snapshot');
  const before = await trial.settled('three members');
  for (const seat of before.record.seats) expect([...(await keysOf(seat))]).toEqual([SNAPSHOT_PAIR]);

  const clients = await trial.startClients();
  await trial.scheduler().stop();
  rmSync(file);
  trial.start(...args);
  await trial.members();
  expectSameMembers(before, await trial.settled('the same members'));
  expect(readFileSync(join(trial.directory, 'scheduler.log'), 'utf8')).toContain(
    'ignoring --initial-snapshot',
  );
  expect(await clients.lostWrites()).toEqual([]);
});

test('a snapshot that is too new for the members’ etcd is loaded once a newer etcd is configured', async (context) => {
  const [older, newer] = [releaseOf(context, 5), releaseOf(context, 6)];
  const trial = await startRecoveryTrial(context);
  const args = ['--artifact=serve', '--initial-snapshot', await saveSnapshot(newer, trial.directory)];
  trial.start(...args, '--etcd-binary', older.path);
  const { message } = await until('the snapshot to be rejected', PHASE_MS_MAX, async () =>
    (await trial.scheduler().view()).blocked.find(({ code }) => code === 'recovery-impossible'),
  );
  expect(message).toContain('etcd 3.6 or newer');
  await trial.scheduler().stop();
  trial.start(...args, '--etcd-binary', newer.path);
  await trial.recovered(1);
  for (const seat of await trial.members()) expect([...(await keysOf(seat))]).toEqual([SNAPSHOT_PAIR]);
});

test('an archive starts a copy of its cluster, and brings the cluster itself back on a new Mesos', async (context) => {
  const original = await startRecoveryTrial(context);
  original.start('--archive', original.archive);
  await original.settled('three members');
  await original.awaitArchived(1n);
  const [leader] = await original.members();
  const { revision } = await withClient(leader, (client, signal) =>
    client.put(`${TRIAL_NAME}/archived`, 'kept', signal),
  );
  await original.awaitArchived(BigInt(revision));
  const keys = await keysOf(leader);
  await original.scheduler().kill();
  await original.mesos.close();

  const copy = await startRecoveryTrial(context);
  copy.start('--framework-name=copy', '--initial-snapshot', original.archive, '--archive', copy.archive);
  await copy.recovered(1);
  for (const seat of await copy.members()) expect(await keysOf(seat)).toEqual(keys);
  expect(copy.record().cluster).not.toBe(original.record().cluster);
  await copy.scheduler().stop();
  await copy.mesos.close();

  const successor = await startRecoveryTrial(context);
  const refused = await successor.start('--archive', original.archive).ended;
  expect(refused.stderr).toContain('--bootstrap=restore');
  const restore = ['--archive', original.archive, '--bootstrap=restore'];
  // The order key was lost with the state directory.
  expect((await successor.start(...restore).ended).stderr).toContain('--restore-with-new-ca');
  successor.start(...restore, '--restore-with-new-ca');
  const { file } = resultOf(await successor.recovered(2));
  expect(BigInt(file.headRevision)).toBeGreaterThanOrEqual(BigInt(revision) + REVISION_BUMP);
  for (const seat of await successor.members()) expect(await keysOf(seat)).toEqual(keys);
  outputOf(await runCli(['backup', 'verify', '--archive', original.archive]));
});
