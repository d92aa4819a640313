import type { PublishedView } from '../../src/protocol/api/view.ts';
import { hostsOf } from '../../test/recovery/hosts.ts';
import type { OurCluster } from '../our-cluster.ts';
import { untilHealthy } from '../timed-cluster.ts';

export type ScheduledJob = 'backup' | 'test';
type Job = ScheduledJob | 'hash';

/** Restarts the scheduler with a schedule for one job at this whole minute. Returns a view from before the job. */
export async function scheduleJob(
  cluster: OurCluster,
  job: ScheduledJob,
  atMs: number,
): Promise<PublishedView> {
  const before = await awaitOpenArchive(cluster);
  const at = new Date(atMs);
  const option = job === 'backup' ? '--archive-full-schedule' : '--archive-verify-schedule';
  await cluster.restartScheduler(`${option}=${at.getUTCMinutes()} ${at.getUTCHours()} * * *`);
  await awaitOpenArchive(cluster);
  return before;
}

/** Waits until a job of this kind has ended since the view `before`. Returns the last view in which none had. */
export async function awaitJob(cluster: OurCluster, job: Job, before: PublishedView): Promise<PublishedView> {
  const lastOf = ({ archive }: PublishedView): unknown =>
    ({
      backup: archive?.lastFull?.name,
      hash: archive?.lastProof?.atMs,
      test: archive?.lastVerification?.atMs,
    })[job];
  let unfinished = before;
  await cluster.awaitView(`a ${job}`, (view) => {
    const hasEnded = lastOf(view) !== lastOf(before);
    if (!hasEnded) unfinished = view;
    return hasEnded;
  });
  return unfinished;
}

/** Waits for the end of the backup that runs, or else of the next. */
export async function awaitNextBackup(cluster: OurCluster): Promise<void> {
  await awaitJob(cluster, 'backup', await awaitOpenArchive(cluster));
}

const awaitOpenArchive = (cluster: OurCluster): Promise<PublishedView> =>
  cluster.awaitView('the archive', ({ archive }) => archive?.lastFull != null);

/** Kills the etcd of a follower that the archiver does not read, and waits until it serves again. */
export async function killFollower(cluster: OurCluster): Promise<void> {
  const { trial } = cluster;
  const { members } = await trial.scheduler().view();
  const seat = trial
    .record()
    .seats.find(({ slot }) => slot === members.findLast(({ leader }) => !leader)?.slot);
  if (seat === undefined) throw new Error('there is no follower');
  hostsOf(trial).signalEtcd('SIGKILL', seat);
  await untilHealthy(await cluster.endpointOf(seat));
}

export async function updateMembers(cluster: OurCluster): Promise<void> {
  const old = new Set(cluster.trial.record().seats.map(({ task }) => task));
  await cluster.restartScheduler('--snapshot-count=10001');
  await cluster.awaitView('the update', ({ health }) => {
    const { seats, rollout } = cluster.trial.record();
    return health.state === 'healthy' && rollout === null && seats.every(({ task }) => !old.has(task));
  });
}

export async function replaceLeader(cluster: OurCluster): Promise<void> {
  const [leader] = await cluster.awaitHealthy();
  await cluster.command('pod', 'replace', leader.slot);
}
