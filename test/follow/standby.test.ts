import { hostname } from 'node:os';
import { expect, test } from 'vitest';
import { freePorts } from '../wait.ts';
import type { FollowerProcess } from './follower-process.ts';
import { initialCluster, Member } from './member.ts';
import { expectServes } from './oracle.ts';
import { startTrial, type Trial } from './trial.ts';

/** As on control plane hosts, each follower knows only one member. */
async function startPair(trial: Trial): Promise<Record<'first' | 'second', FollowerProcess>> {
  const last = trial.members.at(-1) ?? expect.unreachable();
  const first = await trial.follow({ endpoints: trial.member.url });
  const second = await trial.launchFollower({ endpoints: last.url });

  await trial.ledger.writeDuring(() => second.awaitRole('standby'));
  return { first, second };
}

test.concurrent('a standby takes over from a killed writer, and hands back when it is stopped', async (context) => {
  const trial = await startTrial(context);
  const { first, second } = await startPair(trial);

  await trial.ledger.writeDuring(async () => {
    await first.kill();
    await trial.writeAndArchive(second);

    first.start();
    await first.awaitRole('standby');
    await second.stop();
    await first.awaitRole('writer');
  });

  await trial.expectComplete(first);
});

test.concurrent('a standby takes over from a frozen writer, which does no harm when it thaws', async (context) => {
  const trial = await startTrial(context);
  const { first, second } = await startPair(trial);

  await trial.ledger.writeDuring(async () => {
    first.signal('SIGSTOP');
    await trial.writeAndArchive(second);

    first.signal('SIGCONT');
    await first.awaitRole('standby');
  });

  await trial.expectComplete(second);
  expect(await trial.run('backup verify', { archive: trial.archive })).toContain('no problems found');
});

test.concurrent('a standby takes over from a writer that has lost its only member', async (context) => {
  const trial = await startTrial(context, { size: 3 });
  const { first, second } = await startPair(trial);
  const { member } = trial;

  await trial.ledger.writeDuring(async () => {
    await member.stop();
    await trial.writeAndArchive(second);

    await member.start();
    await first.awaitRole('standby');
  });

  await trial.expectComplete(second);
});

test.concurrent('three emptied members are restored from the pin, while both followers keep running', async (context) => {
  const trial = await startTrial(context, { size: 3 });
  const { members, archive } = trial;
  const { first, second } = await startPair(trial);
  const before = await trial.writeAndArchive(first);

  const empty = async (): Promise<void> => {
    await Promise.all(members.map((member) => member.stop()));
    for (const member of members) member.deleteData();
    trial.ledger.clear();
  };
  // Either follower may be the first to find its member again.
  const startAndFindWriter = async (wantedEpoch: number): Promise<FollowerProcess> => {
    await Promise.all(members.map((member) => member.start(initialCluster(members))));
    const { role } = await first.awaitView(
      `epoch ${wantedEpoch}`,
      (view) => view.epoch === wantedEpoch && view.role !== 'starting',
    );
    return role === 'writer' ? first : second;
  };

  await empty();
  await trial.writeAndArchive(await startAndFindWriter(2), 2);

  await empty();
  for (const { identity } of members) {
    const flags = { archive, ...identity, ...initialCluster(members), 'raise-by': '1000000000' };
    await expect(trial.run('restore', flags)).rejects.toThrow('--to pin:end-of-epoch-1');
    await trial.run('restore', { ...flags, to: 'pin:end-of-epoch-1' });
  }
  const writer = await startAndFindWriter(3);

  const raised = { ...before, revision: before.revision + 1_000_000_000, writes: [] };
  for (const member of members) await expectServes(member, raised);
  await trial.expectRestores(await trial.writeAndArchive(writer, 3), { to: 'head' });
});

test.concurrent('another cluster stays refused while the writer is away, until --take-over-epoch lifts that', async (context) => {
  const trial = await startTrial(context);
  const writer = await trial.follow();
  const stranger = await Member.create(context, trial.setUp);
  await stranger.start();

  const [port] = await freePorts(1);
  const own = { endpoints: stranger.url, 'state-dir': trial.path('stranger') };
  const flags = { ...own, ...trial.setUp.client, archive: trial.archive, port: String(port) };
  const refusal = { code: 2, stderr: expect.stringMatching(/separate\s+--archive.*--take-over-epoch\s+1/s) };
  await expect(trial.run('backup follow', flags)).rejects.toMatchObject(refusal);

  const before = await trial.writeAndArchive(writer);
  await writer.stop();
  await expect(trial.run('backup follow', flags)).rejects.toMatchObject(refusal);

  const successor = await trial.launchFollower({ ...own, 'take-over-epoch': '1' });
  await successor.awaitArchived(1, 2);
  await trial.expectRestores(before, { to: 'pin:end-of-epoch-1' });
});

test.concurrent('a standby shows the backups and their writer, and is not healthy once its member runs alone', async (context) => {
  const trial = await startTrial(context, { size: 3 });
  const { second } = await startPair(trial);
  const status = await trial.run('backup status', { scheduler: second.url });
  expect(status).toContain(`the follower on ${hostname().slice(0, 40)}`);
  expect(status).toMatch(/last full backup +\d{15}/);

  const member = trial.members.at(-1) ?? expect.unreachable();
  await member.stop();
  member.deleteData();
  await member.start();

  await second.awaitView(
    'the objection',
    ({ archive }) => archive.problem?.includes('are not archived') === true,
  );
  await second.awaitHealth(503);
});

test.concurrent('a standby goes on with the majority when the writer’s member starts alone without its data', async (context) => {
  const trial = await startTrial(context, { size: 3 });
  const { first, second } = await startPair(trial);
  const { member } = trial;
  await trial.writeAndArchive(first);

  await member.stop();
  member.deleteData();
  await member.start();
  await second.awaitRole('writer');
  await first.awaitView(
    'the objection',
    ({ archive }) => archive.problem?.includes('are not archived') === true,
  );

  await member.stop();
  await trial.expectComplete(second);
});
