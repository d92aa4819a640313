import type { Bookmark } from '../../backup/archiver/bookmark.ts';
import { assertDefaultTarget } from '../../backup/follow/ended-history.ts';
import { isFollowed } from '../../backup/follow/follower-names.ts';
import {
  describeAlternative,
  describeChoice,
  describeLeads,
  describeLocation,
} from '../../backup/reading/backup-notes.ts';
import { type LocationSource, lookAtLocation } from '../../backup/reading/locations.ts';
import { describeLostEnd, findLostEnd } from '../../backup/reading/lost-end.ts';
import {
  type BackupSources,
  type Backups,
  isFaultOfLocation,
  openBackups,
  positionOf,
  type ReadControl,
  readFromEither,
  reportSource,
  type SourceReport,
} from '../../backup/reading/open-backups.ts';
import type { Moment } from '../../backup/reading/ranking.ts';
import { endsOfSpool } from '../../backup/reading/spools.ts';
import { describePosition, endOfEpoch, newestEpoch, type Position } from '../../backup/restore/epoch-ends.ts';
import {
  chooseRaise,
  describeLowerRevision,
  findReach,
  type RaiseWish,
  type Reach,
  raiseAbove,
} from '../../backup/restore/raise.ts';
import { RestoreError } from '../../backup/restore/restore-error.ts';
import { planRestore } from '../../backup/restore/restore-plan.ts';
import { describeOtherCandidates, findCandidates } from '../../backup/restore/revision-candidates.ts';
import { describeError, hasCode } from '../../base/errors.ts';
import { quote } from '../../base/shell-quote.ts';
import { type RestoreControl, type RestoreOutcome, type RestoreRequest, restoreTo } from './run-restore.ts';

export interface HostSources extends BackupSources {
  /** The configured locations that `--archive` leaves out. Only their highest revisions are read. */
  readonly unnamed: readonly LocationSource[];
  /** The archives that a follower on this host has created, without a look at the second location since. */
  readonly newArchiveIds: readonly string[];
  /** How far the services on this host have archived. */
  readonly bookmarks: readonly Bookmark[];
}

export interface BackupsRequest extends Moment, RaiseWish, Omit<RestoreRequest, 'archive' | 'plan'> {
  readonly epoch?: number | undefined;
  readonly sources: HostSources;
  /** Whether nobody has typed the target. An end pin then refuses the restore (rule F3). */
  readonly isDefaultTarget: boolean;
  /** Returns the operator's command for a snapshot file in place of a data directory. */
  readonly commandForFile: (position: Position) => string;
  /** Returns the operator's command for this revision in place of the target. */
  readonly commandForRevision: RaiseWish['commandFor'];
}

export interface BackupsOutcome extends RestoreOutcome {
  readonly source: SourceReport;
  /** The highest revision in any epoch, location or spool that could be read. */
  readonly highestKnownRevision: string;
  /** How many locations and later epochs could not be read. A raise that was not typed allows for each. */
  readonly unreadPlaces: number;
  /** Of a follower's archive: the `--take-over-epoch` for a follower without state, if the cluster ID changes (rule F7). */
  readonly takeOverEpoch?: number;
}

export interface BackupsControl extends RestoreControl, ReadControl {
  /** Gets what else the target could mean, before any data is read. */
  readonly onCandidate: (sentence: string) => void;
}

interface CheckedBackups extends Backups {
  readonly lostEnd: Position | null;
}

/** Restores from the source that has the target, or the most of it (rule F8). Rejects as `restoreTo` does. */
export async function restoreBackups(
  request: BackupsRequest,
  control: BackupsControl,
): Promise<BackupsOutcome> {
  const { sources, target, epoch } = request;
  const backups = await openBackups(sources, { moments: [{ target, epoch }] }, control);
  if (request.isDefaultTarget) await assertNewestIsMeant(backups, sources, control.signal);

  const { name, spool, isServed } = backups.chosen;
  if (name === 'second' || spool !== null || isServed) control.onNote(describeChoice(backups));

  const lostEnd = await findLostEnd(backups, sources.bookmarks, control.signal);
  for (const note of describeLostEnd(lostEnd)) control.onNote(note);

  try {
    return await restoreChosen({ ...backups, lostEnd }, request, control);
  } catch (error) {
    if (isFaultOfLocation(error)) for (const note of describeAlternative(backups)) control.onNote(note);
    throw error;
  }
}

async function restoreChosen(
  backups: CheckedBackups,
  request: BackupsRequest,
  control: BackupsControl,
): Promise<BackupsOutcome> {
  const { chosen, all, clock } = backups;
  const { target, epoch } = request;
  const { onNote, onCandidate, signal } = control;

  const candidates = await findCandidates(chosen.archive, request, signal);
  for (const sentence of describeOtherCandidates(candidates, newestEpoch(chosen.ends))) onCandidate(sentence);

  const plan = await planRestore(chosen.archive, target, { epoch, nowMs: clock.wallMs(), signal });
  const position = positionOf(plan);
  for (const note of describeLeads(backups, position.epoch)) onNote(note);

  const reach = await lookForReach(position, backups, request.sources.unnamed, control);
  if (request.hasOtherMembers) assertEveryHostHas(position, backups, reach, request);
  const amount = chooseRaise(position, reach, request);
  const raiseBy = amount === 0n ? undefined : amount;

  const outcome = await readFromEither(
    backups,
    { plan, target },
    async (source, own) => ({
      ...(await restoreTo({ ...request, raiseBy, archive: source.archive, plan: own }, control)),
      source: reportSource(source),
    }),
    control,
  );
  return {
    ...outcome,
    highestKnownRevision: String(reach.highest.revision),
    unreadPlaces: reach.unread,
    ...(isFollowed(chosen.archive) && { takeOverEpoch: newestEpoch((all[0] ?? chosen).ends) }),
    notes: [...outcome.notes, ...describeLowerRevision(BigInt(outcome.headRevision), reach)],
  };
}

/** Rule F3. Rejects with a {@link RestoreError} if the newest data may be those of an emptied etcd. */
async function assertNewestIsMeant(
  { all, failed }: Backups,
  { newArchiveIds }: HostSources,
  signal: AbortSignal,
): Promise<void> {
  const [first] = all;
  const [second] = failed;

  if (first?.name === 'first' && second !== undefined) {
    const required = `--to is required, because ${describeLocation(second)}`;
    const hint = `For the data in the second location, run this command with --archive ${quote(second.place)}. For the newest data in the first, use --to head.`;

    const end = second.ends?.at(-1);
    if (end !== undefined) {
      const message = `${required} has backups that the first lacks, up to ${describePosition(end)}. etcd may have been emptied since`;
      throw new RestoreError('bad-target', message, { hint });
    }
    if (!hasCode(second.error, 'other-archive') && newArchiveIds.includes(first.archive.id)) {
      const message = `${required} has not been read since the first got a new archive, and may have the data from before: ${describeError(second.error)}`;
      throw new RestoreError('bad-target', message, { hint: `Make it readable. ${hint}` });
    }
  }

  for (const { archive, spool } of all) {
    if (spool === null) await assertDefaultTarget(archive, signal);
  }
}

/** Rule F8. The other hosts cannot read this one's spool, and would restore less. */
function assertEveryHostHas(
  position: Position,
  { chosen, all }: Backups,
  reach: Reach,
  request: BackupsRequest,
): void {
  const storedEnds = all.flatMap(({ name, spool, ends }) =>
    name === chosen.name && spool === null ? ends : [],
  );
  const stored: Position = { epoch: position.epoch, revision: endOfEpoch(storedEnds, position.epoch) };
  if (chosen.spool === null || position.revision <= stored.revision) return;

  const message = `the writes after ${describePosition(stored)} are only in the spool of this host, but all members must get the same data`;
  throw new RestoreError('bad-target', message, {
    hint:
      `Write one snapshot file here:\n  ${request.commandForFile(position)}\n` +
      'Copy it to every host, and run `etcdutl snapshot restore` on it there, with that member’s --data-dir, --name, --initial-cluster and --initial-advertise-peer-urls.\n' +
      'To give up those writes instead, run this on every host:\n' +
      `  ${request.commandForRevision(stored, raiseAbove(stored, reach))}`,
  });
}

/** A location counts even if nothing is restored from it, because clients may have seen its revisions. */
async function lookForReach(
  restored: Position,
  { all, failed, spools, lostEnd, clock }: CheckedBackups,
  unnamed: readonly LocationSource[],
  { onNote, signal }: ReadControl,
): Promise<Reach> {
  const others = await Promise.all(unnamed.map((location) => lookAtLocation(location, clock, signal)));
  for (const other of others) {
    if ('error' in other)
      onNote(`${other.place} cannot be read, and may know higher revisions: ${describeError(other.error)}`);
  }

  const locations = [...all, ...failed, ...others];
  const archived = locations.flatMap(({ ends }) => ends ?? []);
  const unread = locations.filter(({ ends }) => ends === undefined);
  const elsewhere = [...spools.flatMap(endsOfSpool), ...(lostEnd === null ? [] : [lostEnd])];
  return findReach(restored, [...archived, ...elsewhere], unread.length);
}
