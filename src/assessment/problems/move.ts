import { commandName, option, sentences } from '../../base/message.ts';
import { row } from '../problem-row.ts';

export const MOVE_PROBLEMS = {
  'cluster-moved': row('grave', 'service', 'MoveNeedsOperator', {
    meaning:
      'This cluster is the [old cluster of a move](migrate.md#stop-the-old-cluster), and refuses writes.',
    remedy:
      'Once the new cluster serves, uninstall this one. If the move aborts, the new cluster’s scheduler disarms the alarm.',
  }),
  'move-etcd-fails': row('grave', 'service', 'MoveNeedsOperator', {
    meaning:
      'A cut-over is committed, but [etcd fails on the new members](migrate.md#no-quorum-after-the-commit).',
    remedy:
      'Remove the cause. If you correct the members’ memory or etcd options, they get them without a quorum. Do not disarm the old cluster’s alarm.',
    keepsMemberDown: true,
  }),
  'move-from-differs': row('grave', 'data', 'MoveNeedsOperator', {
    meaning:
      'This cluster [did not come from](migrate.md#only-a-new-cluster-can-move-in) the one at `--move-from`. A proxy with that option serves nobody.',
    remedy: sentences`To keep this cluster’s data, remove ${option('--move-from')}. To move in, uninstall this cluster first, or use another name.`,
  }),
  'move-from-removed': row('warning', 'service', 'Blocked', {
    meaning:
      'The option was removed before the cut-over. The members stay empty, because proxies would follow them.',
    remedy: sentences`Set ${option('--move-from')} again. To give the move up, point the clients at the old cluster, and uninstall this one.`,
  }),
  'move-needs-approval': row('grave', 'data', 'MoveNeedsOperator', {
    meaning:
      'A [cut-over](migrate.md#if-something-fails) is committed, but the old cluster is not known to be as it was then.',
    remedy: sentences`To keep the old cluster, uninstall this one, and then disarm the alarm there. Otherwise stop the old cluster.`,
    next: { advice: 'To start the new members, after a question:', command: 'move-in continue' },
  }),
  'move-ports-closed': row('grave', 'service', 'MoveNeedsOperator', {
    meaning:
      'A cut-over is committed, and the new members run, but [form no quorum](migrate.md#no-quorum-after-the-commit).',
    remedy:
      'Open the members’ peer and client ports in every firewall. The quorum then forms by itself, with every write. Do not disarm the old cluster’s alarm.',
    keepsMemberDown: true,
  }),
  'move-waits': row('notice', 'service', 'Notice', {
    meaning: 'The members are empty until you [cut over](migrate.md) from the old cluster.',
    guidance:
      'Point all clients at proxies. Then [rehearse, and cut over](migrate.md#rehearse-and-cut-over).',
    next: {
      advice: 'Once all clients use a proxy, see what a cut-over would cost:',
      command: 'move-in rehearse',
    },
  }),
  'old-cluster-fenced': row('grave', 'service', 'MoveNeedsOperator', {
    meaning:
      'The old cluster refuses writes, because it has [the alarm of a move](migrate.md#if-something-fails).',
    remedy:
      'The scheduler disarms its own alarm once the old cluster has a quorum, and Mesos or most supervisors answer.',
  }),
  'old-cluster-runs': row('warning', 'service', 'Warning', {
    meaning: 'After a move, the old cluster still answers. A forgotten client reads old data there.',
    remedy: sentences`Stop it, and remove ${option('--move-from')}.`,
  }),
  'old-cluster-unfenced': row('warning', 'data', 'Warning', {
    meaning:
      'The cluster at `--move-from` takes writes. This one was adopted or restored, so it is unknown whether its data came from there.',
    remedy: sentences`Find out which cluster has your clients’ data. If this one has, stop the other, and remove ${option('--move-from')}.`,
  }),
  'old-cluster-unusable': row('warning', 'service', 'Blocked', {
    meaning: 'The old cluster of a move cannot be read, is too old, or has an alarm.',
    remedy: sentences`Check ${option('--move-from')} and its certificate with ${commandName('check')}, or mend the old cluster.`,
  }),
  'old-cluster-writable': row('grave', 'data', 'MoveNeedsOperator', {
    meaning: 'After a move, somebody has disarmed the old cluster’s alarm, so two clusters take writes.',
    remedy: 'Stop the old cluster. Keep its data until you know what was written there.',
  }),
};
