import { commandName, sentences } from '../../base/message.ts';
import { row } from '../problem-row.ts';

const UPDATE = {
  advice: 'To see what the members run, and what an update waits for:',
  command: 'update status',
};
const LEAVING = { advice: 'To see the members that are leaving:', command: 'plan show decommission' };
const ALARMS = { advice: 'To see which members have the alarm:', command: 'alarm list' };
const SPACE = { advice: 'To see what takes the space:', command: 'space' };

export const OPERATION_PROBLEMS = {
  corrupt: row('grave', 'data', 'EtcdAlarm', {
    meaning: 'An alarm or a refused start has put [the members’ data in doubt](space.md#corrupt).',
    remedy: sentences`If no majority comes to agree, stop the clients and run ${commandName('alarm disarm CORRUPT')}. Then ${commandName('leader move --to')} the member that you trust, and ${commandName('pod replace')} the others in turn, first those that are down.`,
    keepsMemberDown: true,
    next: ALARMS,
  }),
  'decommission-waits': row('warning', 'service', 'Blocked', {
    meaning: 'A member cannot be [removed](scale.md#fewer-members) yet.',
    next: LEAVING,
  }),
  'defragment-given-up': row('warning', 'service', 'Blocked', {
    meaning: 'A defragmentation has timed out.',
  }),
  'defragment-waits': row('warning', 'service', 'Blocked', { meaning: 'A defragmentation is not safe yet.' }),
  'deploy-paused': row('warning', 'data', 'Blocked', {
    meaning: 'An operator has paused the deployment.',
    next: { advice: 'No member is added until you resume the plan:', command: 'plan resume deploy' },
  }),
  'disruption-given-up': row('warning', 'service', 'Blocked', {
    meaning: 'A restart, pause or move has timed out after 10 minutes.',
  }),
  'disruption-waits': row('warning', 'service', 'Blocked', {
    meaning: 'A restart, pause or move is not safe yet.',
  }),
  'downgrade-enabled': row('warning', 'service', 'Blocked', {
    meaning: 'A [downgrade of etcd](update.md#downgrade-etcd) has begun, and is unfinished.',
    next: UPDATE,
  }),
  'etcd-alarm': row('grave', 'data', 'EtcdAlarm', {
    meaning: 'etcd has [an alarm](space.md), and the scheduler is dealing with it.',
    next: ALARMS,
  }),
  'etcd-defect': row('warning', 'data', 'Warning', {
    meaning: 'A member’s etcd has a serious defect.',
    remedy: 'Use the release that the message recommends.',
    next: UPDATE,
  }),
  'etcd-defects': row('warning', 'data', 'DataNotSafe', {
    meaning: 'A member’s etcd has [known defects](reference/etcd-versions.md), or is untested.',
    next: UPDATE,
  }),
  'etcd-refused': row('warning', 'service', 'Blocked', {
    meaning: 'No cluster is started with this etcd: it has serious defects, or is untested.',
    remedy: 'Use the release that the message recommends.',
    next: UPDATE,
  }),
  'etcd-untested': row('warning', 'data', 'Warning', {
    meaning: 'A member’s etcd is too new, so the cluster cannot be recovered from its disk.',
    next: UPDATE,
  }),
  'history-not-compacted': row('warning', 'service', 'Warning', {
    meaning: 'Half of the [quota](space.md) is in use, and no compaction has run for a day.',
    next: SPACE,
  }),
  'member-paused': row('warning', 'data', 'Blocked', {
    meaning: 'An operator has paused the member.',
    next: { advice: 'To start it again:', command: 'pod resume', argument: 'slot' },
  }),
  'nearly-full': row('warning', 'data', 'Warning', {
    meaning: 'The data is near etcd’s [quota](space.md).',
    next: SPACE,
  }),
  'no-space': row('grave', 'data', 'EtcdAlarm', {
    meaning: 'etcd rejects writes: [NOSPACE](space.md#nospace).',
    remedy: 'Delete keys or raise the quota, then run the command in the message.',
    next: SPACE,
  }),
  'older-supervisor': row('warning', 'service', 'Blocked', {
    meaning: 'The member’s release does not support the operation.',
    remedy: sentences`${commandName('update start')} updates it.`,
    next: UPDATE,
  }),
  'plan-stopped': row('warning', 'service', 'Blocked', {
    meaning: 'A plan has failed, or is paused.',
    next: { advice: 'To see the plans:', command: 'plan list' },
  }),
  'size-waits': row('warning', 'service', 'Blocked', {
    meaning: 'The [new size](scale.md) cannot be applied yet.',
    next: LEAVING,
  }),
  'surplus-kept': row('warning', 'service', 'Blocked', {
    meaning: 'A removed member’s volume is kept until all others serve.',
    next: LEAVING,
  }),
  'uninstall-cancelled': row('warning', 'data', 'Blocked', {
    meaning: 'An [uninstall](uninstall.md) was cancelled.',
  }),
  'uninstall-stops-members': row('warning', 'data', 'Blocked', {
    meaning: 'An [uninstall](uninstall.md) is archiving the last writes, and stopping the members.',
  }),
  'uninstall-waits': row('warning', 'data', 'Blocked', {
    meaning: 'An [uninstall](uninstall.md) waits for a confirmation.',
  }),
  uninstalling: row('grave', 'data', null, {
    meaning: 'An [uninstall](uninstall.md) is confirmed.',
    next: { advice: 'To follow the uninstall:', command: 'plan show deploy' },
  }),
  'update-failed': row('warning', 'service', 'Blocked', {
    meaning: 'An [update](update.md) has stopped.',
    next: UPDATE,
  }),
  'update-pending': row('notice', 'service', null, {
    meaning: 'An [update](update.md) is running, or can be started.',
    next: UPDATE,
  }),
  'update-refused': row('warning', 'service', 'Blocked', {
    meaning: 'The members cannot take this [update](update.md).',
    next: UPDATE,
  }),
  'update-waits': row('warning', 'service', 'Blocked', {
    meaning: 'An [update](update.md) cannot go on yet.',
    next: UPDATE,
  }),
  'waits-for-full': row('warning', 'service', 'Blocked', {
    meaning: 'A change of etcd’s version waits for a full backup.',
    next: UPDATE,
  }),
};
