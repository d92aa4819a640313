import { readEndPins } from '../follow/end-pins.ts';
import { isFollowed } from '../follow/follower-names.ts';
import type { WriteTime } from '../format/write-time.ts';
import { type Archive, epochNumbers } from '../log/archive.ts';
import { revisionOf } from '../log/full.ts';
import { isDataError } from '../recovery/unusable-source.ts';
import { epochAtTime, findAncestry, isLogged, withAllFulls } from './ancestry.ts';
import type { Position } from './epoch-ends.ts';
import { timeOfLastWrite } from './last-write.ts';
import { type RestoreTarget, writeTimeText } from './restore-target.ts';

/* A revision number means the newest epoch. While an end pin stands, whoever typed it may well mean the pinned one. */

export interface Candidate extends Position {
  readonly time: WriteTime | null;
}

/** Returns what the target could mean in the pinned epochs and in the newest. Only a number without an epoch has any. */
export async function findCandidates(
  archive: Archive,
  { target, epoch: typed }: { readonly target: RestoreTarget; readonly epoch?: number | undefined },
  signal: AbortSignal,
): Promise<readonly Candidate[]> {
  if (target.kind !== 'revision' || typed !== undefined || !isFollowed(archive)) return [];

  const pins = await readEndPins(archive, signal);
  if (pins.length === 0) return [];

  const epochs = new Set([...pins.map(({ epoch }) => epoch), await findNewestEpoch(archive, signal)]);

  const candidates: Candidate[] = [];
  for (const epoch of epochs) {
    const candidate = await findCandidate(archive, { epoch, revision: target.revision }, signal);
    if (candidate !== null) candidates.push(candidate);
  }
  return candidates;
}

async function findNewestEpoch({ store }: Archive, signal: AbortSignal): Promise<number> {
  const numbers = await Array.fromAsync(epochNumbers(store, signal));
  return numbers.at(-1) ?? 0;
}

async function findCandidate(
  archive: Archive,
  { epoch, revision }: Position,
  signal: AbortSignal,
): Promise<Candidate | null> {
  try {
    const recent = await findAncestry(archive, epoch, signal);
    if (revision > recent.head) return null;

    const ancestry = await withAllFulls(archive, recent, signal);
    const hasFull = ancestry.fulls.some((full) => revisionOf(full) === revision);
    if (!hasFull && !isLogged(ancestry, revision)) return null;

    return { epoch, revision, time: await timeOfLastWrite(archive, ancestry, revision, signal) };
  } catch (error) {
    // Damage in an epoch that the command does not read must not stop it.
    if (!isDataError(error)) throw error;
    return null;
  }
}

/** Returns a sentence for each candidate that is not in the epoch which the command reads. */
export function describeOtherCandidates(candidates: readonly Candidate[], used: number): readonly string[] {
  const others = candidates.filter(({ epoch }) => epoch !== used);

  const sentences = others.map(({ epoch, revision, time }) => {
    const when = time === null ? '' : ` (${writeTimeText(time)})`;
    return (
      `revision ${revision} is looked up in epoch ${used}, but etcd was emptied, restored or replaced. ` +
      `For revision ${revision} of epoch ${epoch}${when}, add --epoch ${epoch}`
    );
  });
  return [...new Set(sentences)];
}

/**
 * Like {@link describeOtherCandidates}, for a command that reads one archive.
 * @param targets the first decides in which epoch all are looked up, unless `epoch` does
 */
export async function describeAmbiguities(
  archive: Archive,
  targets: readonly RestoreTarget[],
  epoch: number | undefined,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const [leading] = targets;
  // A backup names its epoch as clearly as --epoch does.
  if (leading === undefined || leading.kind === 'full' || leading.kind === 'pin') return [];

  const candidates: Candidate[] = [];
  for (const target of targets)
    candidates.push(...(await findCandidates(archive, { target, epoch }, signal)));
  if (candidates.length === 0) return [];

  const earlier = leading.kind === 'time' ? await epochAtTime(archive, leading.atMs, signal) : null;
  return describeOtherCandidates(candidates, earlier ?? (await findNewestEpoch(archive, signal)));
}
