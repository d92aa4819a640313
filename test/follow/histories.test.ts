import { describe, expect, type TestContext, test } from 'vitest';
import { releaseFrom } from '../operations/releases.ts';
import { freePorts } from '../wait.ts';
import type { FollowerProcess } from './follower-process.ts';
import type { Member } from './member.ts';
import { type Moment, readMoment } from './oracle.ts';
import { startTrial, type Trial } from './trial.ts';

/* What operators do to an etcd. All of it keeps the cluster ID, so the follower has to find out what has happened. */

interface Change {
  readonly name: string;
  /** Gets the stopped member and a snapshot that lacks its last six revisions, and starts the member. */
  readonly apply: (member: Member, snapshot: string, trial: Trial) => Promise<void>;
  /** The counters that are lower afterwards. This shows that the test reaches its case. */
  readonly lowers: readonly ('revision' | 'index')[];
}

const SAME_HISTORY: readonly Change[] = [
  { name: 'a restart', lowers: [], apply: (member) => member.start() },
  {
    name: '--force-new-cluster',
    lowers: [],
    apply: (member) => member.start({ 'force-new-cluster': 'true' }),
  },
];

const OTHER_HISTORY: readonly Change[] = [
  {
    name: 'a restore',
    lowers: ['revision', 'index'],
    apply: async (member, snapshot) => {
      await member.restore(snapshot);
      await member.start();
    },
  },
  { name: 'a restore and 8 writes', lowers: ['index'], apply: restoreAnd(({ ledger }) => ledger.write(8)) },
  { name: 'a restore and 150 writes', lowers: [], apply: restoreAnd(({ ledger }) => ledger.write(150)) },
  {
    name: 'a restore with --bump-revision',
    lowers: ['index'],
    apply: async (member, snapshot) => {
      await member.restore(snapshot, { 'bump-revision': '1000000000', 'mark-compacted': 'true' });
      await member.start();
    },
  },
  {
    name: 'a deleted data directory',
    lowers: ['revision', 'index'],
    apply: async (member) => {
      member.deleteData();
      await member.start();
    },
  },
];

const WITHOUT_TRACE: Change = {
  name: 'a restore, 150 writes and a compaction',
  lowers: [],
  apply: restoreAnd(async (trial) => {
    await trial.ledger.write(150);
    await trial.compact();
  }),
};

/** The work goes through another port, so that even a running follower sees only its result. */
function restoreAnd(work: (trial: Trial) => Promise<void>): Change['apply'] {
  return async (member, snapshot, trial) => {
    const { url } = member;
    const [port] = await freePorts(1);

    await member.restore(snapshot);
    member.url = `https://127.0.0.1:${port}`;
    await member.start();
    await work(trial);

    await member.stop('SIGTERM');
    member.url = url;
    await member.start();
  };
}

async function applyChange(
  context: TestContext,
  change: Change,
  isStopped: boolean,
): Promise<{ trial: Trial; follower: FollowerProcess; earlier: Moment; before: Moment }> {
  // The etcdctl of Debian's 3.4 has no --bump-revision.
  const trial = await startTrial(context, { etcd: releaseFrom(context, 5) });
  const follower = await trial.follow();
  const { member } = trial;

  await trial.ledger.write(5);
  await member.etcdctl('snapshot', 'save', trial.path('earlier.db'));
  const earlier = await readMoment(member, trial.ledger.writes);
  const before = await trial.writeAndArchive(follower);
  if (isStopped) await follower.stop();

  const old = await member.status();
  await member.stop('SIGTERM');
  if (!SAME_HISTORY.includes(change)) trial.ledger.clear();
  await change.apply(member, trial.path('earlier.db'), trial);

  const { header, raftIndex } = await member.status();
  expect(header.cluster_id).toBe(old.header.cluster_id);
  expect(Number(header.revision) < before.revision).toBe(change.lowers.includes('revision'));
  expect(Number(raftIndex) < Number(old.raftIndex)).toBe(change.lowers.includes('index'));

  if (isStopped) follower.start();
  return { trial, follower, earlier, before };
}

describe.concurrent.for([
  { state: 'running', isStopped: false },
  { state: 'stopped', isStopped: true },
])('with a $state follower', ({ isStopped }) => {
  test.for(SAME_HISTORY)('$name continues the epoch', async (change, context) => {
    const { trial, follower } = await applyChange(context, change, isStopped);
    await trial.expectComplete(follower);
  });

  test.for(OTHER_HISTORY)('$name begins an epoch, and pins the moment before', async (change, context) => {
    const { trial, follower, earlier, before } = await applyChange(context, change, isStopped);
    const first = await trial.revision();
    const { endPins } = await follower.awaitArchived(first, 2);
    const after = await trial.writeAndArchive(follower, 2);

    expect(endPins).toMatchObject([{ name: 'end-of-epoch-1' }]);
    expect(await trial.listRanges()).toMatchObject([
      { epoch: 1, to: before.revision },
      { epoch: 2, from: first, to: after.revision },
    ]);
    await trial.expectRestores(earlier, { epoch: '1', to: String(earlier.revision) });
    await trial.expectRestores(before, { to: 'pin:end-of-epoch-1' });
    await trial.expectRestores(after, { to: 'head' });
  });

  test(`${WITHOUT_TRACE.name} leave a gap, which no restore crosses`, async (context) => {
    const { trial, follower, before } = await applyChange(context, WITHOUT_TRACE, isStopped);
    const first = await trial.revision();
    await follower.awaitArchived(first);
    const after = await trial.writeAndArchive(follower);

    expect(await trial.listRanges()).toMatchObject([
      { epoch: 1, to: before.revision },
      { epoch: 1, from: first, to: after.revision },
    ]);
    await trial.expectRestores(before, { to: String(before.revision) });
    await trial.expectRestores(after);
  });
});
