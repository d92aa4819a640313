import { expect, test } from 'vitest';
import { SEED } from '../seed.ts';
import { createChance } from '../sim/prng.ts';
import { clock, until } from '../wait.ts';
import { initialCluster, type Member } from './member.ts';
import { WAIT_MS_MAX } from './server.ts';
import { startTrial } from './trial.ts';

test.concurrent('a follower that is killed at random moments misses no write', async (context) => {
  const random = createChance(SEED).stream('kills');
  const trial = await startTrial(context);
  const follower = await trial.launchFollower();

  await trial.ledger.writeDuring(async () => {
    for (let kills = 0; kills < 12; kills += 1) {
      // The first kills meet a new archive, and every third meets a log that is being written.
      if (kills % 3 === 2) await follower.awaitArchived(await trial.revision());
      else await follower.awaitView('an answer', () => true);

      await clock.sleep(random.between(0, 150 * (kills + 1)));
      await follower.kill();
      follower.start();
    }
  });

  await trial.expectComplete(follower);
  expect(await trial.run('backup verify', { archive: trial.archive })).toContain('no problems found');
});

test.concurrent('no write is missed while every member is restarted, and then replaced', async (context) => {
  const trial = await startTrial(context, { size: 3 });
  const follower = await trial.follow();

  await trial.ledger.writeDuring(async () => {
    for (const member of trial.members) {
      await member.stop('SIGTERM');
      await member.start();
    }

    for (const member of trial.members) {
      const { header } = await member.status();
      await member.stop();
      member.deleteData();

      // etcd refuses these changes until its members have been connected for five seconds.
      const { cluster } = trial.member.client;
      await until('the removal', WAIT_MS_MAX, () => cluster.memberRemove({ ID: header.member_id }));
      await until('the new member', WAIT_MS_MAX, () => cluster.memberAdd({ peerURLs: [member.peerUrl] }));
      await member.start({ ...initialCluster(trial.members), 'initial-cluster-state': 'existing' });
    }
  });

  await trial.expectComplete(follower);
});

test.concurrent('no write is missed when the leader is lost, and then the quorum', async (context) => {
  const trial = await startTrial(context, { size: 3 });
  const follower = await trial.follow();

  await trial.ledger.writeDuring(async () => {
    const first = await killLeader(trial.members);
    await trial.writeAndArchive(follower);

    const second = await killLeader(trial.members);
    await follower.awaitHealth(503);
    await Promise.all([first.start(), second.start()]);
  });

  await trial.expectComplete(follower);
  await follower.awaitHealth(200);
});

test.concurrent('the follower leaves a frozen member, whichever it is', async (context) => {
  const trial = await startTrial(context, { size: 3 });
  const follower = await trial.follow();

  for (const member of trial.members) {
    const thaw = member.freeze();
    await trial.writeAndArchive(follower);
    thaw();
  }

  await trial.expectComplete(follower);
});

async function killLeader(members: readonly Member[]): Promise<Member> {
  const found = await until('a leader', WAIT_MS_MAX, async () => {
    for (const member of members.filter(({ isRunning }) => isRunning)) {
      const { header, leader } = await member.status();
      if (header.member_id === leader) return member;
    }
    return null;
  });

  await found.stop();
  return found;
}

test.concurrent('a compaction in the follower’s absence leaves a reported gap, and both sides restore', async (context) => {
  const trial = await startTrial(context);
  const follower = await trial.follow();
  const before = await trial.writeAndArchive(follower);

  await follower.stop();
  await trial.ledger.write(30);
  await trial.compact();
  const compacted = await trial.revision();

  follower.start();
  const { archive } = await follower.awaitArchived(compacted);
  const after = await trial.writeAndArchive(follower);

  expect(archive.gaps).toMatchObject([{ reason: 'compacted', from: String(before.revision + 1) }]);
  expect(await trial.run('backup list', { archive: trial.archive })).toContain('unchecked');
  expect(await trial.listRanges()).toMatchObject([
    { epoch: 1, to: before.revision },
    { epoch: 1, from: compacted, to: after.revision },
  ]);

  await trial.expectRestores(before, { to: String(before.revision) });
  await trial.expectRestores(after);
  const inGap = {
    archive: trial.archive,
    to: String(before.revision + 1),
    'snapshot-file': trial.path('gap.db'),
  };
  await expect(trial.run('restore', inGap)).rejects.toMatchObject({ code: 1 });
});

test.concurrent('a compaction of archived revisions leaves no gap', async (context) => {
  const trial = await startTrial(context);
  const follower = await trial.follow();
  await trial.writeAndArchive(follower);

  await follower.stop();
  await trial.compact();
  await trial.ledger.write(30);
  follower.start();

  await trial.expectComplete(follower);
});
