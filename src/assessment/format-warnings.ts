import type { PublishedArchive } from '../protocol/api/archive-view.ts';
import type { PublishedMember } from '../protocol/api/view.ts';
import { untestedOf } from '../protocol/etcd-versions.ts';
import type { Finding } from './problems.ts';

const REMEDY = 'Update etcd-mesos, or downgrade etcd';

/** Warns if the members or the latest full backup hold data in a format that no recovery can read. */
export function formatWarningsOf(
  members: readonly Pick<PublishedMember, 'slot' | 'etcdVersion'>[],
  archive: Pick<PublishedArchive, 'lastFull'> | null,
): readonly Finding[] {
  const warnings: Finding[] = [];
  const untested = members.filter(({ etcdVersion }) => untestedOf(etcdVersion) !== null);
  const [first] = untested;
  if (first !== undefined) {
    const slots = untested.map(({ slot }) => slot).join(', ');
    warnings.push({
      code: 'etcd-untested',
      message: `the cluster cannot be recovered from the disks of ${slots}: the data format of etcd ${first.etcdVersion} is unknown to this release. ${REMEDY}`,
    });
  }
  if (archive?.lastFull?.hasUnknownFormat === true) {
    warnings.push({
      code: 'archive-format-unknown',
      message: `the cluster cannot be recovered from full backup ${archive.lastFull.name}: its format is unknown to this release. ${REMEDY}`,
    });
  }
  return warnings;
}
