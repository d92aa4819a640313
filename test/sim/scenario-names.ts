/* The command line needs these names before a bug is planted, so this file must not load anything from src. */

export const DISASTER_NAMES = [
  'disks-kept',
  'disks-lost',
  'hosts-rebuilt',
  'data-lost',
  'enough-logs',
  'everything-lost',
  'nothing-left',
  'agents-drained',
  'hosts-fenced',
  'nobody-vouches',
  'majority-returns',
  'partition',
  'partition-heals',
  'partition-fenced',
  'false-vouching',
  'power-fails',
  'power-fails-default-pings',
  'power-check-slow',
  'power-check-unsure',
  'partition-not-fenced',
  'partition-then-power-fails',
  'partition-default-pings',
  'false-host-off',
  'confirmed-at-once',
  'partition-confirmed-at-once',
  'blind-scheduler',
  'agents-wiped',
  'orphans-serve',
  'lagging-survivor',
  'frozen-survivor',
  'frozen-majority',
  'uneven-survivors',
  'forked-log',
  'corrupt-transfer',
  'approval-required',
  'recovery-paused',
  'second-disaster',
  'no-spare-hosts',
  'authentication',
  'authentication-not-archived',
  'restore',
  'restore-not-archived',
  'initial-snapshot',
  'unused-data-adopted',
  'lost-before-backup',
  'joiners-rebooted',
  'slot-taken',
  'disaster-during-recovery',
  'writes-spooled',
  'spool-left-behind',
  'place-fails',
  'archive-away-twice',
  'site-lost',
  'site-lost-wrong-key',
  'site-lost-after-recovery',
  'foreign-voters-cut-off',
  'foreign-voters-survive',
] as const;
export type DisasterName = (typeof DISASTER_NAMES)[number];

/**
 * `faults` injects random faults, and `disasters` a random disaster with random complications. `tls` switches, renews and
 * replaces certificates under random faults. `harm` makes the scheduler's host sick while clients are watched.
 * `cure` has members that crash until an option changes, and hosts with new addresses. `damage` has members that run with
 * wrong data, and `outvoting` follows the volume of a member that differs from the majority. In `second-site`, a restore
 * elsewhere takes the places of a cluster that is only cut off. `move-in` disturbs a cut-over from a running etcd.
 * `scale-down` shrinks a cluster with dead members, and goes on with the gap in its names.
 * `waits` has the failures that must not take the long timeouts.
 * `crash-loop` has databases that a power cut has damaged.
 * `follower` runs `backup follow` on an etcd that is restored and emptied.
 * `spares` has free agents with a firewall, a slow link or maintenance.
 * `slow-store` has an archiver whose store hangs, crawls, fills up and fails, and watches what it holds in etcd.
 * `obstacles` combines dead hosts, firewalls, maintenance and changes of quota and disk that nobody takes back.
 * Every other name stands for one fixed course of events, in which the seed only varies the cluster and the timing.
 */
export const SCENARIO_NAMES = [
  'faults',
  'disasters',
  'tls',
  'harm',
  'cure',
  'waits',
  'crash-loop',
  'spares',
  'obstacles',
  'damage',
  'outvoting',
  'scale-down',
  'second-site',
  'move-in',
  'follower',
  'slow-store',
  'stray-reservation',
  'recovery-forgotten',
  'launches-lost',
  'old-majority-returns',
  'store-fails',
  ...DISASTER_NAMES,
] as const;
export type ScenarioName = (typeof SCENARIO_NAMES)[number];
