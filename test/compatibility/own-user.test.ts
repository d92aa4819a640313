import { spawnSync } from 'node:child_process';
import { chmodSync, globSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { ownIdOf } from '../../src/protocol/member-user.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { PROGRAM } from '../built-program.ts';
import { agentNames, smallAgents } from '../e2e/small-agents.ts';
import { skipUnless } from '../needs.ts';
import { type RecoveryTrial, startRecoveryTrial } from '../recovery/trial.ts';
import { releasedProgram, SHARED_USER_BY_DEFAULT } from './released-program.ts';

const NOBODY = 65_534;

/** The IDs that own a file of the volume, or run a process of the seat. */
function ownersOf(trial: RecoveryTrial, seat: Seat): readonly number[] {
  const volume = trial.volumeOf(seat);
  const files = [volume, ...globSync(join(volume, '**'))];

  const grep = spawnSync('grep', ['-lsa', seat.id, ...globSync('/proc/[0-9]*/environ')], {
    encoding: 'utf8',
  });
  const processes = grep.stdout
    .trim()
    .split('\n')
    .map((file) => dirname(file));
  expect(processes.length, 'the supervisor and etcd').toBeGreaterThanOrEqual(2);

  const found = [...files, ...processes].flatMap((path) => statSync(path, { throwIfNoEntry: false }) ?? []);
  return [...new Set(found.map(({ uid }) => uid))];
}

function findsAsNobody(volume: string, text: string): boolean {
  return spawnSync('grep', ['-rqa', text, volume], { uid: NOBODY, gid: NOBODY }).status === 0;
}

test('a cluster of 0.10 goes from nobody to its own user while a client writes', async (context) => {
  skipUnless(context, process.getuid?.() === 0, 'root');
  const released = await releasedProgram(context, SHARED_USER_BY_DEFAULT);
  const agents = smallAgents(agentNames(3)).map((agent) => ({ ...agent, switchesUser: true }));
  const trial = await startRecoveryTrial(context, {
    agents,
    environment: { ETCD_MESOS_ARTIFACT: '', ETCD_MESOS_USER: '' },
  });
  chmodSync(trial.directory, 0o755);

  const args = [`--order-key-file=${join(trial.directory, 'order-key.pem')}`];
  const restart = async (program: string, user: string): Promise<void> => {
    expect(await trial.scheduler().stop()).toBe(0);
    trial.startBuilt(program, ...args, `--user=${user}`);
    await trial.members();
  };
  const risks = async (): Promise<readonly string[]> => {
    const { warnings } = await trial.scheduler().view();
    return warnings.filter(({ code }) => code === 'open-by-default').map(({ message }) => message);
  };

  trial.startBuilt(released, ...args, '--user=nobody');
  const before = await trial.inStage('closed');
  const writer = await trial.startWriter();
  await writer.awaitWrite();
  expect(before.record.seats.map((seat) => ownersOf(trial, seat))).toEqual([[NOBODY], [NOBODY], [NOBODY]]);
  expect(
    before.record.seats.every((seat) => findsAsNobody(trial.volumeOf(seat), before.record.cluster)),
  ).toBe(true);

  // The upgrade alone changes nothing, and can be taken back.
  await restart(PROGRAM, 'nobody');
  expect(await risks()).toEqual([expect.stringMatching(/members run as nobody.*--user[ =]own/)]);
  await restart(released, 'nobody');

  await restart(PROGRAM, 'own');
  const watch = trial.watchMembership();
  for (const count of [1, 2, 3])
    await trial.settled(
      `${count} moves`,
      ({ seats }) => seats.filter(({ user }) => user === 'own').length >= count,
    );
  expect(await watch.stop(), 'one successor at a time joins beside its voter').toMatchObject({
    membersMax: 4,
    lostMax: 1,
  });

  // Without its state, the scheduler learns the seats' user from Mesos.
  expect(await trial.scheduler().stop()).toBe(0);
  trial.deleteState();
  trial.startBuilt(PROGRAM, ...args);
  await trial.members();
  expect(trial.record()).toMatchObject({
    user: 'own',
    seats: [{ user: 'own' }, { user: 'own' }, { user: 'own' }],
  });

  await writer.awaitWrite();
  await writer.stop();
  const after = await trial.inStage('closed');
  const id = ownIdOf(after.record.cluster);
  expect(after.record.seats.map((seat) => ownersOf(trial, seat))).toEqual([[id], [id], [id]]);
  expect(after.record.seats.some((seat) => findsAsNobody(trial.volumeOf(seat), before.record.cluster))).toBe(
    false,
  );
  expect(await risks()).toEqual([]);
  await trial.expectAllWrites(after, writer.ledger);
});
