import { seatsOf } from '../../protocol/record/cluster-record.ts';
import type { Recovery } from '../../protocol/record/recovery.ts';
import type { ArchivePoint } from '../../protocol/recovery/jobs.ts';
import { describeMovedCluster, MOVE_REMARKS } from '../../protocol/released-sentences.ts';
import { describeSeatless, seatlessVotersOf } from '../cluster/voters.ts';
import { mustRaiseRevision } from '../members/drafts.ts';
import { nameOf, type Pass } from '../pass.ts';
import { rejectedSources } from './bad-disks.ts';
import { remarksOn } from './old-votes.ts';
import { isSourceCorrupt, rankedDisks, sourceSeatOf } from './sources.ts';
import { mayLoseOlderUsers } from './write-loss.ts';

const USERS =
  'The loss bound does not cover users, roles, passwords and the enabling of authentication: ' +
  'any change to them after the last full backup may be lost';

/** Explains which source a recovery used, and which sources it skipped. */
export function describeChoice(pass: Pass, recovery: Recovery): string {
  const skipped = rejectedSources(recovery).map(({ problem }) => `Not usable: ${problem}`);
  if (recovery.choice !== 'disks') skipped.push(...(recovery.read?.notes ?? []));
  if (isSourceCorrupt(pass, recovery)) skipped.push('The data on that disk was known to be corrupt');
  if (recovery.choice !== 'disks' && mayLoseOlderUsers(pass, recovery)) skipped.push(USERS);
  if (mustRaiseRevision(pass)) skipped.push(MOVE_REMARKS.continued);
  const seatless = describeSeatless(seatlessVotersOf(pass));
  if (seatless !== '')
    skipped.push(
      `Not managed by the scheduler, not read, and confirmed as off by ${recovery.by}: ${seatless}`,
    );
  return [describeSource(pass, recovery), ...skipped].join('. ');
}

export function describePoint({ epoch, target, full }: ArchivePoint): string {
  return `${/^\d+$/.test(target) ? 'revision ' : ''}${target} of epoch ${epoch}${full ? `, in full backup ${full}` : ''}`;
}

function describeSource(pass: Pass, recovery: Recovery): string {
  const { kind, point, choice, by } = recovery;
  if (kind === 'initial-snapshot') return 'the cluster was created from --initial-snapshot';
  if (kind === 'move-in') return describeMove(pass);
  if (point !== null) return `${by} requested a restore to ${describePoint(point)}`;
  const builder = seatsOf(pass.record).find(({ id }) => id === recovery.builder?.seat);
  if (builder !== undefined && recovery.builder?.earlierEpoch !== undefined)
    return `the disk of ${nameOf(builder)} was used, which holds epoch ${recovery.builder.earlierEpoch}, because no later data was left`;
  const disks = rankedDisks(recovery.members);
  const disk = disks.find(({ seat }) => seat === sourceSeatOf(recovery));
  if (disk === undefined) {
    const isChosen = choice === 'archive' && disks.length > 0 && by !== null;
    return `the archive was used, because ${isChosen ? `${by} chose it` : 'no usable disk was left'}`;
  }
  const why = disks.length === 1 ? 'the only log that could be read' : 'the most advanced usable log';
  return `the disk of ${nameOf(disk)} was used, because it had ${why} (term ${disk.last.term}, index ${disk.last.index})`;
}

function describeMove({ record }: Pass): string {
  const { clusterId = null, cutOver, survey } = record.move ?? {};
  const accepted = cutOver?.accepted ?? [];
  return [
    `${describeMovedCluster(clusterId)} by the alarm ${cutOver?.alarm}, and had the same revision, hash and users`,
    ...(survey === undefined ? [] : remarksOn(survey)),
    ...(survey?.voters === 1 ? [MOVE_REMARKS.onlyVoter] : []),
    ...(survey?.v2 === 'some' ? [MOVE_REMARKS.v2Left] : []),
    ...(survey?.v2 === 'unreadable' ? [MOVE_REMARKS.v2Unread] : []),
    ...(accepted.length > 0 ? [`the operator has accepted ${accepted.join(', ')}`] : []),
  ].join('; ');
}
