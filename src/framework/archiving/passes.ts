import type { ArchiveAccess } from '../../archiving/archive-access.ts';
import { type ClusterFacts, HostPasses } from '../../archiving/host.ts';
import { hasDataFor } from '../../archiving/places.ts';
import type { ArchiveSource } from '../../backup/archiver/revision-watcher.ts';
import type { UninstallEnd } from '../../backup/log/uninstall-end.ts';
import { highestUint64 } from '../../protocol/identifiers.ts';
import { securestClientUrlOf } from '../../protocol/launch.ts';
import {
  type ArchiveRecord,
  type ClusterRecord,
  isUninstalling,
} from '../../protocol/record/cluster-record.ts';
import type { Decision } from '../../reconcile/decision.ts';
import { hidesStatus } from '../../reconcile/members/etcd-authentication.ts';
import type { Observation } from '../../reconcile/observation.ts';
import { votersToRead } from '../members/voters-to-read.ts';

export interface ArchivePass {
  readonly record: ClusterRecord;
  readonly seen: Pick<Observation, 'archive' | 'wallMs' | 'members'>;
  readonly decision: Pick<Decision, 'members' | 'fullWanted' | 'lastRevisions'>;
}

/** The values that must be stored in the cluster record before archiving can continue. */
interface ArchiveClaim {
  readonly archive: ArchiveRecord;
  /**
   * The generation of the last scheduler that wrote to the archive, or 0. If the cluster record was lost or is
   * outdated, the record's generation can be lower than `writtenBy`. Storing the claim raises the record's generation
   * above `writtenBy`.
   */
  readonly writtenBy: number;
}

/** The scheduler's passes, which also store the archive's claims in the cluster record. */
export class Passes extends HostPasses<ArchivePass & ClusterFacts> {
  #claim: ArchiveClaim | null = null;
  readonly #askForPass: () => void;

  constructor(askForPass: () => void) {
    super();
    this.#askForPass = askForPass;
  }

  async record(signal: AbortSignal): Promise<ClusterRecord> {
    return await this.first(({ record }) => record, signal);
  }

  /** Resolves with the record once a pass has stored `claim` in it. */
  async store(claim: ArchiveClaim, signal: AbortSignal): Promise<ClusterRecord> {
    this.#claim = claim;
    this.#askForPass();
    try {
      return await this.first(({ record }) => (withClaim(record, claim) === record ? record : null), signal);
    } finally {
      this.#claim = null;
    }
  }

  claimed(record: ClusterRecord): ClusterRecord {
    return this.#claim === null ? record : withClaim(record, this.#claim);
  }
}

/** @param before the facts of the pass before */
export function deriveFacts(
  pass: ArchivePass,
  access: ArchiveAccess,
  before: ClusterFacts | null,
): ClusterFacts {
  const { record } = pass;
  const hasData = hasDataFor(access, record);
  // Without seats, the uninstall can no longer be cancelled.
  const sign = isUninstalling(record) && record.seats.length === 0 ? 'ended' : 'living';

  return {
    archiveId: record.archive?.id ?? null,
    epoch: record.epoch.number,
    clusterId: record.epoch.clusterId,
    hasData,
    members: sourcesOf(pass),
    revision: clusterRevisionOf(pass),
    sign: hasData ? sign : null,
    isInOutage: record.outage !== null || record.recovery !== null,
    rolloutId: record.rollout?.id,
    recoveries: record.recoveries,
    uninstallEnd: isUninstalling(record) ? (before?.uninstallEnd ?? uninstallEndIn(pass)) : null,
  };
}

function uninstallEndIn({ record: { epoch }, seen, decision }: ArchivePass): UninstallEnd | null {
  if (decision.lastRevisions === undefined || epoch.clusterId === null) return null;
  return {
    epoch: epoch.number,
    clusterId: epoch.clusterId,
    stoppedAtMs: seen.wallMs,
    revisions: decision.lastRevisions.map(({ revision, ageMs }) => ({ revision, atMs: seen.wallMs - ageMs })),
  };
}

/** Sets `record.archive` and raises `record.generation` above `writtenBy`. Returns `record` if nothing changes. */
function withClaim(record: ClusterRecord, { archive, writtenBy }: ArchiveClaim): ClusterRecord {
  const { archive: known } = record;
  const isClaimed =
    known !== null && known.id === archive.id && known.place === archive.place && known.made === archive.made;
  if (isClaimed && record.generation > writtenBy) return record;
  return { ...record, archive, generation: Math.max(record.generation, writtenBy + 1) };
}

/**
 * Returns the voters that the archiver can read from. If there are none, falls back to members that reject anonymous
 * requests. Reading from these members fails, but the error tells the operator that credentials are missing.
 */
export function sourcesOf(pass: Pick<ArchivePass, 'record' | 'decision'>): readonly ArchiveSource[] {
  const voters = votersToRead(pass.decision.members);
  const hiding = pass.decision.members.filter(({ status }) => status !== null && hidesStatus(status));
  return (voters.length > 0 ? voters : hiding).flatMap(({ seat, healthy, status }) => {
    const revision = healthy && status?.probe != null ? BigInt(status.probe.revision) : undefined;
    return pass.record.seats
      .filter(({ id }) => id === seat)
      .map((one) => ({ url: securestClientUrlOf(one), revision }));
  });
}

/** Returns the highest revision that a member of the current epoch reports, or 0. */
function clusterRevisionOf({ record, decision }: ArchivePass): bigint {
  const revisions = decision.members.flatMap(({ status }) =>
    status?.probe?.clusterId === record.epoch.clusterId ? status.probe.revision : [],
  );
  return BigInt(highestUint64(['0', ...revisions]));
}
