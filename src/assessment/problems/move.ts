import { row } from '../problem-row.ts';
import { command, option, sentences } from '../step.ts';

export const MOVE_PROBLEMS = {
  'move-needs-approval': row('grave', 'data', 'MoveNeedsOperator', {
    meaning:
      'A [cut-over](migrate.md#if-something-fails) is committed, but the old cluster is not known to be as it was then.',
    remedy: sentences`To keep the old cluster, uninstall this one, and then lift the alarm there. Otherwise stop the old cluster.`,
    next: { advice: 'To start the new members, after a question:', command: 'move-in continue' },
  }),
  'move-waits': row('notice', 'service', 'Notice', {
    meaning: 'The members are empty until you [cut over](migrate.md) from the old cluster.',
    next: {
      advice: 'Once all clients use a proxy, see what a cut-over would cost:',
      command: 'move-in rehearse',
    },
  }),
  'old-cluster-fenced': row('grave', 'service', 'MoveNeedsOperator', {
    meaning:
      'The old cluster refuses writes, because it has [the alarm of a move](migrate.md#if-something-fails).',
    remedy: 'The scheduler lifts its own alarm as soon as the old cluster has a quorum.',
  }),
  'old-cluster-runs': row('warning', 'service', 'Warning', {
    meaning: 'After a move, the old cluster still answers. A forgotten client reads old data there.',
    remedy: sentences`Stop it, and remove ${option('moveFrom')}.`,
  }),
  'old-cluster-unusable': row('warning', 'service', 'Blocked', {
    meaning: 'The old cluster of a move cannot be read, is too old, or has an alarm.',
    remedy: sentences`Check ${option('moveFrom')} and its certificate with ${command('check')}, or mend the old cluster.`,
  }),
  'old-cluster-writable': row('grave', 'data', 'MoveNeedsOperator', {
    meaning: 'After a move, somebody has lifted the old cluster’s alarm, so two clusters take writes.',
    remedy: 'Stop the old cluster. Keep its data until you know what was written there.',
  }),
};
