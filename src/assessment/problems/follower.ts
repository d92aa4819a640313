import { commandName, option, sentences } from '../../base/message.ts';
import { row } from '../problem-row.ts';

const CHECK = { advice: 'To check the follower:', command: 'backup status' };

export const FOLLOWER_PROBLEMS = {
  'endpoint-away': row('warning', 'service', 'Warning', {
    meaning: 'One endpoint does not serve the follower, which reads from another.',
    remedy: sentences`Repair that member, or take it out of ${option('--endpoints')}.`,
    next: CHECK,
  }),
  'endpoint-diverged': row('warning', 'data', 'Warning', {
    meaning: 'An endpoint has another history than the archive, so its writes are not archived.',
    remedy: 'Find out whether that member was emptied or restored alone, and whether clients use it.',
    next: CHECK,
  }),
  'etcd-away': row('grave', 'data', 'ArchiveStalled', {
    meaning: 'No endpoint serves the follower. Revisions are lost if etcd compacts them meanwhile.',
    remedy: 'Fix the cause in the message. The follower then catches up.',
    next: CHECK,
  }),
  'gap-unchecked': row('notice', 'data', null, {
    meaning:
      'A follower could not compare etcd with the archive’s last revision, which was compacted or damaged. If etcd was also restored then, nothing is pinned.',
    guidance:
      'If etcd was restored or emptied in that time, [pin](backup.md#pins) a full backup from before the gap.',
    next: CHECK,
  }),
  'history-ended': row('warning', 'data', 'Warning', {
    meaning: 'etcd was emptied, restored or replaced. A pin keeps its last state from before.',
    remedy: sentences`If that was an accident, restore the pin. Then end the warning with ${commandName('backup unpin')}.`,
    next: CHECK,
  }),
  'key-file-changed': row('warning', 'data', 'Warning', {
    meaning:
      'The file of the archive’s key was changed or lost. No backup can be read without the former key.',
    remedy: sentences`Put the former file back. If you have no copy, choose a new ${option('--archive')} for the new key.`,
    next: CHECK,
  }),
  'too-large-to-hash': row('notice', 'data', null, {
    meaning: 'A hash of this database would delay its clients. So none is taken.',
    guidance: 'You need not act. Restores are still verified against the archive’s own checksums.',
    next: CHECK,
  }),
  'users-unread': row('notice', 'data', null, {
    meaning: 'The follower cannot see whether etcd’s users or roles change, as with etcd 3.4.',
    remedy: sentences`Run ${commandName('backup now')} after each such change.`,
    next: CHECK,
  }),
};
