import { commandName, sentences } from '../../base/message.ts';
import { row } from '../problem-row.ts';

const OLD_DISKS = { advice: 'To list the old disks:', command: 'recovery list' };

export const RECOVERY_PROBLEMS = {
  'drill-failed': row('warning', 'data', 'DrillFailed', {
    meaning:
      'A [drill](drills.md) has failed, and has not passed since in the same mode, live or on a drill cluster.',
    guidance: 'Read the report with `drill show ID`, fix the cause, and repeat that drill.',
    next: { advice: 'To find its report:', command: 'drill history' },
  }),
  'drill-unproven': row('unproven', 'data', 'DataNotSafe', {
    meaning: 'For 30 days, no drill has passed live, or on a drill cluster with the data of the archive.',
    guidance: 'Run a [drill](drills.md). One is enough.',
    next: {
      advice: 'To rehearse every failure on a drill cluster, which leaves this cluster alone:',
      command: 'drill run all',
    },
  }),
  'loss-possible': row('warning', 'data', 'WritesMayBeLost', {
    meaning: 'A recovery in the last three days [may have lost writes](recovery.md#what-may-be-lost).',
    guidance:
      'Tell the clients’ owners which period is at risk, and [restart the clients that need it](clients.md#after-a-recovery).',
    next: { advice: 'To see which writes were at risk:', command: 'recovery show' },
  }),
  'no-quorum': row('grave', 'data', 'NoQuorum', {
    meaning: '[The quorum is lost.](lost-quorum.md)',
    remedy: 'Bring the other members back.',
    isPartOfOutage: true,
  }),
  'old-data-kept': row('notice', 'service', 'Blocked', {
    meaning: 'Old data is kept until the recovered cluster is complete and archived.',
    guidance:
      'Wait. If it lasts, add an agent for a missing member, or find out with `backup status` why no backup is verified.',
    next: OLD_DISKS,
  }),
  'old-disk-kept': row('warning', 'data', 'Warning', {
    meaning:
      'An [old disk](recovery.md#old-disks) may hold writes that were not recovered, or [was outvoted](space.md#an-outvoted-volume).',
    remedy: 'Copy what you need, then discard it.',
    next: OLD_DISKS,
  }),
  'old-disk-unread': row('notice', 'data', 'Blocked', {
    meaning: 'A disk that has returned is being examined.',
    guidance: 'Wait, and keep its agent running.',
    next: OLD_DISKS,
  }),
  recovering: row('warning', 'data', 'Blocked', {
    meaning: 'A [recovery](recovery.md) or restore is in progress.',
    guidance: 'Wait. `plan show recovery` shows the steps, and what they wait for.',
    isPartOfOutage: true,
  }),
  'recovery-impossible': row('grave', 'data', 'RecoveryNeedsOperator', {
    meaning:
      'There is no usable data, no member’s disk can build the data file, or the cluster record is older than the cluster. If only the end of the archive is damaged, [restore an earlier revision](recovery.md#take-the-cluster-back-in-time).',
    remedy:
      'Bring back a disk, the archive or the current state. Repair a source that the message calls damaged.',
    isPartOfOutage: true,
  }),
  'recovery-needs-approval': row('grave', 'data', 'RecoveryNeedsOperator', {
    meaning:
      'The scheduler [does not recover by itself](recovery.md#when-the-scheduler-acts-and-when-it-asks).',
    guidance: 'Follow the steps for a [lost quorum](lost-quorum.md).',
    next: { advice: 'It shows a preview and asks:', command: 'recover' },
    isPartOfOutage: true,
  }),
  'recovery-paused': row('warning', 'data', 'Blocked', {
    meaning: 'An operator has paused the repairs.',
    guidance: 'Resume the plan when the reason for the pause is over.',
    next: { advice: 'Nothing is repaired until you resume the plan:', command: 'plan resume recovery' },
    isPartOfOutage: true,
  }),
  'recovery-waits': row('warning', 'data', 'Blocked', {
    meaning:
      'There is no quorum, but [a missing member](recovery.md#dead-hosts) may return or may still run.',
    remedy: 'Bring its host back, or confirm that it is off.',
    isPartOfOutage: true,
  }),
  'restart-loses-data': row('warning', 'data', 'Blocked', {
    meaning:
      'Without a quorum, an unresponsive member with `--storage=sandbox` is not restarted: it would lose its data.',
    remedy: sentences`Get the silent member to respond. ${commandName('recover --source archive')} does without its data. If a majority is silent, kill their processes first.`,
    keepsMemberDown: true,
  }),
};
