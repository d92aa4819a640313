import { assertDefaultTarget } from '../../backup/follow/ended-history.ts';
import { isFollowed } from '../../backup/follow/follower-names.ts';
import type { Archive } from '../../backup/log/archive.ts';
import { isDataError } from '../../backup/recovery/unusable-source.ts';
import { describePosition, newestEpoch, type Position } from '../../backup/restore/epoch-ends.ts';
import { chooseLocations, type Offer, type Wish } from '../../backup/restore/location-choice.ts';
import {
  chooseRaise,
  describeLowerRevision,
  findReach,
  type RaiseWish,
  type Reach,
} from '../../backup/restore/raise.ts';
import { RestoreError } from '../../backup/restore/restore-error.ts';
import { planRestore, type RestorePlan } from '../../backup/restore/restore-plan.ts';
import {
  type Candidate,
  describeOtherCandidates,
  findCandidates,
} from '../../backup/restore/revision-candidates.ts';
import { ArchiveStoreError } from '../../backup/store/store-port.ts';
import { assert } from '../../base/assert.ts';
import { type CodedError, describeError, hasCode } from '../../base/errors.ts';
import { quote } from '../../base/shell-quote.ts';
import type { ArchiveLocation } from '../archive/archive-place.ts';
import {
  type BackupPlaces,
  lookAtEnds,
  lookAtPlaces,
  type OpenLocation,
  type Sight,
  withLongSilenceLimit,
} from './backup-places.ts';
import { assertFirstIsMeant, assertOneHistory } from './place-conflicts.ts';
import { describeLead, describeLeftOut, describeLocation } from './place-notes.ts';
import { type RestoreControl, type RestoreOutcome, type RestoreRequest, restoreTo } from './run-restore.ts';

export interface PlacesRequest extends Wish, RaiseWish, Omit<RestoreRequest, 'archive' | 'plan'> {
  readonly places: BackupPlaces;
  /** The configured locations that `places` leaves out. Only their highest revisions are read. */
  readonly unnamedLocations: readonly ArchiveLocation[];
  /** Whether nobody has typed the target. An end pin then refuses the restore (rule F3). */
  readonly isDefaultTarget: boolean;
}

export interface PlacesOutcome extends RestoreOutcome {
  /** The highest revision in any epoch, location or spool that could be read. */
  readonly highestKnownRevision: string;
  /** How many locations and later epochs could not be read. A raise that was not typed allows for each. */
  readonly unreadPlaces: number;
  /** Of a follower's archive: the `--take-over-epoch` for a follower without state, if the cluster ID changes (rule F7). */
  readonly takeOverEpoch?: number;
}

export interface PlacesControl extends RestoreControl {
  /** Gets what must be said about the places, whether or not the restore succeeds. */
  readonly onNote: (note: string) => void;
  /** Gets what else the target could mean, before any data is read. */
  readonly onCandidate: (sentence: string) => void;
}

type Planning =
  | { readonly plan: RestorePlan; readonly refusal: null }
  | { readonly plan: null; readonly refusal: CodedError<string> };

type Finding = Planning & {
  /** Why the default target must not be used. */
  readonly objection: RestoreError | null;
  readonly candidates: readonly Candidate[];
};

type Source = OpenLocation<Finding> & Offer;

/** Restores from the backup location that has the target, or the most of it (rule F8). Rejects as `restoreTo` does. */
export async function restoreFromPlaces(
  request: PlacesRequest,
  control: PlacesControl,
): Promise<PlacesOutcome> {
  const { onNote, onCandidate, signal } = control;
  const sight = await lookAtPlaces(request.places, (archive) => examine(archive, request, signal), signal);
  for (const note of describeLeftOut(sight)) onNote(note);

  if (request.isDefaultTarget) await assertFirstIsMeant(sight, request.places, signal);

  const sources = sight.open.map(asSource);
  await assertOneHistory(sources, request.target, signal);
  for (const { found } of sources) {
    if (found.objection !== null) throw found.objection;
  }

  const chosen = chooseLocations(sources, request);
  const [best] = chosen;

  const epoch = best?.position?.epoch ?? newestEpoch(sources[0]?.ends ?? []);
  const candidates = sources.flatMap(({ found }) => found.candidates);
  for (const sentence of describeOtherCandidates(candidates, epoch)) onCandidate(sentence);

  if (best === undefined) throw refuse(sight, onNote);
  for (const note of explainChoice(best, sources, epoch)) onNote(note);

  assert(best.position !== null, 'a chosen location has the target');
  const reach = await lookForReach(best.position, sight, request.unnamedLocations, control);
  const amount = chooseRaise(best.position, reach, request);
  const raiseBy = amount === 0n ? undefined : amount;

  try {
    const outcome = await restoreFromFirstSound(chosen, { ...request, raiseBy }, control);
    return {
      ...outcome,
      highestKnownRevision: String(reach.highest.revision),
      unreadPlaces: reach.unread,
      ...(isFollowed(best.archive) && { takeOverEpoch: newestEpoch((sources[0] ?? best).ends) }),
      notes: [...outcome.notes, ...describeLowerRevision(BigInt(outcome.headRevision), reach)],
    };
  } catch (error) {
    const untried = sources.filter((source) => !chosen.includes(source));
    if (isFaultOfLocation(error)) for (const note of untried.flatMap(describeAlternative)) onNote(note);
    throw error;
  }
}

async function examine(archive: Archive, request: PlacesRequest, signal: AbortSignal): Promise<Finding> {
  const objection = request.isDefaultTarget ? await findObjection(archive, signal) : null;
  const candidates = await findCandidates(archive, request, signal);

  try {
    const plan = await planRestore(archive, request.target, {
      epoch: request.epoch,
      nowMs: Date.now(),
      signal,
    });
    return { objection, candidates, plan, refusal: null };
  } catch (error) {
    if (!isDataError(error)) throw error;
    return { objection, candidates, plan: null, refusal: error };
  }
}

async function findObjection(archive: Archive, signal: AbortSignal): Promise<RestoreError | null> {
  try {
    await assertDefaultTarget(archive, signal);
    return null;
  } catch (error) {
    if (!(error instanceof RestoreError)) throw error;
    return error;
  }
}

function asSource(location: OpenLocation<Finding>): Source {
  const { plan } = location.found;
  const position = plan && { epoch: plan.ancestry.epoch.document.epoch, revision: plan.revision };
  return { ...location, position };
}

/** Returns the error of the first location that could be read, or else of the first. */
function refuse({ open, failed }: Sight<Finding>, onNote: PlacesControl['onNote']): CodedError<string> {
  const [leading, ...others] = open;
  // A command in the hint is completed for the first location.
  if (leading?.name === 'second')
    onNote(`${describeLocation(leading)} is used. Give any other command --archive ${quote(leading.place)}`);

  for (const other of others) {
    const { refusal } = other.found;
    const why = refusal === null ? 'it lags behind the first' : describeError(refusal);
    onNote(`${describeLocation(other)} cannot restore this either: ${why}`);
  }

  const error = leading?.found.refusal ?? failed[0]?.error;
  assert(error !== undefined, 'a location that is not chosen has a reason');
  return error;
}

function explainChoice(best: Source, sources: readonly Source[], epoch: number): readonly string[] {
  const notes: string[] = [];
  const other = sources.find((source) => source !== best);

  if (best.name === 'second') notes.push(`${describeLocation(best)} is used${describeShortfall(other)}`);
  if (other !== undefined) notes.push(...describeLead(other, best, epoch));
  return notes;
}

function describeShortfall(first: Source | undefined): string {
  if (first === undefined) return '';
  if (first.position !== null) return `, because the first only reaches ${describePosition(first.position)}`;
  return `, because the first cannot restore this: ${describeError(first.found.refusal)}`;
}

function describeAlternative(source: Source): readonly string[] {
  if (source.position === null) return [];
  return [
    `${describeLocation(source)} has ${describePosition(source.position)}. To restore that, name it with --archive`,
  ];
}

/** A plan reads no data, so a location's damage may only show now. */
async function restoreFromFirstSound(
  [source, ...others]: readonly Source[],
  request: PlacesRequest,
  control: PlacesControl,
): Promise<RestoreOutcome> {
  assert(source?.found.plan != null, 'a chosen location has a plan');
  const { archive } = source;
  const { plan } = source.found;

  const [next] = others;
  if (next === undefined) return await restoreTo({ ...request, archive, plan }, control);

  try {
    return await restoreTo({ ...request, archive: withLongSilenceLimit(archive), plan }, control);
  } catch (error) {
    control.signal.throwIfAborted();
    if (!isFaultOfLocation(error)) throw error;

    control.onNote(
      `${describeLocation(next)} is used, because the ${source.name} has failed: ${describeError(error)}`,
    );
    return await restoreFromFirstSound(others, request, control);
  }
}

function isFaultOfLocation(error: unknown): boolean {
  if (error instanceof RestoreError) return hasCode(error, 'unreachable', 'disproved');
  return error instanceof ArchiveStoreError || isDataError(error);
}

/** A location counts even if nothing is restored from it, because clients may have seen its revisions. */
async function lookForReach(
  restored: Position,
  { open, failed, spools }: Sight<unknown>,
  unnamed: readonly ArchiveLocation[],
  { onNote, signal }: PlacesControl,
): Promise<Reach> {
  const others = await Promise.all(unnamed.map((location) => lookAtEnds(location, signal)));
  for (const other of others) {
    if ('error' in other)
      onNote(`${other.place} cannot be read, and may know higher revisions: ${describeError(other.error)}`);
  }

  const locations = [...open, ...failed, ...others];
  const archived = locations.flatMap(({ ends }) => ends ?? []);
  const spooled = spools.flatMap(({ end }) => end ?? []);
  const unread = locations.filter(({ ends }) => ends === undefined);
  return findReach(restored, [...archived, ...spooled], unread.length);
}
