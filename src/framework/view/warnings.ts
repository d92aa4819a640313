import { archiveWarningsOf } from '../../archiving/archive-warnings.ts';
import { formatWarningsOf } from '../../assessment/format-warnings.ts';
import { type Finding, kindOf } from '../../assessment/problems.ts';
import { DAY_MS, formatAge } from '../../base/duration.ts';
import { command, option, sentences } from '../../base/message.ts';
import type { PublishedMember } from '../../protocol/api/view.ts';
import { readPin } from '../../protocol/artifact-pin.ts';
import { refusalOf } from '../../protocol/etcd-versions.ts';
import { isBeforeLastRelease, LAST_RELEASE } from '../../protocol/last-release.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import { isSurplus, updateCommandOf } from '../../reconcile/pass.ts';
import { quorumOf } from '../../reconcile/quorum.ts';
import { QUOTA_WARNING_RATIO } from '../../reconcile/space/usage.ts';
import { describeDifference } from '../members/data-comparison.ts';
import {
  type ControlUrls,
  clockWarningsOf,
  diskSpaceWarningsOf,
  loopbackWarningsOf,
  openFilesWarningsOf,
} from './host-warnings.ts';
import { memoryKillWarningsOf } from './memory-warnings.ts';
import { moveWarningsOf } from './published-move.ts';
import { recoveryWarningsOf } from './published-recovery.ts';
import type { SchedulerSnapshot } from './snapshot.ts';
import { tlsWarningsOf } from './tls-warnings.ts';
import { unfitAgentsOf } from './user-warnings.ts';

/** Returns warnings about conditions that could lead to a failure. */
export function warningsOf(
  snapshot: SchedulerSnapshot,
  members: readonly PublishedMember[],
  urls: ControlUrls,
): Finding[] {
  const { record } = snapshot;
  return [
    ...stallWarnings(snapshot),
    ...(record === null ? [] : recoveryWarningsOf(record, snapshot.atMs)),
    ...(record === null ? [] : [...concentrationsOf(record), ...unusedImagesOf(record)]),
    ...(record === null ? [] : unfitAgentsOf(snapshot.failedSeats ?? [], record)),
    ...moveWarningsOf(snapshot),
    ...loopbackWarningsOf(members, urls),
    ...openFilesWarningsOf(snapshot),
    ...diskSpaceWarningsOf(members, record?.seats ?? []),
    ...memoryKillWarningsOf(snapshot),
    ...unusedFlagsOf(snapshot),
    ...olderSupervisorsOf(snapshot),
    ...clockWarningsOf(snapshot),
    ...quotaWarningsOf(members, snapshot.uncompactedMs),
    ...defectiveMembersOf(members),
    ...formatWarningsOf(members, snapshot.archive),
    ...differenceWarnings(snapshot),
    ...tlsWarningsOf(snapshot),
    ...archiveWarningsOf(snapshot.archive, snapshot.atMs),
  ];
}

/** A pass takes milliseconds, unless the store hangs. */
const PASS_MS_MAX = 10_000;
/** The scheduler looks at the cluster at least once a minute. */
const OBSERVATION_MS_MAX = 90_000;

function stallWarnings({ storeProblem, pace, blocked }: SchedulerSnapshot): readonly Finding[] {
  if (storeProblem !== null) {
    const message = `the scheduler cannot store its state, so all changes and repairs are suspended: ${storeProblem}`;
    return [{ code: 'state-not-stored', message }];
  }
  const isExplained = blocked.some(({ code }) => kindOf(code).blinds);
  if (isExplained || (pace.busyMs < PASS_MS_MAX && pace.ageMs < OBSERVATION_MS_MAX)) return [];
  const message = `the scheduler has not finished a look at the cluster for ${formatAge(Math.max(pace.busyMs, pace.ageMs))}, and repairs nothing`;
  return [{ code: 'scheduler-stuck', message }];
}

function unusedImagesOf({ seats }: ClusterRecord): readonly Finding[] {
  return seats.flatMap(({ slot, hostname, pinned, lost }) => {
    const { imageFailure } = readPin(pinned.artifact);
    if (imageFailure === undefined || lost !== null) return [];
    const message = `${slot} uses the tarball because ${hostname} could not start the image: ${imageFailure}`;
    return [{ code: 'image-not-used', message, slot }];
  });
}

function unusedFlagsOf({ record, decision }: SchedulerSnapshot): readonly Finding[] {
  if (record === null) return [];
  return record.seats.flatMap(({ id, slot, pinned }) => {
    const status = decision?.members.find(({ seat }) => seat === id)?.status;
    if (pinned.etcd.flags === undefined || status?.flagProblem == null) return [];
    return [{ code: 'flag-not-used', message: `${slot}: ${status.flagProblem}`, slot }];
  });
}

function olderSupervisorsOf({ record, decision }: SchedulerSnapshot): readonly Finding[] {
  if (record === null || decision === null) return [];
  return decision.members.flatMap(({ status }) => {
    if (status === null || !isBeforeLastRelease(status.build)) return [];

    const { slot, build } = status;
    const problem = `the supervisor of ${slot} is ${build}, and this scheduler supports only ${LAST_RELEASE} and later`;
    return [
      { code: 'older-supervisor', message: sentences`${problem}; run ${updateCommandOf(record)}`, slot },
    ];
  });
}

function differenceWarnings({ comparison }: SchedulerSnapshot): readonly Finding[] {
  if (comparison === null || comparison.differing.length === 0) return [];
  return [
    {
      code: 'members-differ',
      message: `${describeDifference(comparison)}: clients may read inconsistent data`,
    },
  ];
}

/** Warns if a majority of the members share one zone or host, because a single failure would then break the quorum. */
export function concentrationsOf(record: ClusterRecord): readonly Finding[] {
  if (record.size === 1) return [];
  const majority = quorumOf(record.size);
  const kept = record.seats.filter(({ slot, lost }) => lost === null && !isSurplus({ record }, slot));
  const zones = crowded(
    kept.map(({ zone }) => zone),
    majority,
  );
  const hosts = crowded(
    kept.map(({ hostname }) => hostname),
    majority,
  );
  return [
    ...zones.map(([zone, count]) => concentration('zone', zone, count, record.size)),
    ...hosts.map(([host, count]) => concentration('host', host, count, record.size)),
  ];
}

/** Returns the values that occur at least `majority` times, with their counts. */
function crowded(
  values: readonly (string | null)[],
  majority: number,
): readonly (readonly [string, number])[] {
  const known = values.filter((value) => value !== null);
  return [...Map.groupBy(known, (value) => value)]
    .map(([value, members]) => [value, members.length] as const)
    .filter(([, count]) => count >= majority);
}

function concentration(kind: 'zone' | 'host', name: string, count: number, size: number): Finding {
  return {
    code: `${kind}-holds-majority`,
    message: `${kind} ${name} has ${count} of ${size} members, so its failure would break the quorum`,
  };
}

/** The fraction of the database quota at which the scheduler warns about uncompacted history. */
const UNCOMPACTED_WARN_SHARE = 0.5;

/**
 * Warns if a member's database is close to etcd's quota. Free pages do not count as used. If the history has not been
 * compacted for a day, the warning starts at a smaller size. Most applications compact at least once a day.
 * @param uncompactedMs the time since the last compaction
 */
export function quotaWarningsOf(
  members: readonly PublishedMember[],
  uncompactedMs: number,
): readonly Finding[] {
  return members.flatMap(({ slot, dbSizeInUseBytes, quotaBytes }): Finding[] => {
    if (dbSizeInUseBytes === null || quotaBytes === null) return [];
    const share = dbSizeInUseBytes / quotaBytes;
    const used = `${slot} uses ${Math.round(100 * share)} % of its quota`;
    const isGrowing = share >= UNCOMPACTED_WARN_SHARE && uncompactedMs >= DAY_MS;
    const growth = sentences`its history has not been compacted for ${Math.floor(uncompactedMs / 3_600_000)} hours. Set ${option('--auto-compaction-retention')}`;
    if (share >= QUOTA_WARNING_RATIO) {
      const cause = isGrowing ? sentences`, and ${growth}` : '';
      const message = sentences`${used} (etcd rejects writes at 100 %; see ${command('space')})${cause}`;
      return [{ code: 'nearly-full', message, slot }];
    }
    return isGrowing
      ? [{ code: 'history-not-compacted', message: sentences`${used}, and ${growth}`, slot }]
      : [];
  });
}

/** Warns if a member runs an etcd version with a serious defect. New clusters cannot use such a version. */
export function defectiveMembersOf(members: readonly PublishedMember[]): readonly Finding[] {
  const refused = members.flatMap(({ slot, etcdVersion }) => {
    const refusal = refusalOf(etcdVersion);
    return refusal === null ? [] : [{ slot, refusal }];
  });
  return [...Map.groupBy(refused, ({ refusal }) => refusal)].map(([refusal, defective]) => ({
    code: 'etcd-defect',
    message: `${defective.map(({ slot }) => slot).join(', ')}: ${refusal}`,
  }));
}
