import { withDeadline } from '../../base/deadline.ts';
import type { LocalCluster } from '../../local/cluster/local-cluster.ts';
import { identify, isAlive, type ProcessIdentity } from '../../local/containers/process-table.ts';
import type { PublishedMember, PublishedView } from '../../protocol/api/view.ts';
import { urlOf } from '../../protocol/launch.ts';
import type { Members } from '../../protocol/members-port.ts';
import { type ClusterSource, memberAt, type Snapshot, until } from './cluster-snapshot.ts';

const REQUEST_TIMEOUT_MS = 2_000;

export interface CheckedCluster extends ClusterSource {
  readonly cluster: LocalCluster;
  readonly members: Members;
}

/** A fault to inject, and the expected recovery. */
export interface Step {
  /** Identifies the step in the `--json` output, so it must not change. */
  readonly name: string;
  readonly slot: string;
  /** Injects the fault and returns a description of it. */
  readonly injectFault: (checked: CheckedCluster, target: Target) => Promise<string>;
  /** Undoes the injected fault once the cluster is healthy again. */
  readonly endFault?: (checked: CheckedCluster, target: Target, signal: AbortSignal) => Promise<void>;
  readonly expect: 'same-task' | 'same-member' | 'new-member';
}

/** The state of the targeted member before the fault is injected. */
export interface Target {
  readonly member: PublishedMember;
  /** The index of the member's agent in the local Mesos cluster. */
  readonly agent: number;
  readonly supervisor: ProcessIdentity;
  readonly etcd: ProcessIdentity;
}

export const STEPS: readonly Step[] = [
  {
    name: 'etcd killed',
    slot: 'etcd-0',
    expect: 'same-task',
    injectFault: async (_checked, { etcd, member }) => {
      process.kill(etcd.pid, 'SIGKILL');
      return `sent SIGKILL to the etcd process of ${member.slot} (pid ${etcd.pid})`;
    },
  },
  {
    name: 'supervisor killed',
    slot: 'etcd-1',
    expect: 'same-member',
    injectFault: async (_checked, { supervisor, member }) => {
      process.kill(supervisor.pid, 'SIGKILL');
      return `sent SIGKILL to the supervisor of ${member.slot} (pid ${supervisor.pid})`;
    },
  },
  {
    name: 'host lost',
    slot: 'etcd-2',
    expect: 'new-member',
    injectFault: async ({ cluster }, { agent, member }) => {
      await cluster.killHost(agent);
      cluster.wipe(agent);
      await cluster.markGone(agent);
      return `killed ${member.hostname} and its tasks, wiped its data and marked it gone`;
    },
  },
  {
    name: 'agent out of sight, then back',
    slot: 'etcd-0',
    expect: 'new-member',
    injectFault: async ({ cluster }, { agent, member }) => {
      cluster.stopAgent(agent);
      return `paused ${member.hostname} long enough for its member to be replaced`;
    },
    endFault: async ({ cluster, clock }, { agent, supervisor, etcd, member }, signal) => {
      if (!isAlive(supervisor))
        throw new Error(`the task of ${member.slot} exited while its agent was unreachable`);
      cluster.resumeAgent(agent);
      await until(clock, signal, `the old task of ${member.slot} to be stopped`, async () => {
        return !isAlive(supervisor) && !isAlive(etcd);
      });
    },
  },
];

export async function findTarget(
  { cluster, clock, members }: CheckedCluster,
  view: PublishedView,
  slot: string,
  signal: AbortSignal,
): Promise<Target> {
  const member = memberAt(view, slot);
  const agent = cluster.agents.findIndex((one) => one.hostname === member.hostname);
  const task = cluster.tasks(agent).find((one) => one.taskId === member.task);
  const url = urlOf({ host: member.host ?? '', port: member.ports?.supervisor ?? 0 });
  const status = await withDeadline(clock, REQUEST_TIMEOUT_MS, signal, (limit) =>
    members.status(url, null, limit),
  );
  const supervisor = task?.taskPid == null ? null : identify(task.taskPid);
  const etcd = status.etcd === null ? null : identify(status.etcd.pid);
  if (supervisor === null || etcd === null) throw new Error(`cannot find the processes of ${slot}`);
  return { member, agent, supervisor, etcd };
}

/** Whether the injected fault has taken effect. */
export function hasEffect(
  { view, listed }: Snapshot,
  { expect, slot }: Step,
  { member, etcd, supervisor }: Target,
): boolean {
  if (expect === 'same-task') return !isAlive(etcd);
  if (expect === 'same-member') return !isAlive(supervisor) && memberAt(view, slot).task !== member.task;
  return listed.every((one) => one.id !== member.memberId);
}

/** Compares the cluster before and after a step, and returns a message for each unmet expectation. */
export function findProblems(
  before: Snapshot,
  after: Snapshot,
  { slot, expect }: Step,
  learners: ReadonlySet<string>,
): readonly string[] {
  const old = memberAt(before.view, slot);
  const now = memberAt(after.view, slot);
  const isSameTask = now.task === old.task;
  const isSameName = now.nameTask?.task === old.nameTask?.task;
  const voters = after.listed.filter((one) => !one.isLearner);
  const slotExpectations: readonly Expectation[] =
    expect === 'new-member'
      ? [
          [now.memberId !== old.memberId, `${slot} still has member id ${old.memberId}`],
          [now.seat !== old.seat, `${slot} still uses its old reservation`],
          [learners.has(now.memberId ?? ''), `the new member ${now.memberId} was never seen as a learner`],
        ]
      : [
          [now.memberId === old.memberId, `the member ID changed from ${old.memberId} to ${now.memberId}`],
          [now.seat === old.seat, `the member’s reservation changed from ${old.seat} to ${now.seat}`],
          [
            isSameTask === (expect === 'same-task'),
            isSameTask ? 'no new task was launched' : 'a new task was launched unexpectedly',
          ],
        ];
  const all: readonly Expectation[] = [
    ...slotExpectations,
    [
      isSameName === (expect === 'same-task'),
      isSameName
        ? 'the member’s DNS name task was not replaced'
        : 'the member’s DNS name task was replaced unexpectedly',
    ],
    ...before.view.members.filter((one) => one.slot !== slot).flatMap((one) => sameMember(one, after.view)),
    [voters.length === after.view.size, `expected ${after.view.size} voters, but found ${voters.length}`],
  ];
  return all.flatMap(([isMet, problem]) => (isMet ? [] : [problem]));
}

type Expectation = readonly [isMet: boolean, problem: string];

function sameMember(before: PublishedMember, view: PublishedView): readonly Expectation[] {
  const { slot, memberId, task, nameTask } = before;
  const now = memberAt(view, slot);
  return [
    [
      now.memberId === memberId,
      `${slot} should have been unaffected, but its member ID changed to ${now.memberId}`,
    ],
    [now.task === task, `${slot} should have been unaffected, but its task changed to ${now.task}`],
    [
      now.nameTask?.task === nameTask?.task,
      `${slot} should have been unaffected, but its DNS name task changed to ${now.nameTask?.task}`,
    ],
  ];
}

export function describeChange(before: PublishedMember, after: PublishedMember): string {
  if (after.memberId !== before.memberId) {
    return `${before.slot}: learner ${after.memberId} replaced ${before.memberId} and is now a voter on ${after.hostname}`;
  }
  if (after.task !== before.task)
    return `${before.slot}: same member ${after.memberId}, new task on ${after.hostname}`;
  return `${before.slot}: same member ${after.memberId}, same task, etcd restarted`;
}
