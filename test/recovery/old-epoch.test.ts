import { spawn } from 'node:child_process';
import { existsSync, openSync, readFileSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import { expectNoLeftovers } from '../production/leftovers.ts';
import { expectSameMembers, PHASE_MS_MAX } from '../production/trial.ts';
import { until } from '../wait.ts';
import { keysOf, statusOf, TRIAL_NAME, withClient } from './clients.ts';
import { startRecoveryTrial } from './trial.ts';

/** Returns a function that starts a copy of this process, and kills the copy when `signal` aborts. */
function rememberProcess(pid: number): (signal: AbortSignal) => void {
  const [, ...args] = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0').slice(0, -1);
  const [program, cwd] = [readlinkSync(`/proc/${pid}/exe`), readlinkSync(`/proc/${pid}/cwd`)];
  // etcd's key is in a file without a name.
  const keyFile = openSync(`/proc/${pid}/fd/3`, 'r');

  return (signal) => {
    spawn(program, args, {
      cwd,
      env: {},
      stdio: ['ignore', 'ignore', 'ignore', keyFile],
      signal,
      killSignal: 'SIGKILL',
    }).on('error', () => undefined);
  };
}

test('the processes and volumes of an old epoch return without harm, and an uninstall removes them', async (context) => {
  const trial = await startRecoveryTrial(context, { agents: 5 });
  const { hosts } = trial;
  trial.start();
  const clients = await trial.startClients();
  const [leader, follower, survivor] = await trial.members();
  const oldProcesses = hosts.etcdPids(leader, follower).map(rememberProcess);
  const held = await trial.heldRevision(survivor);
  await hosts.powerOff(survivor);
  await clients.awaitWrites(100);
  await hosts.powerOff(leader, follower);
  await hosts.powerOn(survivor);
  await until('the survivor to be the only member present', PHASE_MS_MAX, async () => {
    const { members } = await trial.awaitOutlook('waiting');
    return members.every(({ slot, fate }) => fate === (slot === survivor.slot ? 'present' : 'unreachable'));
  });
  await trial.command('recover', '--yes', '--host-off', leader.hostname, '--host-off', follower.hostname);
  const report = await trial.recovered(2);
  const lost = await clients.expectReportedLoss(report, held);
  expect(lost.length).toBeGreaterThanOrEqual(100);
  const recovered = await trial.settled('the new epoch');

  // The old majority elects a leader, which sends its entries to the survivor's unchanged peer port.
  const oldMajority = new AbortController();
  context.onTestFinished(() => oldMajority.abort());
  for (const start of oldProcesses) start(oldMajority.signal);
  const key = `${TRIAL_NAME}/in-the-old-epoch`;
  await until('the old majority to accept a write', PHASE_MS_MAX, () =>
    withClient(leader, (client, signal) => client.put(key, '', signal)),
  );
  expect((await statusOf(leader)).clusterId).toBe(report.oldEpoch?.clusterId);
  expect(await clients.lostWrites()).toEqual([]);
  expect((await keysOf(survivor)).has(key)).toBe(false);
  expect((await trial.scheduler().view()).endpoints.client).not.toContain(clientUrlOf(leader));
  oldMajority.abort();

  await hosts.powerOn(leader, follower);
  await until(
    'both disks to be examined',
    PHASE_MS_MAX,
    () => trial.record().recoveries[0]?.lateDisks.filter(({ found }) => found !== null).length === 2,
  );
  const { lateDisks } = await trial.recovered(2);
  for (const seat of [leader, follower]) {
    const { kept, found } = lateDisks.find((disk) => disk.seat === seat.id) ?? {};
    expect(kept).toBe(true);
    expect(found?.changes).toBeGreaterThan(lost.length);
    expect(found?.keys).toContain(lost[0]?.key);
    expect(existsSync(join(trial.volumeOf(seat), `${found?.snapshot}`))).toBe(true);
    await expect(statusOf(seat)).rejects.toMatchObject({ code: 'unavailable' });
  }
  await trial.command('recovery', 'discard', leader.id, '--yes');
  await until(
    'the volume to be destroyed',
    PHASE_MS_MAX,
    async () => !(await trial.reservations()).has(leader.id),
  );
  expect((await trial.reservations()).has(follower.id)).toBe(true);
  expectSameMembers(recovered, await trial.settled('the new epoch'));
  expect(await clients.lostWrites()).toEqual([]);

  await clients.stop();
  const view = await trial.scheduler().view();
  await trial.command('uninstall', '--destroy-data');
  await expectNoLeftovers(trial.mesos, view, []);
});
