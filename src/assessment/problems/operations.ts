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
    remedy: sentences`If no majority comes to agree, stop the clients and run ${commandName('alarm disarm CORRUPT')}. Then ${commandName('leader move --to')} the member that you trust, and ${commandName('member replace')} the others in turn, first those that are down.`,
    keepsMemberDown: true,
    next: ALARMS,
  }),
  'decommission-waits': row('warning', 'service', 'Blocked', {
    meaning: 'A member cannot be [removed](scale.md#fewer-members) yet.',
    guidance: 'Fix the cause in the message, or request the old size again.',
    next: LEAVING,
  }),
  'defragment-given-up': row('warning', 'service', 'Blocked', {
    meaning: 'A defragmentation has timed out.',
    guidance:
      'Look for the cause in the member’s [logs](operate.md#read-the-logs), fix it, and run `defragment`.',
  }),
  'defragment-waits': row('warning', 'service', 'Blocked', {
    meaning: 'A defragmentation is not safe yet.',
    guidance:
      'Bring the other members back. An automatic one also needs [three members and a recent etcd](space.md#automatic-defragmentation).',
  }),
  'deploy-paused': row('warning', 'data', 'Blocked', {
    meaning: 'An operator has paused the deployment.',
    guidance: 'Resume the plan when the reason for the pause is over.',
    next: { advice: 'No member is added until you resume the plan:', command: 'plan resume deploy' },
  }),
  'disruption-given-up': row('warning', 'service', 'Blocked', {
    meaning: 'A restart, pause or move has timed out after 10 minutes.',
    guidance: 'Repeat your command when all members are healthy.',
  }),
  'disruption-waits': row('warning', 'service', 'Blocked', {
    meaning: 'A restart, pause or move is not safe yet.',
    guidance: 'Bring the other members back, or wait for the operation that the message names.',
  }),
  'downgrade-enabled': row('warning', 'service', 'Blocked', {
    meaning: 'A [downgrade of etcd](update.md#downgrade-etcd) has begun, and is unfinished.',
    guidance: 'Run `update start`, as the message spells it, to roll out the configured version.',
    next: UPDATE,
  }),
  'etcd-alarm': row('grave', 'data', 'EtcdAlarm', {
    meaning: 'etcd has [an alarm](space.md), and the scheduler is dealing with it.',
    guidance: 'If it lasts, follow the steps for [NOSPACE](space.md#nospace) or [CORRUPT](space.md#corrupt).',
    next: { ...ALARMS, advice: `Wait: the scheduler is dealing with it. ${ALARMS.advice}` },
  }),
  'etcd-defect': row('warning', 'data', 'Warning', {
    meaning: 'A member’s etcd has a serious defect.',
    remedy: 'Use the release that the message recommends.',
    next: UPDATE,
  }),
  'etcd-defects': row('warning', 'data', 'DataNotSafe', {
    meaning: 'A member’s etcd has [known defects](reference/etcd-versions.md), or is untested.',
    guidance:
      '[Change to a release of etcd](update.md#upgrade-etcd) that is tested and has none of these defects.',
    next: UPDATE,
  }),
  'etcd-refused': row('warning', 'service', 'Blocked', {
    meaning: 'No cluster is started with this etcd: it has serious defects, or is untested.',
    remedy: 'Use the release that the message recommends.',
    next: UPDATE,
  }),
  'etcd-untested': row('warning', 'data', 'Warning', {
    meaning: 'A member’s etcd is too new, so the cluster cannot be recovered from its disk.',
    guidance: '[Upgrade etcd-mesos](upgrade.md), or [downgrade etcd](update.md#downgrade-etcd).',
    next: UPDATE,
  }),
  'history-not-compacted': row('warning', 'service', 'Warning', {
    meaning: 'Half of the [quota](space.md) is in use, and no compaction has run for a day.',
    guidance:
      'Set [`--auto-compaction-retention`](space.md#compact-old-revisions). Under Kubernetes, check that kube-apiserver compacts.',
    next: SPACE,
  }),
  'member-paused': row('warning', 'data', 'Blocked', {
    meaning: 'An operator has paused the member.',
    guidance: 'Resume the member when your work on it is done.',
    next: { advice: 'To start it again:', command: 'member resume', argument: 'slot' },
  }),
  'nearly-full': row('warning', 'data', 'Warning', {
    meaning: 'The data is near etcd’s [quota](space.md).',
    guidance: 'Delete keys, keep fewer revisions, or [raise the quota](configure.md#sizes).',
    next: SPACE,
  }),
  'no-space': row('grave', 'data', 'EtcdAlarm', {
    meaning: 'etcd rejects writes: [NOSPACE](space.md#nospace).',
    guidance: 'Delete keys or raise the quota, as the message says.',
    next: SPACE,
  }),
  'older-supervisor': row('warning', 'service', 'Blocked', {
    meaning:
      'The member’s release is not supported. It keeps running, but options and operations may have no effect on it.',
    remedy: sentences`${commandName('update start')} updates it.`,
    next: UPDATE,
  }),
  'plan-stopped': row('warning', 'service', 'Blocked', {
    meaning: 'A plan has failed, or is paused.',
    guidance:
      'If a step has failed, fix the cause that `plan show NAME` prints. Continue a paused plan with `plan resume NAME`.',
    next: { advice: 'To see the plans:', command: 'plan list' },
  }),
  'size-waits': row('warning', 'service', 'Blocked', {
    meaning: 'The [new size](scale.md) cannot be applied yet.',
    guidance: 'Fix the cause in the message. The scheduler then applies the size by itself.',
    next: LEAVING,
  }),
  'surplus-kept': row('warning', 'service', 'Blocked', {
    meaning: 'A removed member’s volume is kept until all others serve.',
    guidance: 'Bring the other members back. The scheduler then destroys the volume.',
    next: LEAVING,
  }),
  'uninstall-cancelled': row('warning', 'data', 'Blocked', {
    meaning: 'An [uninstall](uninstall.md) was cancelled.',
    guidance:
      '[Remove `--uninstall` or `SDK_UNINSTALL`](uninstall.md#cancel-an-uninstall) from the scheduler.',
  }),
  'uninstall-stops-members': row('warning', 'data', 'Blocked', {
    meaning: 'An [uninstall](uninstall.md) is stopping the members.',
    guidance: 'Wait. To keep the cluster, run `uninstall --cancel` at once.',
  }),
  'uninstall-unarchived': row('warning', 'data', 'Blocked', {
    meaning: 'An [uninstall](uninstall.md#if-it-waits) waits until a backup location has every write.',
    guidance:
      'Fix the cause in the message. Or run `uninstall --cancel` to keep the cluster, or ' +
      '`uninstall --discard-unarchived` to lose those writes.',
  }),
  'uninstall-waits': row('warning', 'data', 'Blocked', {
    meaning: 'An [uninstall](uninstall.md) waits for a confirmation.',
    guidance: 'Run `uninstall --cancel` to keep the cluster, or `uninstall --destroy-data` to destroy it.',
  }),
  uninstalling: row('grave', 'data', null, {
    meaning: 'An [uninstall](uninstall.md) is removing the members.',
    guidance: 'Wait. `uninstall --cancel` works only until the first volume is destroyed.',
    next: { advice: 'To follow the uninstall:', command: 'plan show deploy' },
  }),
  'update-failed': row('warning', 'service', 'Blocked', {
    meaning: 'An [update](update.md) has stopped.',
    guidance: 'Fix the cause and run `update resume`, or go back to the previous options.',
    next: UPDATE,
  }),
  'update-pending': row('notice', 'service', null, {
    meaning: 'An [update](update.md) is running, or can be started.',
    guidance: 'If the plan is `WAITING`, run the command that it names. Otherwise wait.',
    next: UPDATE,
  }),
  'update-refused': row('warning', 'service', 'Blocked', {
    meaning: 'The members cannot take this [update](update.md).',
    guidance:
      'Choose [a version of etcd that the members can change to](update.md#upgrade-etcd) and [a quota that the data fits](space.md#change-the-quota), or take the step that the message names.',
    next: UPDATE,
  }),
  'update-waits': row('warning', 'service', 'Blocked', {
    meaning: 'An [update](update.md) cannot go on yet.',
    guidance: 'Wait until all members are healthy. If it lasts, fix the cause in the message.',
    next: UPDATE,
  }),
  'waits-for-full': row('warning', 'service', 'Blocked', {
    meaning: 'A change of etcd’s version waits for a full backup.',
    guidance:
      'Wait. If `backup status` shows a failure, fix it, or [skip the backup](update.md#upgrade-etcd).',
    next: UPDATE,
  }),
};
