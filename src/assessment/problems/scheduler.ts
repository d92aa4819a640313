import { commandName, option, optionName, sentences, watchedFile } from '../../base/message.ts';
import { row } from '../problem-row.ts';
import type { Step } from '../step.ts';

const DIRECT: Step = {
  advice: 'To ask the members directly:',
  command: 'status --direct',
  argument: 'master',
};
const UNKNOWN = {
  remedy: 'Wait. They are removed once the record has every member, and the cluster is healthy.',
};

export const SCHEDULER_PROBLEMS = {
  adopting: row('warning', 'data', 'Blocked', {
    meaning:
      'The scheduler has [lost its state](troubleshoot.md#the-scheduler-has-lost-its-state), and is taking over the cluster.',
    guidance: 'Wait. If the message names volumes that are not read yet, bring their agents back.',
  }),
  'adoption-contradiction': row('warning', 'data', 'Blocked', {
    meaning: 'What the scheduler finds during a takeover does not belong to one cluster.',
    guidance:
      'The message says what the volumes hold. Mount any missing disk. If they hold different clusters, decide which to keep.',
  }),
  'adoption-incomplete': row('warning', 'data', 'Blocked', {
    meaning: 'The scheduler has found too few members to take over.',
    remedy: 'Bring back the missing agents.',
  }),
  'api-certificate': row('warning', 'service', 'Warning', {
    meaning: 'Your own [certificate for the API](authentication.md#https) expires soon, or cannot be used.',
    remedy: sentences`Replace ${watchedFile('the files')}.`,
  }),
  'api-tokens': row('warning', 'service', 'Warning', {
    meaning: 'The [roles file](authentication.md#the-schedulers-api) is unreadable, or has an invalid line.',
    remedy: sentences`Correct ${watchedFile('the file')}.`,
  }),
  'backup-mount-missing': row('warning', 'data', 'Warning', {
    meaning: 'A backup directory lies at or below a mount point of `/etc/fstab` that is not mounted.',
    remedy: 'Mount it. Do not make the bare mount point writable.',
  }),
  'backups-on-own-disk': row('warning', 'data', 'DataNotSafe', {
    meaning:
      'All backups are in memory, or on the disk of the scheduler’s or follower’s state or operating system, and would be lost with its host.',
    remedy: 'Keep one backup location on a network file system, or in S3.',
  }),
  'backups-share-disk': row('warning', 'data', 'DataNotSafe', {
    meaning: 'Both backup locations are on one file system or disk, and would be lost together.',
    remedy: 'Keep the second backup location somewhere else.',
  }),
  'clock-differs': row('warning', 'service', 'Warning', {
    meaning: 'Two hosts’ [clocks](security.md#clocks) differ by more than a minute.',
    remedy: 'Correct the clock. Nothing needs a restart.',
  }),
  'decision-refused': row('grave', 'data', 'SchedulerStuck', {
    meaning: 'The scheduler’s next step has failed a safety check, so it changes nothing.',
    remedy: 'This is a bug. Report it, and roll back to the previous release.',
    next: { advice: 'To collect what a report needs:', command: 'diagnostics' },
    blinds: true,
  }),
  'foreign-reservations': row('warning', 'service', 'Blocked', {
    meaning: 'Another cluster’s reservations carry this framework’s name. They are left alone.',
    remedy: 'If you no longer need that cluster, release them with the Mesos operator API.',
  }),
  'mesos-unchecked': row('warning', 'data', 'SchedulerAbsent', {
    meaning: 'A start waits for the master or its agents, which may have an earlier cluster.',
    remedy: sentences`Check ${option('--master')}, and bring missing agents back.`,
  }),
  'mesos-unreachable': row('warning', 'data', 'MesosUnreachable', {
    meaning: 'Without a master, no member is relaunched or replaced.',
    remedy: 'Bring a Mesos master back.',
  }),
  'needs-user': row('warning', 'data', 'Blocked', {
    meaning:
      '[etcd’s authentication](authentication.md#etcd) is on, and the scheduler cannot log in as `root`.',
    remedy: sentences`Put the password in ${option('--etcd-password-file')}.`,
  }),
  'not-authorized': row('warning', 'data', 'Blocked', {
    meaning: 'Mesos has denied an operation that a member needs.',
    remedy: sentences`Grant the permissions that the command ${commandName('permissions')} prints.`,
    keepsMemberDown: true,
  }),
  'quorum-unconfirmed': row('grave', 'data', 'NoQuorum', {
    meaning: 'No majority of the voters is known to serve.',
    guidance:
      'If the members have a quorum, repair the scheduler’s connection to them. Otherwise [recover it](lost-quorum.md).',
    next: DIRECT,
  }),
  'record-in-doubt': row('warning', 'data', 'Blocked', {
    meaning: 'All recorded members are stopped, but an unknown one runs. A recovery may have started it.',
    remedy:
      'If you restored an old copy of the state, delete the cluster record and restart the scheduler. Otherwise stop that task.',
    keepsMemberDown: true,
  }),
  'scheduler-stuck': row('grave', 'data', 'SchedulerStuck', {
    meaning: 'A step of the scheduler has not ended after 10 seconds, or none has ended for 90.',
    remedy: 'Check the scheduler’s disk and ZooKeeper. If they work, restart the scheduler.',
    next: DIRECT,
    blinds: true,
  }),
  'open-by-default': row('warning', 'data', 'Warning', {
    meaning:
      'The cluster or its archive is open in a way that [a new one must choose](security.md#what-a-new-cluster-needs), and no option says so.',
    remedy: 'Close it as the message says. See docs/security.md.',
    next: { advice: 'To see the backups:', command: 'backup status' },
  }),
  'start-option-left': row('warning', 'service', 'Warning', {
    meaning:
      'An option for one start, such as `--bootstrap=restore`, is still set. It would apply again if the scheduler lost its state. [`start`](start.md#options-for-one-start) removes it.',
    remedy: sentences`Repeat ${commandName('start')} without it. If you run the scheduler by hand, remove the option and restart it.`,
  }),
  'state-not-stored': row('grave', 'data', 'SchedulerStuck', {
    meaning: 'The scheduler cannot store its state, so it changes nothing.',
    remedy: sentences`Repair the disk of ${optionName('--state-dir')}, or ZooKeeper.`,
    next: DIRECT,
    blinds: true,
  }),
  'taking-over': row('notice', 'service', 'Blocked', {
    meaning: 'The scheduler is taking over the members.',
    guidance: 'Wait. If it lasts, check that the scheduler can reach a majority of the supervisors.',
  }),
  'unknown-reservations': row('warning', 'service', 'Blocked', {
    meaning: 'Some reservations of this cluster are not in the cluster record.',
    ...UNKNOWN,
  }),
  'unknown-tasks': row('warning', 'data', 'Blocked', {
    meaning: 'Some tasks of this cluster are not in the cluster record.',
    ...UNKNOWN,
  }),
};
