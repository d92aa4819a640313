import { SECOND_MS } from '../../base/duration.ts';
import { dailyWindowKind } from './daily-window.ts';
import { etcdFlagsKind } from './etcd-flags.ts';
import { durationKind, integerKind, sizeKind } from './option-kinds.ts';
import { option } from './option-spec.ts';

/** The options that members pass to etcd. Each has the name of etcd's flag. */
export const ETCD_SETTINGS = {
  heartbeatIntervalMs: option({
    name: 'heartbeat-interval',
    group: 'etcd',
    kind: durationKind(10, 5 * SECOND_MS, 'ms'),
    initial: 100,
    about: 'Interval between leader heartbeats. Set it to about the longest round-trip time between members.',
    changes: 'update',
  }),
  electionTimeoutMs: option({
    name: 'election-timeout',
    group: 'etcd',
    kind: durationKind(50, 50 * SECOND_MS, 'ms'),
    initial: 1000,
    about:
      'Time without a heartbeat before a member starts an election. Must be at least 5 heartbeat intervals.',
    changes: 'update',
  }),
  snapshotCount: option({
    name: 'snapshot-count',
    group: 'etcd',
    kind: integerKind(10, 1_000_000),
    initial: 10_000,
    about: 'Number of raft entries between two snapshots.',
    changes: 'update',
  }),
  quotaBytes: option({
    name: 'quota-backend-bytes',
    group: 'etcd',
    kind: sizeKind('B', 16 * 1024 ** 2, 64 * 1024 ** 3),
    otherwise: 'the smallest of 2GiB, (--disk minus write-ahead log space) / 3, and (--mem minus 192MiB) * 8',
    about: 'Database size at which etcd stops accepting writes (NOSPACE).',
    changes: 'update',
  }),
} as const;

export const ETCD_TUNING = {
  ...ETCD_SETTINGS,
  etcdFlags: option({
    name: 'etcd-flags',
    group: 'etcd',
    kind: etcdFlagsKind,
    whenAbsent: 'none',
    about:
      'Further flags, written as on the etcd command line. Flags that the scheduler sets, or that endanger the ' +
      'data, are refused. Anybody who can see the tasks in Mesos can read them.',
    changes: 'update',
  }),
  autoCompactionRetentionMs: option({
    name: 'auto-compaction-retention',
    group: 'etcd',
    kind: durationKind(0, undefined, 'h'),
    initial: 0,
    about:
      'How long old revisions are kept before they are compacted; 0 keeps all. Leave it at 0 for ' +
      'Kubernetes, which compacts by itself. A non-zero value must exceed the longest time that a ' +
      'watching client may be disconnected.',
  }),
  compactKeepRevisions: option({
    name: 'compact-keep',
    group: 'etcd',
    kind: integerKind(0, 1_000_000_000),
    initial: 10_000,
    about: 'Number of recent revisions to keep when compacting after a NOSPACE alarm, if that frees enough.',
  }),
  defragmentThreshold: option({
    name: 'defragment-threshold',
    group: 'etcd',
    kind: integerKind(0, 90),
    initial: 0,
    about:
      'Percentage of free space in a member’s database file at which the member is defragmented; 0 waits for a ' +
      'NOSPACE alarm. It needs three or more members.',
  }),
  defragmentWindow: option({
    name: 'defragment-window',
    group: 'etcd',
    kind: dailyWindowKind,
    whenAbsent: 'any time',
    about: 'Time of day at which --defragment-threshold applies.',
  }),
} as const;
