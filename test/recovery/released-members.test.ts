import { expect, test } from 'vitest';
import { readPin } from '../../src/protocol/artifact-pin.ts';
import { FIRST, releasedProgram } from '../compatibility/released-program.ts';
import { releaseOf } from '../operations/releases.ts';
import { statusOf } from './clients.ts';
import { loseMajority, startRecoveryTrial } from './trial.ts';

test('members of the first release recover with their own etcd version, and can be updated afterwards', async (context) => {
  const [older, newer] = [releaseOf(context, 4), releaseOf(context, 5)];
  const released = await releasedProgram(context, FIRST);
  // The release can subscribe only to its own local Mesos.
  const trial = await startRecoveryTrial(context, { program: [process.execPath, released], isOpen: true });
  const versions = async (): Promise<readonly string[]> =>
    (await Promise.all(trial.record().seats.map(statusOf))).map(({ version }) => version);
  const args = ['--artifact=serve', '--archive', trial.archive];
  trial.startBuilt(released, ...args, '--etcd-binary', older.path);
  const clients = await trial.startClients();
  await trial.scheduler().stop();
  trial.start(...args, '--etcd-binary', newer.path);
  await trial.members();
  await trial.awaitArchived(await clients.awaitWrites(50));

  await loseMajority(trial, clients);
  expect(await versions()).toEqual(Array(3).fill(older.version.text));

  await trial.command('update', 'start');
  await trial.settled(
    'the update',
    ({ rollout, seats }) =>
      rollout === null && seats.every(({ pinned }) => readPin(pinned.artifact).supervisor === undefined),
  );
  expect(await versions()).toEqual(Array(3).fill(newer.version.text));
  expect(await clients.lostWrites()).toEqual([]);
});
