import { expect, test } from 'vitest';
import { createEtcdClient } from '../../src/etcd/client.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import { endpointAt } from '../member-access.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { clock, runUntilStopped, until } from '../wait.ts';
import { startRecoveryTrial } from './trial.ts';

/** As in Kubernetes, each compaction goes up to the revision of the previous round. */
const COMPACT_EVERY_MS = 5_000;

test('a new epoch is archived without a gap while a client compacts every five seconds', async (context) => {
  const trial = await startRecoveryTrial(context);
  trial.start('--archive', trial.archive, '--auto-reseed-max-loss', '1h');
  const clients = await trial.startClients();
  const [leader, follower, survivor] = await trial.members();
  const etcd = createEtcdClient(endpointAt(clientUrlOf(survivor)), clock);
  let [previous, compacted] = ['1', 0n];
  const stop = runUntilStopped(async (signal) => {
    for (; !signal.aborted; await clock.sleep(COMPACT_EVERY_MS, signal)) {
      const target = previous;
      try {
        previous = (await etcd.status(signal)).revision;
        await etcd.compact(target, false, signal);
        compacted = BigInt(target);
      } catch {
        // There is no quorum, or the recovery has compacted this revision already.
      }
    }
    etcd.close();
  });
  context.onTestFinished(stop);
  await trial.hosts.powerOff(leader, follower);
  await trial.hosts.replace(leader, follower);
  const first = BigInt((await trial.recovered(2)).result?.file.headRevision ?? 0);
  await until('a compaction in the new epoch', PHASE_MS_MAX, () => compacted > first);
  await trial.awaitArchived(await clients.awaitWrites(10));
  const { archive } = await trial.scheduler().view();
  expect(archive?.gaps.filter(({ to }) => BigInt(to) > first)).toEqual([]);
  await trial.command('backup', 'status');
});
