import { spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { expect, type TestContext } from 'vitest';
import type { KvClient } from '../../src/etcd/port.ts';
import { clientUrlOf, type Launch, peerUrlOf, supervisorUrlOf } from '../../src/protocol/launch.ts';
import type { Order } from '../../src/protocol/orders.ts';
import type { DataFile, Job, JobStatus } from '../../src/protocol/recovery/jobs.ts';
import { signTicket } from '../../src/protocol/recovery/ticket.ts';
import { createSystemClock } from '../../src/runtime/machine/clock.ts';
import { accessWith, BUILD, NEW_TOKEN, runJob, START_DRAFT } from '../member/recovery/job-orders.ts';
import { skipUnless } from '../needs.ts';
import { createKvClient } from './kv-client.ts';
import { createSupervisedMember, key, type SupervisedMember } from './supervised-member.ts';

/* Plays the scheduler's part in a recovery of real supervisors. */

export const WAL_VOLUME: Partial<Launch> = { wal: { path: 'wal', id: 'wal-1' } };
/** The recovery is run by a later scheduler than the one that bootstrapped the cluster. */
export const OLD_EPOCH = { epoch: 1, generation: 10 };
export const NEW_EPOCH = { ...OLD_EPOCH, epoch: 2 };

/** Creates a member that is closed after the test. */
export async function memberFor(
  context: TestContext,
  etcd: string,
  index: number,
  launch: Partial<Launch> = {},
): Promise<SupervisedMember> {
  const member = await createSupervisedMember(etcd, {
    slot: `etcd-${index}`,
    seat: `seat-${index}`,
    ...launch,
  });
  context.onTestFinished(member.close);
  return member;
}

/** Mounts a file system of the given size on an empty volume, or skips the test. */
export function limitVolume(context: TestContext, path: string, sizeBytes: number): void {
  const { status } = spawnSync('mount', ['-t', 'tmpfs', '-o', `size=${sizeBytes}`, 'tmpfs', path]);
  skipUnless(context, status === 0, 'permission to mount a tmpfs');
  context.onTestFinished(() => void spawnSync('umount', ['--lazy', path]));
}

export async function withKeys<T>(member: SupervisedMember, use: (keys: KvClient) => Promise<T>): Promise<T> {
  const keys = createKvClient({ url: clientUrlOf(member.launch) }, createSystemClock());
  try {
    return await use(keys);
  } finally {
    keys.close();
  }
}

/** @param served gives the job access to a scheduler's archive */
export async function beginJob(member: SupervisedMember, job: Job, served?: Order['access']): Promise<void> {
  const { cluster, task } = member.launch;
  const file = job.kind === 'fetch' ? job.sha256 : 'archive';
  const access =
    served ??
    accessWith(signTicket({ cluster, file, recipient: task, generation: OLD_EPOCH.generation }, key, 0));
  expect(await member.order(runJob(job, randomUUID()), { ...OLD_EPOCH, access })).toMatchObject({
    outcome: 'done',
  });
}

export async function finishJob(
  member: SupervisedMember,
  job: Job,
  state: JobStatus['state'] = 'done',
  served?: Order['access'],
): Promise<JobStatus> {
  await beginJob(member, job, served);
  const { recovery } = await member.statusWhere(
    'the job has ended',
    (now) => now.recovery?.job?.state !== 'running',
    100_000,
  );
  expect(recovery?.job?.state, recovery?.job?.problem ?? job.kind).toBe(state);
  return recovery?.job ?? expect.unreachable();
}

/** Builds the data file, by default from the builder's disk, and gives every member a draft. */
export async function writeDrafts(
  builder: SupervisedMember,
  others: readonly SupervisedMember[],
  build: Job = BUILD,
  served?: Order['access'],
): Promise<DataFile> {
  const { result } = await finishJob(builder, build, 'done', served);
  const file = result?.kind === 'build' ? result.file : expect.unreachable();
  const { sha256, sizeBytes } = file;
  const fetch: Job = { kind: 'fetch', from: supervisorUrlOf(builder.launch), sha256, sizeBytes };
  await Promise.all(others.map(async (member) => await finishJob(member, fetch)));
  const all = [builder, ...others];
  const members = all.map(({ launch }) => ({ name: launch.slot, peerUrl: peerUrlOf(launch) }));
  const draft: Job = { kind: 'write-draft', sha256, epoch: 2, attempt: 1, token: NEW_TOKEN, members };
  await Promise.all(all.map(async (member) => await finishJob(member, draft)));
  return file;
}

/** Starts all members at once, and waits until each has confirmed the quorum. */
export async function startDrafts(members: readonly SupervisedMember[]): Promise<void> {
  const start = async (member: SupervisedMember): Promise<void> => {
    expect(await member.order(START_DRAFT, NEW_EPOCH)).toMatchObject({ outcome: 'done' });
    const { identity, probe } = await member.statusWhere(
      'the new epoch has a quorum',
      (now) => now.probe?.confirmedMembers?.length === members.length,
      60_000,
    );
    expect(identity).toMatchObject({ epoch: 2, clusterId: probe?.clusterId, memberId: probe?.memberId });
  };
  await Promise.all(members.map(start));
}

export async function killAndRelaunch(member: SupervisedMember): Promise<void> {
  member.signal('SIGKILL');
  await member.ended;
  await member.start();
}
