import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { releaseFrom } from '../../operations/releases.ts';
import { PHASE_MS_MAX } from '../../production/trial.ts';
import { statusOf, withClient } from '../../recovery/clients.ts';
import { startRecoveryTrial } from '../../recovery/trial.ts';
import { until } from '../../wait.ts';

/** More than the 5,000 entries that etcd keeps for a follower, so the thawed member gets a snapshot. */
const WRITES = 6_400;
const WRITERS = 64;

test('a member that has installed a snapshot accepts writes, although nobody else writes', async (context) => {
  const etcd = releaseFrom(context, 5);
  // In a closed cluster, the leader's supervisor adds an entry every two seconds.
  const trial = await startRecoveryTrial(context, { isOpen: true });
  trial.start(`--etcd-binary=${etcd.path}`, '--snapshot-count=100');
  await trial.settled('three members');
  const [leader, follower] = await trial.members();
  const { leaderId } = await statusOf(leader);
  trial.hosts.freeze(leader);
  await until(
    'a new leader',
    PHASE_MS_MAX,
    async () => ![leaderId, null].includes((await statusOf(follower)).leaderId),
  );
  await withClient(follower, async (client) => {
    const signal = () => AbortSignal.timeout(PHASE_MS_MAX);
    for (let count = 0; count < WRITES; count += WRITERS)
      await Promise.all(Array.from({ length: WRITERS }, () => client.put('key', '', signal())));
  });
  const { revision } = await statusOf(follower);
  trial.hosts.thaw(leader);
  await until('the snapshot', PHASE_MS_MAX, async () => (await statusOf(leader)).revision === revision);
  await until('a write', PHASE_MS_MAX, () =>
    withClient(leader, (client, signal) => client.put('key', '', signal)),
  );
  const logs = globSync(join(trial.mesos.directory, 'agents', leader.hostname, '**/std{out,err}'));
  expect(logs.map((file) => readFileSync(file, 'utf8')).join()).toContain('the applied index is stale');
});
