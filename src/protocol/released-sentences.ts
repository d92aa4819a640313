/*
 * Sentences for people may change, except for these. A released program decides by them, or has stored or sent a fact
 * only in these words. Give a new fact a field or a code instead.
 */

/** Begins the message of a restore that waits for a sign of life. Earlier releases gave it the code `archive-in-use`. */
export const WATCHING = 'watching';

/** A scheduler's view names a member's release only in the words of its step in the plan `update`. */
export function findReleaseBeforeUpdate(step: string): string | undefined {
  return /^etcd-mesos (\S+) with /.exec(step)?.[1];
}

/** The activity by which `defragment` knows that a member is done. */
export const DEFRAGMENTED = 'defragment its database';

/** Begins the plain-text answer to a plan's command that had no effect, as in DC/OS. */
export const ALREADY_REPORTED = 'Command has already been reported or completed: ';

/** Begins the stored reason of the full backup that is taken before a restore. */
export const FINAL_FULL_REASON = 'the state before restore ';

/** The stored reason of a synthesized backup. It outlives the log, and `full.json` has no field for this time. */
export function describeSynthesis(source: string, lastWriteMs: number | null): string {
  const end = lastWriteMs === null ? '' : ` up to ${new Date(lastWriteMs).toISOString()}`;
  return `built from full backup ${source} and the log${end}`;
}

export function findLastWriteMs(reason: string): number | null {
  const [, time = ''] = /^built from full backup \S+ and the log up to (\S+)$/.exec(reason) ?? [];
  const atMs = Date.parse(time);
  return Number.isNaN(atMs) ? null : atMs;
}

/** Begins the reason in a move's report. Release 0.6 keeps the old cluster's ID nowhere else. */
export function describeMovedCluster(clusterId: string | null): string {
  return `the old cluster ${clusterId} was fenced`;
}

export function findMovedCluster(reason: string): string | undefined {
  return /^the old cluster ([0-9a-f]+) was fenced/.exec(reason)?.[1];
}

/** A report's format has no fields for these facts. They are stored as words in its `reason`, so the words must stay. */
export const MOVE_REMARKS = {
  v2Left: 'the keys of the v2 API were left behind',
  v2Unread: 'the v2 API could not be read, and any keys there were left behind',
  onlyVoter: 'it had only one voter',
  continued: 'It has the data of the cut-over, without what the old cluster has taken since',
} as const;

export function hasRemark(
  { reason }: { readonly reason: string },
  remark: keyof typeof MOVE_REMARKS,
): boolean {
  return reason.includes(MOVE_REMARKS[remark]);
}

/** A rehearsal stores only in this hazard which users it has warned of. `null` is a proxy without a certificate. */
export function describeWeakerUser(user: string | null): string {
  return user === null
    ? 'clients without a password would lose their rights, because a proxy shows the new cluster no certificate. Use TLS, and give the proxy a token'
    : `clients without a password will act as the user ${user}, who is missing or has fewer rights than the name in --move-from-certificate-file. Create that user with those roles in the old cluster`;
}

/** A record of schema 5 says only in the first words of a message why a member's data counts as lost. */
export const SCHEMA_5_LOSSES = [
  ['etcd says that this member was removed from its cluster', 'removed'],
  ['the cluster does not list its member any more', 'removed'],
  ['the cluster that was adopted does not list it', 'removed'],
  ['its log lacks what its member had reported', 'cut'],
  ['its data differs from that of', 'differs'],
] as const;

/**
 * How a supervisor introduces etcd's last words, which can quote keys. Released supervisors do so too, and the
 * scheduler passes their sentences on in many of its own, so no field could mark the quotation.
 */
export const LAST_WORDS = /(etcd (?:exited|crashed) [^:]*: ).*/s;

export function quoteLastWords(end: 'exited' | 'crashed', how: string, lastWords: string): string {
  return `etcd ${end} ${how}: ${lastWords}`;
}

/** Only a member's problem tells a kill from outside from one by its supervisor. */
export function wasKilled(problem: string): boolean {
  return problem.includes('SIGKILL');
}

/** Whether this warning of a proxy says that its saved view keeps it from a restored cluster. Its status has no field for this. */
export function reportsPassedOverEpoch(warning: string): boolean {
  return /^a source reports (another cluster ID for|the earlier) epoch /.test(warning);
}
