/** A known etcd bug that affects clusters run by this framework. */
export interface EtcdDefect {
  /**
   * The number of the issue or pull request in etcd-io/etcd, or the ID of its security advisory. Absent if the bug is
   * known only from its fix in etcd's source.
   */
  readonly issue?: number | `GHSA-${string}`;
  /** Describes the bug. The text is embedded in messages, so it has no trailing full stop. */
  readonly effect: string;
  /** The affected patch releases, keyed by minor version (5 for etcd 3.5). Unlisted versions are unaffected. */
  readonly affected: Readonly<Record<number, PatchRange>>;
  /**
   * How the scheduler handles an affected version. `refuse` rejects the version for new clusters and updates. `compare`
   * checks the members' data for divergence. Use `compare` for bugs that affect nearly all versions. `avoid` does
   * nothing, because our clusters are never in the situation that the bug needs.
   */
  readonly answer: 'refuse' | 'warn' | 'compare' | 'avoid';
  /** Set if clients can get wrong data, and the scheduler cannot avoid that. A new cluster needs the fix, if one exists. */
  readonly givesWrongData?: true;
  /** Set if the bug can make a watch drop or alter events, which could leave the archive incomplete. */
  readonly affectsWatches?: true;
  /** Set if a defragmentation can lose data. The scheduler then defragments only under NOSPACE, or when asked. */
  readonly affectsDefragmentation?: true;
  /** Set if an alarm, such as that of a cut-over, weakens etcd's authorization. */
  readonly affectsAlarms?: true;
}

export interface PatchRange {
  /** The first affected patch release. Default 0. */
  readonly from?: number;
  /** The first patch release with the fix. Absent if no fix has been released. */
  readonly fixedIn?: number;
}

/**
 * Compiled from etcd's changelogs and issues, and from its source up to 3.4.45, 3.5.37, 3.6.18 and 3.7.5.
 * `docs/reference/etcd-versions.md` is generated from this table.
 */
export const ETCD_DEFECTS: readonly EtcdDefect[] = [
  {
    issue: 20340,
    effect: 'members cannot restart once a voter that joined as a learner has been replaced',
    affected: { 6: { fixedIn: 4 } },
    answer: 'refuse',
  },
  {
    issue: 13766,
    effect: 'after a crash under load, a member’s data may silently diverge from the rest of the cluster',
    affected: { 5: { fixedIn: 3 } },
    answer: 'refuse',
  },
  {
    issue: 18667,
    effect: 'the members’ data diverges if a write transaction also reads at a compacted revision',
    affected: { 4: {}, 5: {}, 6: {} },
    answer: 'compare',
  },
  {
    issue: 11613,
    effect: 'defragmentation may corrupt the data',
    affected: { 4: { fixedIn: 4 } },
    answer: 'warn',
    affectsDefragmentation: true,
  },
  {
    issue: 11652,
    effect: 'with authentication enabled, a member’s data may diverge after a restart',
    affected: { 4: { fixedIn: 8 } },
    answer: 'warn',
    givesWrongData: true,
  },
  {
    issue: 14648,
    effect:
      'with authentication enabled, a member may reject valid writes after receiving a snapshot, so its data diverges',
    affected: { 4: { from: 20, fixedIn: 22 }, 5: { from: 5, fixedIn: 6 } },
    answer: 'warn',
    givesWrongData: true,
  },
  {
    issue: 13946,
    effect: 'with authentication enabled, a member may fail to restart',
    affected: { 5: { from: 3, fixedIn: 4 } },
    answer: 'warn',
  },
  {
    issue: 14382,
    effect: 'if the power fails after a client has listed the alarms, a member may be unable to restart',
    affected: { 5: { fixedIn: 5 } },
    answer: 'warn',
  },
  {
    issue: 14685,
    effect: 'a crash during defragmentation can make revisions inconsistent',
    affected: { 5: { fixedIn: 6 } },
    answer: 'warn',
    affectsDefragmentation: true,
  },
  {
    issue: 14370,
    effect: 'a single-member cluster may lose an acknowledged write in a crash',
    affected: { 4: { fixedIn: 21 }, 5: { fixedIn: 5 } },
    answer: 'warn',
    givesWrongData: true,
  },
  {
    issue: 15548,
    effect: 'a member may refuse to start if a former peer address now belongs to another cluster',
    affected: { 4: { fixedIn: 28 }, 5: { fixedIn: 10 } },
    answer: 'warn',
  },
  {
    issue: 15271,
    effect: 'a watch may receive old events again after a snapshot was applied',
    affected: { 4: { fixedIn: 25 }, 5: { fixedIn: 8 } },
    answer: 'warn',
    givesWrongData: true,
    affectsWatches: true,
  },
  {
    issue: 15220,
    effect: 'a watch that requests a progress notification may receive it ahead of earlier events',
    affected: { 4: { fixedIn: 25 }, 5: { fixedIn: 8 } },
    answer: 'warn',
    givesWrongData: true,
  },
  {
    issue: 15495,
    effect: 'while TLS is being switched on or off, a member may refuse all clients that use http',
    affected: { 4: { fixedIn: 25 }, 5: { fixedIn: 8 } },
    answer: 'warn',
  },
  {
    issue: 17529,
    effect: 'a watch may lose events after a compaction, and an old leader may revoke leases',
    affected: { 4: { fixedIn: 31 }, 5: { fixedIn: 13 } },
    answer: 'warn',
    givesWrongData: true,
    affectsWatches: true,
  },
  {
    issue: 17507,
    effect:
      'a new watch may ignore progress requests, so Kubernetes 1.34 refuses some watches; upgrade etcd before you use it for Kubernetes',
    affected: { 4: { fixedIn: 31 }, 5: { fixedIn: 13 } },
    answer: 'warn',
  },
  {
    issue: 17780,
    effect: 'the revision may decrease after a crash during compaction',
    affected: { 4: { fixedIn: 32 }, 5: { fixedIn: 14 } },
    answer: 'warn',
    givesWrongData: true,
  },
  {
    issue: 18089,
    effect: 'a watch may miss a delete event if etcd compacts at the event’s revision',
    affected: { 4: { fixedIn: 34 }, 5: { fixedIn: 16 } },
    answer: 'warn',
    givesWrongData: true,
    affectsWatches: true,
  },
  {
    issue: 19179,
    effect: 'a watch that starts at the compaction revision may miss a delete event at that revision',
    affected: { 4: { fixedIn: 36 }, 5: { fixedIn: 18 } },
    answer: 'warn',
    givesWrongData: true,
    affectsWatches: true,
  },
  {
    issue: 18799,
    effect: 'a transaction that ends with an error may be partially applied',
    affected: { 5: { fixedIn: 17 } },
    answer: 'warn',
    givesWrongData: true,
    affectsWatches: true,
  },
  {
    issue: 20221,
    effect: 'a watch that starts at a future revision may receive old events',
    affected: { 4: { fixedIn: 38 }, 5: { fixedIn: 22 }, 6: { fixedIn: 2 } },
    answer: 'warn',
    givesWrongData: true,
    affectsWatches: true,
  },
  {
    issue: 20650,
    effect: 'defragmenting a member while it applies a snapshot may corrupt the data',
    affected: { 4: { fixedIn: 38 }, 5: { fixedIn: 23 }, 6: { fixedIn: 5 } },
    answer: 'warn',
    affectsDefragmentation: true,
  },
  {
    issue: 20547,
    effect: 'renewing a lease may succeed although the lease has been revoked',
    affected: { 4: { fixedIn: 38 }, 5: { fixedIn: 23 }, 6: { fixedIn: 5 } },
    answer: 'warn',
    givesWrongData: true,
  },
  {
    issue: 20071,
    effect: '--force-new-cluster may drop applied entries',
    affected: { 4: {}, 5: { fixedIn: 22 }, 6: { fixedIn: 1 } },
    answer: 'warn',
  },
  {
    issue: 20793,
    effect: 'an upgrade to 3.6 may fail if members joined as learners, and removed members may reappear',
    affected: { 5: { fixedIn: 26 } },
    answer: 'warn',
  },
  {
    issue: 20418,
    effect: 'a linearizable read may return stale data after the etcd process was suspended',
    affected: { 4: { from: 20, fixedIn: 42 }, 5: { fixedIn: 28 }, 6: { fixedIn: 9 } },
    answer: 'warn',
    givesWrongData: true,
  },
  {
    issue: 21694,
    effect: 'updating a learner’s peer URLs turns it into a voter',
    affected: { 4: {}, 5: { fixedIn: 31 }, 6: { fixedIn: 12 } },
    answer: 'warn',
  },
  {
    issue: 'GHSA-q8m4-xhhv-38mg',
    effect:
      'with authentication enabled, a client needs no permission for the member list, alarms, leases and compaction, known as CVE-2026-33413',
    affected: { 4: { fixedIn: 42 }, 5: { fixedIn: 28 }, 6: { fixedIn: 9 } },
    answer: 'warn',
  },
  {
    issue: 'GHSA-rfx7-8w68-q57q',
    effect:
      'with authentication enabled, any user can read and write every key in a nested transaction, known as CVE-2026-33343',
    affected: { 4: { fixedIn: 42 }, 5: { fixedIn: 28 }, 6: { fixedIn: 9 } },
    answer: 'warn',
  },
  {
    issue: 'GHSA-x35m-3gp4-4fh5',
    effect:
      'with authentication enabled, a put in a transaction can read the old value or attach a lease without permission, known as CVE-2026-44283',
    affected: { 4: { fixedIn: 44 }, 5: { fixedIn: 30 }, 6: { fixedIn: 11 } },
    answer: 'warn',
  },
  {
    issue: 'GHSA-xg4h-6gfc-h4m8',
    effect: 'with authentication enabled, a user who may read one key can watch all keys after it',
    affected: { 4: {}, 5: { fixedIn: 33 }, 6: { fixedIn: 14 }, 7: { fixedIn: 1 } },
    answer: 'warn',
  },
  {
    issue: 22867,
    effect:
      'with authentication enabled, a request with an explicitly empty range end is authorized for one key, but covers all keys after it',
    affected: { 4: {}, 5: { fixedIn: 37 }, 6: { fixedIn: 18 }, 7: { fixedIn: 5 } },
    answer: 'warn',
  },
  {
    issue: 22386,
    effect:
      'with authentication enabled, any user can change users and roles or disable authentication once an alarm is raised',
    affected: { 4: {}, 5: { fixedIn: 36 } },
    answer: 'warn',
    affectsAlarms: true,
  },
  {
    issue: 23151,
    effect:
      'with authentication enabled, a JSON request without the header Accept acts as the name in the member’s certificate. Ours have the name etcd-mesos-server, so give no user that name',
    affected: { 4: {}, 5: {}, 6: {}, 7: {} },
    answer: 'avoid',
  },
  {
    issue: 22652,
    effect:
      'a leader that has removed itself may answer reads with stale data if one voter is left. Ours hand over the leadership first',
    affected: { 4: {}, 5: { fixedIn: 36 }, 6: {}, 7: {} },
    answer: 'avoid',
  },
  {
    issue: 23080,
    effect: 'a member may take minutes to notice that its connection to a peer has gone silent',
    affected: { 5: { fixedIn: 37 }, 6: { fixedIn: 18 }, 7: { fixedIn: 5 } },
    answer: 'warn',
  },
  {
    issue: 22340,
    effect: 'if the power fails soon after a member has received a snapshot, it may be unable to restart',
    affected: { 4: {}, 5: { fixedIn: 35 }, 6: { fixedIn: 15 }, 7: { fixedIn: 2 } },
    answer: 'warn',
  },
  {
    effect: 'a member may crash at every start while its write-ahead log still has entries of etcd 3.5',
    affected: { 7: { fixedIn: 4 } },
    answer: 'warn',
  },
  {
    effect:
      'if the power fails after a defragmentation, the old database may come back without the later writes',
    affected: { 4: {}, 5: { fixedIn: 37 }, 6: { fixedIn: 18 }, 7: { fixedIn: 5 } },
    answer: 'warn',
    affectsDefragmentation: true,
  },
];
