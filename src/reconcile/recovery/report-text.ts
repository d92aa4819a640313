import { formatAge } from '../../base/duration.ts';
import type { Recovery } from '../../protocol/record/recovery.ts';
import type { ArchivePoint } from '../../protocol/recovery/jobs.ts';
import { nameOf, type Pass } from '../pass.ts';
import { quorumOf } from '../quorum.ts';
import { fatesOf } from './fates.ts';
import { isSourceCorrupt, rankedDisks, sourceSeatOf, unstoredRevisionsOf } from './sources.ts';

/** Explains which source a recovery used, which sources it skipped, and what its estimate of lost writes assumes. */
export function describeChoice(pass: Pass, recovery: Recovery): string {
  const skipped = recovery.rejected.map(({ problem }) => `Not usable: ${problem}`);
  if (unstoredRevisionsOf(pass) !== null)
    skipped.push('Buffered revisions were not used, because the archive accepted no writes');
  if (isSourceCorrupt(pass, recovery)) skipped.push('The data on that disk was known to be corrupt');
  const assumed = recovery.kind === 'quorum-loss' ? assumptionOf(pass) : null;
  return [describeSource(recovery), ...skipped, ...(assumed === null ? [] : [assumed])].join('. ');
}

/**
 * Adds a caveat if a majority stopped responding. Those members may have kept serving clients behind a network
 * partition.
 */
function assumptionOf(pass: Pass): string | null {
  const { outage, size } = pass.record;
  const fates = fatesOf(pass);
  const unseen = fates.filter(
    ({ seat, status }) => status === null && seat.taskEnd?.source !== 'SOURCE_EXECUTOR',
  );
  if (outage === null || unseen.length < quorumOf(Math.min(size, fates.length))) return null;
  const duration = formatAge(pass.seen.wallMs - outage.servedUntilMs);
  return `The lost hosts did not respond for ${duration}. The loss bound assumes that they accepted no writes in that time`;
}

export function describePoint({ epoch, target }: ArchivePoint): string {
  return `${/^\d+$/.test(target) ? 'revision ' : ''}${target} of epoch ${epoch}`;
}

function describeSource(recovery: Recovery): string {
  const { kind, point, choice, by } = recovery;
  if (kind === 'initial-snapshot') return 'the cluster was created from --initial-snapshot';
  if (point !== null) return `${by} requested a restore to ${describePoint(point)}`;
  const disks = rankedDisks(recovery.members);
  const disk = disks.find(({ seat }) => seat === sourceSeatOf(recovery));
  if (disk === undefined) {
    const isChosen = choice === 'archive' && disks.length > 0 && by !== null;
    return `the archive was used, because ${isChosen ? `${by} chose it` : 'no usable disk was left'}`;
  }
  const why = disks.length === 1 ? 'the only log that could be read' : 'the most advanced usable log';
  return `the disk of ${nameOf(disk)} was used, because it had ${why} (term ${disk.last.term}, index ${disk.last.index})`;
}
