import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, renameSync, rmSync, symlinkSync, unlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { openChannel } from '../../src/etcd/client.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { endpointAt } from '../member-access.ts';
import { awaitStatus } from '../production/advice.ts';
import { expectSameMembers, PHASE_MS_MAX } from '../production/trial.ts';
import { acceptedEtcds, scenarioEtcd } from '../real-etcd/binaries.ts';
import { putMethod } from '../real-etcd/kv-client.ts';
import { expectAccepted } from '../tls/etcdctl.ts';
import { clock, until } from '../wait.ts';
import { statusOf, withClient } from './clients.ts';
import { type RecoveryTrial, startRecoveryTrial } from './trial.ts';

/* A cluster falls ill although no disk is lost. The operator does what `status` says, or nothing. */

const MIB = 1024 ** 2;

async function restartWith(trial: RecoveryTrial, ...args: readonly string[]): Promise<void> {
  await trial.scheduler().stop();
  trial.start(...args);
}

test('members that are killed for memory get a larger --mem without a quorum, and return once their disks are mounted', async (context) => {
  const trial = await startRecoveryTrial(context);
  // The local Mesos limits nothing, so this program stands in for the kernel.
  const [program, grown] = [join(trial.directory, 'etcd'), join(trial.directory, 'grown')];
  const isTooSmall = `[ "$1" != --version ] && [ -e ${grown} ] && [ "\${GOMEMLIMIT%MiB}" -lt 200 ]`;
  const script = `#!/bin/sh\n${isTooSmall} && kill -9 $$\nexec ${scenarioEtcd(acceptedEtcds()).path} "$@"\n`;
  writeFileSync(program, script, { mode: 0o755 });
  trial.start('--etcd-binary', program);
  const clients = await trial.startClients();
  const before = await trial.inStage('closed');

  writeFileSync(grown, '');
  trial.hosts.signalEtcd('SIGKILL', ...before.record.seats);
  await awaitStatus(trial, 'exceeding its 256 MiB of memory (--mem). Raise `--mem`');
  await restartWith(trial, '--etcd-binary', program, '--mem', '64GiB');
  const advice = await awaitStatus(trial, 'has no room for 0.1 CPUs and 65536 MiB of memory');
  expect(advice).toContain('or ask for less');
  expect(advice).not.toMatch(/Raise `?--mem/);
  // A recovery would not wait for the disks that are unmounted below.
  await restartWith(trial, '--etcd-binary', program, '--mem', '384', '--auto-reseed=false');
  expectSameMembers(before, await trial.settled('the cured members'));

  const [, ...unmounted] = await trial.members();
  const volumes = unmounted.map(trial.volumeOf);
  const aside = (at: number): string => join(trial.directory, `disk-${at}`);
  await trial.hosts.powerOff(...unmounted);
  for (const [at, volume] of volumes.entries()) {
    renameSync(volume, aside(at));
    mkdirSync(volume);
  }
  await trial.hosts.powerOn(...unmounted);
  await awaitStatus(
    trial,
    'Mount the disk. If the member does not recover, run `member restart` with `--force`',
  );

  // A stopped supervisor cannot notice its disk first. The other disk stays away, so its member is replaced.
  const [relaunched] = trial.record().seats.filter(({ id }) => id === unmounted[0].id) as [Seat];
  trial.hosts.signalSupervisor('SIGSTOP', relaunched);
  const volume = trial.volumeOf(relaunched);
  rmSync(volume, { recursive: true });
  renameSync(aside(0), volume);
  await trial.command('pod', 'restart', relaunched.slot, '--force', '--no-wait');
  trial.hosts.signalSupervisor('SIGCONT', relaunched);

  await clients.awaitWrites(10);
  const { epoch, seats } = (await trial.settled('three members')).record;
  expect(epoch.token).toBe(before.record.epoch.token);
  expect(seats.map(({ id }) => id)).toContain(unmounted[0].id);
  expect(await clients.lostWrites()).toEqual([]);
});

test('a cluster whose hosts all get new addresses comes back with every write, without an archive', async (context) => {
  const trial = await startRecoveryTrial(context);
  trial.start();
  const clients = await trial.startClients();
  const seats = await trial.members();
  await trial.hosts.powerOff(...seats);
  await until('Mesos to forget the old addresses', PHASE_MS_MAX, async () =>
    (await trial.scheduler().view()).recovery?.outlook?.members.every(({ fate }) => fate === 'unreachable'),
  );
  await Promise.all(
    seats.map((seat, at) => trial.mesos.restartAgent(trial.agentOf(seat), `127.0.2.${at + 1}`)),
  );
  expect(await trial.recovered(2)).toMatchObject({ by: null, result: { loss: { kind: 'complete' } } });
  expect(
    trial
      .record()
      .seats.map(({ host }) => host)
      .toSorted(),
  ).toEqual(['127.0.2.1', '127.0.2.2', '127.0.2.3']);
  expect(await clients.lostWrites()).toEqual([]);
  await expectAccepted(await trial.issue('alice'), trial.record().seats);
});

test('an absent archive and a full spool do not fill the quota, and the archive has a gap afterwards', async (context) => {
  const trial = await startRecoveryTrial(context);
  const args = [
    ...['--archive', trial.archive, '--archive-spool-size=1MiB'],
    ...['--quota-backend-bytes=48MiB', '--auto-compaction-retention=1s'],
  ];
  trial.start(...args);
  const [leader] = await trial.members();
  await trial.awaitArchived(1n);
  await trial.scheduler().stop();
  renameSync(trial.archive, `${trial.archive}.away`);
  symlinkSync(join(trial.directory, 'not/mounted'), trial.archive);
  trial.start(...args);

  // The spool is compressed, and would hold any number of equal values.
  const value = (): string => randomBytes(MIB / 16).toString('hex');
  const put = () => withClient(leader, (client, signal) => client.put('history', value(), signal));
  for (let writtenMb = 0; writtenMb < 64; writtenMb += 1 / 8) {
    await put();
    // The last fifth of so small a quota is written faster than any compaction. Small writes update etcd's figure.
    // The free pages of a fragmented file may not fit a value, so half of it must be free.
    await until('a compaction', PHASE_MS_MAX, async () => {
      await withClient(leader, (client, signal) => client.put('small', '', signal));
      const { dbSizeBytes, dbSizeInUseBytes } = await statusOf(leader);
      return dbSizeBytes < 39 * MIB || dbSizeInUseBytes < 20 * MIB;
    });
  }
  expect(trial.story().filter((text) => text.includes('NOSPACE'))).toEqual([]);

  unlinkSync(trial.archive);
  renameSync(`${trial.archive}.away`, trial.archive);
  await trial.awaitArchived(BigInt((await put()).revision));
  expect((await trial.scheduler().view()).archive?.gaps).toContainEqual(
    expect.objectContaining({ reason: 'compacted' }),
  );
});

test('a flag that etcd rejects stops the update at one member, which serves, and can be taken back', async (context) => {
  const trial = await startRecoveryTrial(context);
  trial.start();
  const clients = await trial.startClients();
  const flags = () => trial.record().seats.flatMap(({ pinned }) => pinned.etcd.flags ?? []);
  await restartWith(trial, '--etcd-flags', '--max-txn-ops=1024 --max-txn-opps=1');
  await awaitStatus(
    trial,
    'the update stopped: etcd runs without --max-txn-opps=1: flag provided but not defined',
  );
  await trial.settled('all members to serve');
  await awaitStatus(trial, 'flag-not-used');
  expect(flags()).toHaveLength(1);
  await restartWith(trial);
  await trial.settled('the flags to be gone', ({ rollout }) => rollout === null);
  expect(flags()).toEqual([]);
  expect(await clients.lostWrites()).toEqual([]);
});

test('a value of 8 MiB passes the proxy, the archive, the undo, and a recovery from a disk and from the archive', async (context) => {
  const trial = await startRecoveryTrial(context);
  trial.start('--archive', trial.archive);
  await trial.inStage('closed');
  // A new epoch has no proven loss bound in its first seconds, so an automatic recovery might ask after all.
  const args = ['--archive', trial.archive, '--auto-reseed=false'];
  await restartWith(trial, ...args, '--etcd-flags', `--max-request-bytes=${10 * MIB}`);
  await trial.settled('the flag to be rolled out', ({ seats }) =>
    seats.every(({ pinned }) => pinned.etcd.flags),
  );
  const { url } = await trial.startProxy();
  const etcdctl = async (...args: readonly string[]): Promise<string> => {
    const all = ['--endpoints', url, '--dial-timeout=30s', '--command-timeout=30s', ...args];
    return (await promisify(execFile)('etcdctl', all, { maxBuffer: 16 * MIB })).stdout.trim();
  };
  const value = randomBytes(4 * MIB).toString('hex');
  const isStored = async (): Promise<boolean> =>
    (await etcdctl('get', '/large', '--print-value-only')) === value;
  // etcdctl sends at most 2 MiB.
  const { call, close } = openChannel(endpointAt(url), clock, { 'grpc.max_send_message_length': -1 });
  const { revision } = await call(
    putMethod,
    { key: '/large', value },
    AbortSignal.timeout(PHASE_MS_MAX),
  ).finally(close);
  expect(await etcdctl('del', '/large')).toBe('1');
  await trial.awaitArchived(BigInt(revision) + 1n);
  await trial.command('backup', 'undo', '/large', '--to', revision, '--archive', trial.archive, '--yes');
  expect(await isStored()).toBe(true);
  await trial.awaitArchived(BigInt(revision) + 2n);

  for (const epoch of [2, 3]) {
    const lost = (await trial.members()).slice(0, epoch);
    await trial.hosts.powerOff(...lost);
    await trial.hosts.replace(...lost);
    await trial.awaitOutlook('asking');
    await trial.command('recover', '--yes');
    const { result } = await trial.recovered(epoch);
    expect([result?.sourceSeat === null, await isStored()]).toEqual([lost.length === 3, true]);
  }
});
