import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { expect, type TestContext, test } from 'vitest';
import { clientUrlOf } from '../../../src/protocol/launch.ts';
import type { Seat } from '../../../src/protocol/record/seat.ts';
import { skipUnless, skipWithout } from '../../needs.ts';
import { PHASE_MS_MAX } from '../../production/trial.ts';
import { type RecoveryTrial, startRecoveryTrial } from '../../recovery/trial.ts';
import { until } from '../../wait.ts';
import { startLoad } from './load.ts';

/** Delays each sync of the member's write-ahead log, until the returned function is called. */
async function delayLog(context: TestContext, trial: RecoveryTrial, seat: Seat, delayMs: number) {
  const [pid] = trial.hosts.etcdPids(seat);
  const walOf = (): string | undefined =>
    readdirSync(`/proc/${pid}/fd`)
      .map((fd) => readlinkSync(`/proc/${pid}/fd/${fd}`))
      .find((path) => path.endsWith('.wal'));
  const wal = await until('the log to be open', PHASE_MS_MAX, walOf);
  const inject = ['-e', 'trace=fdatasync', '-e', `inject=fdatasync:delay_enter=${delayMs * 1000}`];
  const strace = spawn('strace', ['-f', '-qq', '-o', '/dev/null', '-p', `${pid}`, '-P', wal, ...inject]);
  const closed = once(strace, 'close');
  const release = async (): Promise<void> => {
    strace.kill('SIGKILL');
    await closed;
  };
  context.onTestFinished(release);
  const isTraced = (): boolean => !/TracerPid:\s0/.test(readFileSync(`/proc/${pid}/status`, 'utf8'));
  await until('strace to attach', PHASE_MS_MAX, () => isTraced() || strace.exitCode !== null);
  skipUnless(context, strace.exitCode === null, 'the permission to trace etcd');
  return release;
}

/** A cluster with an archive and a spare agent, under load through a proxy. */
async function world(context: TestContext, ...schedulerArgs: readonly string[]) {
  skipWithout(context, 'strace');
  const trial = await startRecoveryTrial(context, { agents: 4 });
  trial.start('--archive', trial.archive, ...schedulerArgs);
  await trial.settled('three members');
  await trial.awaitArchived(1n);
  const proxy = await trial.startProxy();
  await proxy.awaitServing(trial.record().seats.map(clientUrlOf));
  const load = startLoad(context, proxy.url, 6, 20);
  await load.awaitWrites();
  return { trial, proxy, load };
}

test('nothing relies on a member whose disk hangs, whichever it is, until it serves again', async (context) => {
  const { trial, proxy, load } = await world(context);
  // The archiver watches one of the followers, and any of the three may have become the leader by the last round.
  const [, ...followers] = await trial.members();
  for (const follower of [...followers, null]) {
    const seats = await trial.members();
    const hung = follower ?? seats[0];
    const release = await delayLog(context, trial, hung, 600_000);
    await proxy.awaitStatus('the clients to leave', ({ members }) =>
      members.some((one) => one.client === clientUrlOf(hung) && !one.usable && one.connections === 0),
    );
    await load.awaitWrites();
    await trial.awaitArchived(load.revisions[0]?.at(-1) ?? 0n);
    await until('the DNS name to go', PHASE_MS_MAX, () =>
      trial.record().seats.some(({ id, nameTask }) => id === hung.id && nameTask === null),
    );
    await trial.scheduler().kill();
    trial.start('--archive', trial.archive);
    await until('the next scheduler to blame the member', PHASE_MS_MAX, async () => {
      const { health, members } = await trial.scheduler().view();
      return health.healthyVoters === 2 && members.some(({ seat, problem }) => seat === hung.id && problem);
    });
    const refusal = await trial.cli('pod', 'pause', seats.find(({ id }) => id !== hung.id)?.slot ?? '');
    expect([refusal.code, refusal.stderr]).toEqual([1, expect.stringContaining('only 1 of 3 voters')]);
    await release();
    await proxy.awaitServing(seats.map(clientUrlOf));
  }
});

test('a member with a slow disk stays, and is replaced only if the disk hangs', async (context) => {
  const { trial, proxy, load } = await world(context, '--unreachable-timeout', '10s');
  const [, member] = await trial.members();
  const release = await delayLog(context, trial, member, 300);
  // A write through this member waits for at least one sync, so this takes longer than the timeout.
  await load.awaitWrites(60);
  expect(trial.record().seats.find(({ id }) => id === member.id)?.lost).toBeNull();
  expect((await proxy.status()).connections.ended['member-failing'] ?? 0).toBe(0);
  await release();
  await delayLog(context, trial, member, 600_000);
  await until('a successor', PHASE_MS_MAX, async () => {
    const { health, members } = await trial.scheduler().view();
    return health.state === 'healthy' && members.every(({ seat }) => seat !== member.id);
  });
  await load.awaitWrites();
});
