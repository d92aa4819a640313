import { commandName, option, sentences } from '../../base/message.ts';
import { row } from '../problem-row.ts';

const TEST_NOW = { advice: 'To take a full backup and test it:', command: 'backup now' };
const CHECK = { advice: 'To check the archive:', command: 'backup status' };

export const ARCHIVE_PROBLEMS = {
  'archive-away': row('grave', 'data', 'ArchiveStalled', {
    meaning:
      'The storage accepts no writes, or is [not suitable](s3.md#servers). New revisions wait in memory, and in `--state-dir` up to `--archive-spool-size`.',
    remedy: 'Repair the storage.',
    next: CHECK,
  }),
  'archive-behind': row('grave', 'data', 'ArchiveStalled', {
    meaning: 'A revision that a member reported over a minute ago is not archived yet.',
    remedy: 'Check the speed of the storage, and the connection to the members.',
    next: CHECK,
  }),
  'archive-copy-behind': row('warning', 'data', 'CopyStalled', {
    meaning:
      'A revision that is five minutes old cannot be restored from the [second backup location](backup.md#a-second-place).',
    remedy: 'Check the speed of the second backup location. If the log has a gap, take a full backup.',
    next: CHECK,
  }),
  'archive-copy-damaged': row('warning', 'data', 'CopyStalled', {
    meaning:
      'A test restore of the second backup location has failed, parts of it are missing, it lacks revisions that the first has, or it was found empty or older than before. A new full backup starts by itself if it is needed. The warning lasts until that test passes, and after a loss until the present has been restorable for a day. For an emptied directory on the host’s own disk, it lasts until you do as it says.',
    remedy: sentences`Locate the damage with ${commandName('backup verify')} on the second backup location.`,
    next: TEST_NOW,
  }),
  'archive-copy-stalled': row('warning', 'data', 'CopyStalled', {
    meaning:
      'The second backup location cannot be written, or has backups that the first lacks. The first is not affected.',
    remedy: 'Fix the cause in the message. The second backup location then catches up.',
    next: CHECK,
  }),
  'archive-copy-unproven': row('unproven', 'data', 'DataNotSafe', {
    meaning:
      'The second backup location is not known to be current and complete, or has no recent test restore.',
    guidance:
      'Wait until it has caught up and passed a [test restore](reference/archive.md#verification). If it has a warning too, deal with that.',
    next: CHECK,
  }),
  'archive-copy-used': row('warning', 'data', 'Warning', {
    meaning:
      'A recovery reads the second backup location, because the first cannot be read or restores less.',
    remedy: 'If you can repair the archive before the recovery, less may be lost.',
    next: CHECK,
  }),
  'archive-damaged': row('warning', 'data', 'Warning', {
    meaning:
      'A full backup or a log segment is [damaged, missing](backup.md#damaged-or-missing-objects) or [unreadable](backup.md#unreadable-files). Or the location was found older than before. The warning lasts until the object is back, and after a loss at most until the present has been restorable for a day.',
    remedy: sentences`See what is left with ${commandName('backup list')}, and find out what changes the storage.`,
    next: CHECK,
  }),
  'archive-format-unknown': row('grave', 'data', 'NoUsableBackup', {
    meaning:
      'The last full backup has a format that this release does not know. It may be intact, but only [replay](backup.md#restore) can restore it.',
    guidance: '[Upgrade etcd-mesos](upgrade.md), or [downgrade etcd](update.md#downgrade-etcd).',
    next: CHECK,
  }),
  'archive-full-old': row('warning', 'data', 'NoUsableBackup', {
    meaning: 'There is no full backup, or a scheduled one is an hour overdue. `backup status` shows why.',
    guidance: 'Fix that cause, and take a full backup.',
    next: TEST_NOW,
  }),
  'archive-full-unverified': row('grave', 'data', 'NoUsableBackup', {
    meaning:
      'The last full backup failed its test restore. It is kept, because the fault may lie with the disk of `--state-dir`.',
    remedy: 'Fix the cause in the message.',
    next: TEST_NOW,
  }),
  'archive-gap': row('warning', 'data', 'Warning', {
    meaning:
      'etcd compacted or skipped revisions before they were read. They cannot be restored. A new full backup starts by itself, and ends the warning.',
    guidance: 'Wait for that backup, or take one yourself.',
    next: TEST_NOW,
  }),
  'archive-in-use': row('warning', 'data', 'SchedulerAbsent', {
    meaning: 'A restore has found that the cluster [still lives](lost-site.md#if-the-cluster-still-lives).',
    remedy: 'Wait a minute. If the message asks, follow one of its answers.',
  }),
  'archive-watched': row('warning', 'data', 'SchedulerAbsent', {
    meaning: 'A restore watches whether the cluster [still lives](lost-site.md#if-the-cluster-still-lives).',
    remedy: 'Wait a minute.',
  }),
  'archive-incomplete': row('grave', 'data', 'NoUsableBackup', {
    meaning: 'No full backup and log lead to the newest revision.',
    guidance:
      'The archiver takes a full backup, and pauses for longer each time that this recurs. See [what is lost](reference/archive.md#damaged-or-missing-objects).',
    next: TEST_NOW,
  }),
  'archive-refused': row('grave', 'data', 'ArchiveStalled', {
    meaning:
      'The archive belongs to another cluster, is missing, is damaged, or has [another writer](lost-site.md#two-clusters-claim-the-backups).',
    remedy: 'This location gets no new backups until you fix the cause in the message.',
    next: CHECK,
  }),
  'archive-spool-kept': row('warning', 'data', 'Warning', {
    meaning:
      'The [spool](backup.md#the-spool) has files that cannot be read, or whose revisions the archive lacks and cannot take.',
    remedy: 'Bring back the archive or the key that they belong to. To give them up, delete them.',
    next: CHECK,
  }),
  'archive-unchecked': row('warning', 'data', 'SchedulerAbsent', {
    meaning: 'A first start waits for a backup location, which may hold an earlier cluster.',
    remedy: sentences`Make that backup location readable, or name another one in ${option('--archive')} or ${option('--archive-copy')}.`,
  }),
  'archive-unfenced': row('notice', 'data', null, {
    meaning: 'The [S3 server](s3.md) cannot keep a second writer out.',
    guidance:
      'Use a [server that supports `If-None-Match`](s3.md#servers), or make sure that only one process writes there.',
    next: CHECK,
  }),
  'archive-unfollowed': row('warning', 'data', 'Warning', {
    meaning:
      'No member is healthy, the members are behind the archive, or the scheduler [cannot log in](authentication.md#etcd). Revisions are lost if etcd compacts them meanwhile.',
    guidance:
      'Bring a member back, or correct the login, as the message says. Archiving then resumes by itself.',
    next: CHECK,
  }),
  'archive-unproven': row('unproven', 'data', 'DataNotSafe', {
    meaning: 'The archive is not known to be current and complete.',
    guidance: 'Wait until it has caught up and has a full backup. If it has a warning too, deal with that.',
    next: CHECK,
  }),
  'archive-unread': row('warning', 'data', 'Warning', {
    meaning: 'A backup location cannot be listed, so nothing there is known to be restorable.',
    remedy: 'Fix the cause in the message.',
    next: TEST_NOW,
  }),
  'archive-untested': row('warning', 'data', 'Warning', {
    meaning: 'The scheduled test restore cannot run, or is an hour overdue. It is tried every 10 minutes.',
    remedy: 'Fix the cause in the message.',
    next: TEST_NOW,
  }),
  'archive-upkeep-fails': row('warning', 'data', 'Warning', {
    meaning: 'Revisions are stored, but other work fails, such as pruning or packing.',
    remedy: 'Fix the cause in the message.',
    next: CHECK,
  }),
  'archive-verification-failed': row('grave', 'data', 'TestRestoreFailed', {
    meaning:
      'A scheduled test restore failed, or did not match the members’ hashes. A new full backup starts by itself. The warning lasts until that test passes.',
    remedy: sentences`Locate the damage with ${commandName('backup verify')}.`,
    next: TEST_NOW,
  }),
  'no-archive': row('warning', 'data', 'Warning', {
    meaning: 'There are no backups.',
    remedy: sentences`Set ${option('--archive')} and ${option('--archive-key-file')}.`,
    next: CHECK,
  }),
  'restore-unproven': row('unproven', 'data', 'DataNotSafe', {
    meaning: 'This epoch has no valid test restore from the last 30 days.',
    guidance: 'Take a full backup by hand, which includes a test restore.',
    next: TEST_NOW,
  }),
};
