import type { Archive } from '../../backup/log/archive.ts';
import { planRestore, type RestorePlan } from '../../backup/restore/restore-plan.ts';
import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { formatBytes } from '../../base/quantities.ts';
import { isInUse, type PublishedArchive } from '../../protocol/api/archive-view.ts';
import type { KubernetesPreview } from '../../protocol/api/recoveries.ts';
import { etcdPrefixesAt } from '../../undo/history/changes.ts';
import {
  type EncryptionKeys,
  encryptionKeysAt,
  findRetiredKeys,
} from '../../undo/kubernetes/encryption-keys.ts';
import { openPresent, type RestorePlaces } from '../archiving/restore-source.ts';

/** A larger backup cannot be read twice in the time that a preview has, so trying would only delay the restore. */
const FULL_BYTES_MAX = 2 ** 30;

/** A working archive lags by less, and nobody rewrites all values and retires their key in this time. */
const LAG_MS_MAX = 10_000;

type ArchiveProgress = Pick<PublishedArchive, 'state' | 'lagMs'>;

export interface PreviewPlaces extends RestorePlaces {
  view(): ArchiveProgress | null;
}

/** A revision, and the backup location that has it. */
interface Side {
  readonly archive: Archive;
  readonly plan: RestorePlan;
}

/**
 * Says what a restore means for Kubernetes, or returns `undefined` if the data is not Kubernetes'. The present is read
 * from the archive too, so that this costs the members nothing, and works without a quorum. Never rejects.
 */
export async function previewForKubernetes(
  { archiving, clock }: { readonly archiving: PreviewPlaces; readonly clock: Clock },
  past: Side,
  limitMs: number,
): Promise<KubernetesPreview | undefined> {
  let isKubernetes = false;
  const compare = async (signal: AbortSignal): Promise<KubernetesPreview | undefined> => {
    const pastPrefixes = await findPrefixes(past, signal);
    isKubernetes = pastPrefixes.length > 0;

    const notCompared = whyEndIsNotPresent(archiving.view());
    const archive = await openPresent(archiving, signal);
    const plan = await planRestore(archive, { kind: 'head' }, { nowMs: clock.wallMs(), signal });
    const present = { archive, plan };
    // An old backup may have no log left that would show a control plane at work.
    const etcdPrefixes = isKubernetes ? pastPrefixes : await findPrefixes(present, signal);
    isKubernetes = etcdPrefixes.length > 0;
    if (!isKubernetes) return undefined;
    if (notCompared !== null || isSamePoint(past.plan, plan))
      return { isCertain: true, retiredKeys: [], notCompared };

    const then = await readKeys(past, etcdPrefixes, archiving, signal);
    const now = await readKeys(present, etcdPrefixes, archiving, signal);
    return { isCertain: true, retiredKeys: findRetiredKeys(then, now), notCompared: null };
  };

  try {
    return await withDeadline(clock, limitMs, new AbortController().signal, compare);
  } catch (error) {
    return { isCertain: isKubernetes, retiredKeys: [], notCompared: describeError(error) };
  }
}

function whyEndIsNotPresent(progress: ArchiveProgress | null): string | null {
  if (progress === null || !isInUse(progress))
    return 'the archive takes no writes now, so it may lack the present values';
  return progress.lagMs > LAG_MS_MAX
    ? 'the archive is behind the cluster, so it lacks the present values'
    : null;
}

async function findPrefixes({ archive, plan }: Side, signal: AbortSignal): Promise<string[]> {
  return await etcdPrefixesAt(plan.ancestry, plan.revision, { archive, signal });
}

function isSamePoint(left: RestorePlan, right: RestorePlan): boolean {
  return (
    left.revision === right.revision &&
    left.ancestry.epoch.document.epoch === right.ancestry.epoch.document.epoch
  );
}

async function readKeys(
  { archive, plan }: Side,
  etcdPrefixes: readonly string[],
  { places }: RestorePlaces,
  signal: AbortSignal,
): Promise<EncryptionKeys> {
  const sizeBytes = plan.fulls[0]?.document.sizeBytes ?? 0;
  if (sizeBytes > FULL_BYTES_MAX)
    throw new Error(`a backup of ${formatBytes(sizeBytes)} would take too long to read`);

  const withScratch = places?.[0]?.access.withScratch;
  if (withScratch === undefined) throw new Error('the scheduler has no room for a backup');
  return await withScratch(sizeBytes, (work) =>
    encryptionKeysAt(etcdPrefixes, { archive, plan, work, signal }),
  );
}
