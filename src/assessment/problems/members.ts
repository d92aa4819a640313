import { commandName, option, optionName, sentences } from '../../base/message.ts';
import { row } from '../problem-row.ts';

const OFFERS = { advice: 'To see why no offer fits:', command: 'debug offers' };
const REPAIR = { advice: 'To follow the repair:', command: 'plan show recovery' };
const DEPLOYMENT = { advice: 'To see the deployment:', command: 'plan show deploy' };
const CROWDED = {
  remedy: sentences`Add agents elsewhere, and move a member with ${commandName('member replace')}.`,
  next: { advice: 'To choose one:', command: 'member status' },
};
const BACKS_OFF = { remedy: 'Fix what makes the task fail: see the message, and the task’s `stderr`.' };
const MORE_MEMORY = {
  remedy: sentences`Raise ${option('--mem')}. If a member then neither serves nor gets it, run ${commandName('member restart', '--force')}.`,
  next: { advice: 'To see which members have it:', command: 'update status' },
};

export const MEMBER_PROBLEMS = {
  'agent-draining': row('warning', 'data', 'Blocked', {
    meaning: 'The member’s agent is [drained](operate.md#maintenance-and-drains).',
    remedy: 'Reactivate the drained agent. With a quorum, you can also wait for the replacement.',
    keepsMemberDown: true,
    next: REPAIR,
  }),
  'agent-files-open': row('warning', 'data', 'Warning', {
    meaning: 'A member’s agent [serves its files](security.md#sandboxes) without a login.',
    remedy: 'Require a login on each agent, as docs/security.md#sandboxes describes.',
  }),
  'agent-files-unknown': row('unproven', 'data', 'DataNotSafe', {
    meaning:
      'For five minutes, or since the scheduler’s start, a member’s agent has not shown whether it [serves its files](security.md#sandboxes) without a login.',
    remedy: 'Let the schedulers reach the agent’s own port, which is usually 5051.',
  }),
  'agent-lacks-user': row('warning', 'service', 'Warning', {
    meaning:
      'In the last half hour, an agent could not start a task as [the members’ user](security.md#the-members-user).',
    remedy: sentences`Prepare the agent, or correct ${option('--user')}.`,
    next: { advice: 'To see the members:', command: 'member status' },
  }),
  'artifact-missing': row('warning', 'data', 'Blocked', {
    meaning: 'This scheduler lacks the member’s tarball. A copy on the volume is tried every minute.',
    remedy: 'Copy `artifacts` from the state directory of the scheduler that built it, and restart this one.',
    keepsMemberDown: true,
  }),
  'cure-lacks-room': row('warning', 'data', 'Blocked', {
    meaning:
      'A member is down, and its agent has no room for [the new CPUs or memory](update.md#members-that-are-down).',
    remedy: sentences`Free resources on the member’s agent, or ask for less. With a quorum, ${commandName('member replace')} moves the member.`,
    keepsMemberDown: true,
  }),
  'disk-nearly-full': row('warning', 'service', 'DiskNearlyFull', {
    meaning: 'A member’s disk has less room than etcd [may need](troubleshoot.md#etcdmesosdisknearlyfull).',
    remedy: sentences`Free space on that disk, or move the member with ${commandName('member replace')}.`,
  }),
  'disk-space-unknown': row('unproven', 'service', 'Notice', {
    meaning: 'The member’s disk reports no size.',
    remedy: sentences`Watch that disk yourself. If the supervisor is old, run ${commandName('update start')}.`,
  }),
  'few-open-files': row('warning', 'service', 'Warning', {
    meaning:
      'The agent allows at most 1024 open files. etcd keeps 150, and clients wait once the rest are used.',
    remedy: sentences`Raise \`LimitNOFILE\` for the agent, restart it, then run ${commandName('member restart')}.`,
  }),
  'flag-not-used': row('warning', 'service', 'Warning', {
    meaning: 'A member runs without some of [`--etcd-flags`](configure.md#flags-of-etcd).',
    remedy: sentences`Correct the flag that etcd rejects, and run ${commandName('update start')}.`,
  }),
  'foreign-member': row('warning', 'data', 'Blocked', {
    meaning: 'etcd lists a member that the scheduler has not added.',
    remedy: 'If you do not need it, remove it with `etcdctl member remove`.',
  }),
  'foreign-volume': row('warning', 'service', 'Blocked', {
    meaning: 'The volume has another cluster’s data, and is kept.',
    remedy: 'Inspect it, then release it with Mesos’s `DESTROY_VOLUMES` and `UNRESERVE_RESOURCES`.',
  }),
  forming: row('notice', 'service', 'Blocked', {
    meaning: 'The cluster is starting.',
    guidance: 'Wait. If too few members become ready, `debug offers` says what the agents lack.',
    next: DEPLOYMENT,
  }),
  'host-holds-majority': row('warning', 'data', 'Warning', {
    meaning: 'One host has a majority of the members.',
    ...CROWDED,
  }),
  'image-not-used': row('warning', 'service', 'Warning', {
    meaning: 'The agent could not start the image, so the member runs from the tarball.',
    remedy: sentences`If you need the image, fix the cause and run ${commandName('member restart')}.`,
  }),
  'launch-backs-off': row('warning', 'data', 'Blocked', {
    meaning: 'The task fails soon after each launch.',
    ...BACKS_OFF,
    keepsMemberDown: true,
  }),
  'launches-fail': row('warning', 'data', 'Blocked', {
    meaning: 'An agent has room for a new member, but its task fails there, or it receives nothing.',
    remedy:
      'Fix the cause in the message, or in the task’s `stderr`. To try that agent again at once, restart the scheduler.',
  }),
  'learner-empty': row('warning', 'data', 'Blocked', {
    meaning:
      'A new member receives nothing, and [will be given up](reference/members.md#failures) for another agent.',
    remedy: sentences`Open the peer ports between the agents, in both directions. ${commandName('member replace')} skips the wait.`,
  }),
  'learner-lags': row('warning', 'data', 'Blocked', {
    meaning:
      'A new member has not caught up after 10 minutes, or was filled from a damaged one. Other membership changes wait.',
    remedy: sentences`Check its disk, and its connection to the leader. ${commandName('member replace')} starts over.`,
  }),
  'loopback-address': row('warning', 'service', 'Warning', {
    meaning:
      'An agent or the scheduler has an address such as Debian’s 127.0.1.1, which others cannot reach.',
    remedy: sentences`Start the agent with \`--ip\`, or set ${option('--hostname')} and ${option('--listen')}.`,
  }),
  'member-away': row('warning', 'data', 'Blocked', {
    meaning:
      'The member’s host may be dead. The message says when [it will be replaced](reference/members.md#failures).',
    remedy: 'Bring the host back, or wait.',
    next: REPAIR,
  }),
  'member-failed': row('warning', 'data', 'Blocked', {
    meaning: 'The supervisor runs, but etcd cannot start.',
    remedy: sentences`Fix what keeps etcd from starting, then run ${commandName('member restart', '--force')}.`,
    keepsMemberDown: true,
  }),
  'member-in-doubt': row('warning', 'data', 'Blocked', {
    meaning: 'Starting this member is not safe now.',
    remedy: 'Bring the other members back.',
  }),
  'member-lost-files': row('warning', 'data', 'DataNotSafe', {
    meaning:
      'The member serves from [files that are gone](operate.md#when-a-member-is-healthy), and is being replaced.',
    remedy: 'Do not restart its host. Stop what deletes the files, and leave room for one more member.',
    next: REPAIR,
  }),
  'member-unhealthy': row('warning', 'data', 'MemberDown', {
    meaning: 'The member does not [serve](operate.md#when-a-member-is-healthy).',
    guidance:
      'Look for the cause in the message and the member’s [logs](operate.md#read-the-logs). With a quorum, `member replace` replaces it at once.',
    isPartOfOutage: true,
  }),
  'member-without-place': row('warning', 'data', 'Blocked', {
    meaning: 'etcd lists a member that has no reservation, for example one that was away during a takeover.',
    remedy: sentences`It keeps its place if its task still runs when its agent returns, and the scheduler may view tasks and roles. Otherwise it is replaced after ${optionName('--unreachable-timeout')}.`,
  }),
  'members-differ': row('grave', 'data', 'MembersDiffer', {
    meaning: '[Members have different data.](troubleshoot.md#members-have-different-data)',
    remedy: sentences`Compare their keys. Then ${commandName('leader move --to')} the member that you trust, and ${commandName('member replace')} those that differ from it.`,
    next: { advice: 'Take a backup before you change anything:', command: 'backup now' },
  }),
  'memory-low': row('warning', 'service', 'Warning', {
    meaning:
      'etcd’s heap and database hardly fit into its memory, or Mesos has killed the member for memory in the last day.',
    ...MORE_MEMORY,
  }),
  'name-backs-off': row('warning', 'service', 'Blocked', {
    meaning: 'The task for the member’s DNS name keeps failing.',
    ...BACKS_OFF,
  }),
  'no-free-host': row('warning', 'data', 'Blocked', {
    meaning: 'Every suitable host has a member.',
    remedy: sentences`Add an agent, relax ${option('--placement')}, or scale down. By default, Mesos offers no agent that has a GPU.`,
    next: OFFERS,
  }),
  'no-later-window': row('warning', 'data', 'Blocked', {
    meaning:
      'A member cannot leave before [maintenance](operate.md#maintenance-and-drains), because no free agent stays up for longer.',
    remedy: 'Finish the maintenance of a free agent and end its window, or add an agent.',
    next: OFFERS,
  }),
  'offers-never-fit': row('warning', 'data', 'Blocked', {
    meaning: 'No agent is large enough.',
    remedy: 'Add a larger agent, or ask for less.',
    next: OFFERS,
  }),
  'order-failed': row('warning', 'data', 'Blocked', {
    meaning: 'A request to a supervisor keeps failing.',
    guidance:
      'Fix the cause in the message or the supervisor’s [log](operate.md#read-the-logs). The scheduler repeats the request.',
  }),
  'order-refused': row('warning', 'data', 'Blocked', {
    meaning: 'A supervisor refuses a request.',
    guidance: 'If it lasts, fix the cause in the message. The scheduler repeats the request.',
  }),
  'order-unanswered': row('warning', 'data', 'Blocked', {
    meaning: 'A supervisor does not answer a request.',
    guidance: 'Check the member’s host, and the network between the scheduler and the supervisor’s port.',
  }),
  'out-of-memory': row('warning', 'data', 'Warning', {
    meaning:
      'A member is down, because it is killed for memory. [It gets more](update.md#members-that-are-down) even without a quorum.',
    ...MORE_MEMORY,
  }),
  'peer-url-differs': row('warning', 'data', 'Blocked', {
    meaning: 'etcd lists a member at an address where it does not listen, so no snapshot can reach it.',
    remedy: sentences`Run ${commandName('member replace')}, or correct the address with \`etcdctl member update\`.`,
  }),
  'place-incomplete': row('warning', 'data', 'Blocked', {
    meaning:
      'The agent offers the member’s volume, but not its other resources, or [at another address](recovery.md#hosts-with-new-addresses).',
    remedy: 'Release resources there, or restore the address.',
    next: OFFERS,
  }),
  'quota-reached': row('warning', 'data', 'Blocked', {
    meaning: 'The role’s quota has no room for a member.',
    remedy: 'Raise the quota.',
    next: OFFERS,
  }),
  'single-member': row('warning', 'data', 'DataNotSafe', {
    meaning: 'The cluster has one member.',
    remedy: sentences`Add two with ${commandName('scale 3')}.`,
  }),
  'slow-disk': row('warning', 'service', 'SlowDisk', {
    meaning: 'A member’s disk [is too slow for etcd](monitoring.md#slow-disks).',
    remedy: 'Stop what else uses the disk, or move the member to a faster one.',
  }),
  'supervisor-silent': row('warning', 'data', 'Blocked', {
    meaning: 'The member’s supervisor does not respond.',
    remedy: 'Check the network between scheduler and agent.',
    isPartOfOutage: true,
  }),
  unsafe: row('warning', 'data', 'Blocked', {
    meaning: 'Changing the membership is not safe now.',
    remedy: 'Bring the other members back.',
  }),
  'volume-blank': row('warning', 'data', 'Blocked', {
    meaning: 'The volume is empty or unusable. Without a quorum, the member cannot be replaced.',
    remedy: sentences`Mount the disk. If the member does not recover, run ${commandName('member restart', '--force')}.`,
    keepsMemberDown: true,
  }),
  'volume-may-be-needed': row('warning', 'service', 'Blocked', {
    meaning: 'An unused volume is kept, because it may hold the last copy of some writes.',
    guidance:
      'Bring the missing members back, or [recover the quorum](lost-quorum.md). Do not destroy the volume by hand.',
    next: { advice: 'To list the old disks:', command: 'recovery list' },
  }),
  'voters-missing': row('warning', 'data', 'MemberDown', {
    meaning: 'The cluster survives fewer failures than it should.',
    guidance:
      'Bring the missing members back, or wait for their replacement. Their own codes say what that waits for.',
    next: { advice: 'To see the members:', command: 'member status' },
  }),
  'waits-for-name': row('notice', 'service', 'Blocked', {
    meaning: 'The member’s DNS name is being set up.',
    guidance: 'Wait. If it lasts, check that the member’s agent is active and sends offers.',
  }),
  'waits-for-offers': row('warning', 'data', 'Blocked', {
    meaning: 'No offer fits the member.',
    remedy: sentences`Add resources, or relax ${option('--placement')}.`,
    next: OFFERS,
  }),
  'waits-for-successor': row('notice', 'data', 'Blocked', {
    meaning: 'A replacement is being prepared.',
    guidance: 'Wait. If it lasts, `debug offers` says whether an agent has room.',
    next: REPAIR,
  }),
  'waits-for-volume': row('warning', 'data', 'Blocked', {
    meaning: 'The agent does not offer the member’s volume.',
    remedy: 'Bring the agent back.',
    next: REPAIR,
  }),
  'zone-holds-majority': row('warning', 'data', 'Warning', {
    meaning: 'One zone has a majority of the members.',
    ...CROWDED,
  }),
};
