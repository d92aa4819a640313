import type { Message } from '../base/message.ts';
import type { Step } from './step.ts';

/**
 * A `notice` passes by itself, or is an operator's choice. `unproven` means that evidence is missing. If it is `grave`,
 * the data or the service is in danger now.
 */
type Level = 'notice' | 'unproven' | 'warning' | 'grave';

/** The alerts in monitoring/alerts.yml that stand for problems, without the prefix `EtcdMesos`. */
type Alert =
  | 'ArchiveStalled'
  | 'Blocked'
  | 'CopyStalled'
  | 'DataNotSafe'
  | 'DiskNearlyFull'
  | 'DrillFailed'
  | 'EtcdAlarm'
  | 'MemberDown'
  | 'MembersDiffer'
  | 'MesosUnreachable'
  | 'MoveNeedsOperator'
  | 'NoQuorum'
  | 'NoUsableBackup'
  | 'Notice'
  | 'ProxyCutOff'
  | 'RecoveryNeedsOperator'
  | 'SchedulerAbsent'
  | 'SchedulerStuck'
  | 'SlowDisk'
  | 'TestRestoreFailed'
  | 'Warning'
  | 'WritesMayBeLost';

interface Description {
  /** For docs/reference/status-codes.md, in Markdown. Links start at docs/. */
  readonly meaning: string;
  /** What to do. `status` and the page show it too, so it has no links. */
  readonly remedy?: Message;
  /** What to do, for the reference only, if `status` leaves that to the message and `next`. Written like `meaning`. */
  readonly guidance?: string;
  /** It never destroys data, because an operator may paste it unread. */
  readonly next?: Step;
  /** It keeps the scheduler from looking at the cluster, so the cluster's health is unknown. */
  readonly blinds?: true;
  /** During an outage, it only repeats what the outlook says. */
  readonly isPartOfOutage?: true;
  /** Its remedy can bring a lost quorum back with every write, so an outage's advice begins with it. */
  readonly keepsMemberDown?: true;
}

/** Everything that is known about one kind of problem. */
export interface ProblemRow extends Description {
  readonly level: Level;
  /** Only a problem of the `data` changes the answer to whether the data is safe. */
  readonly bearsOn: 'data' | 'service';
  readonly alert: Alert | null;
}

export function row(
  level: Level,
  bearsOn: ProblemRow['bearsOn'],
  alert: Alert | null,
  description: Description & ({ remedy: Message } | { guidance: string }),
): ProblemRow {
  return { level, bearsOn, alert, ...description };
}
