import type { ArchiveSource } from '../../backup/archiver/revision-watcher.ts';
import { highestUint64 } from '../../protocol/identifiers.ts';
import { securestClientUrlOf } from '../../protocol/launch.ts';
import { hidesStatus } from '../../reconcile/members/etcd-authentication.ts';
import { votersToRead } from '../members/voters-to-read.ts';
import type { ArchivePass } from './archive-claim.ts';

/**
 * Returns the voters that the archiver can read from. If there are none, falls back to members that reject anonymous
 * requests. Reading from these members fails, but the error tells the operator that credentials are missing.
 */
export function sourcesOf({
  record,
  decision: { members },
}: Pick<ArchivePass, 'record' | 'decision'>): readonly ArchiveSource[] {
  const voters = votersToRead(members);
  const hiding = members.filter(({ status }) => status !== null && hidesStatus(status));
  return (voters.length > 0 ? voters : hiding).flatMap(({ seat, healthy, status }) => {
    const revision = healthy && status?.probe != null ? BigInt(status.probe.revision) : undefined;
    return record.seats
      .filter(({ id }) => id === seat)
      .map((one) => ({ url: securestClientUrlOf(one), revision }));
  });
}

/** Returns the highest revision that a member of the current epoch reports, or 0. */
export function clusterRevisionOf({ record, decision }: ArchivePass): bigint {
  const revisions = decision.members.flatMap(({ status }) =>
    status?.probe?.clusterId === record.epoch.clusterId ? status.probe.revision : [],
  );
  return BigInt(highestUint64(['0', ...revisions]));
}
