import { UnwatchedTimeError } from '../backup/restore/inexact-time.ts';
import { RestoreError } from '../backup/restore/restore-error.ts';
import type { RestorePlan } from '../backup/restore/restore-plan.ts';
import { parseTarget } from '../backup/restore/restore-target.ts';
import { type ArchiveGuard, coveredPoint, whyNoOverwrite, whyUntilIsAmbiguous } from './archive-guard.ts';
import { Exceptions } from './exceptions.ts';
import { planPeriodStart } from './history/archive-start.ts';
import { findScope, type PastState, stateAt } from './history/history.ts';
import type { Scope, Selection } from './history/selection.ts';
import { findSnapshotScope, type Snapshot } from './history/snapshot.ts';
import type { Reach } from './kubernetes/stored-objects.ts';
import type { ClusterPorts, UndoPorts } from './ports.ts';
import type { UndoPoint, UndoRequest } from './request.ts';
import { protectSelectedVolumes } from './stop-deletion.ts';

/** The archive's log from the point on. */
export interface UndoLog {
  readonly guard: ArchiveGuard;
  readonly point: RestorePlan;
  /** `null` for the end of the archive. */
  readonly until: bigint | null;
}

/** The keys and moments that a request means. */
export interface Selected<Log extends UndoLog | null = UndoLog | null> {
  readonly request: UndoRequest;
  readonly scope: Scope;
  readonly selection: Selection;
  readonly exceptions: Exceptions;
  /** Which other objects go with those of `selection`, if any. */
  readonly reach: Reach | null;
  readonly etcdPrefixes: readonly string[];
  readonly point: UndoPoint;
  readonly state: PastState;
  /** If this is `null`, `whyOnlyMissing` is set. */
  readonly log: Log;
  /** Why every key that exists is left alone, whatever was asked for, or `null`. */
  readonly whyOnlyMissing: string | null;
}

export async function selectInSnapshot(
  request: UndoRequest,
  snapshot: Snapshot,
  { client, protect }: ClusterPorts,
): Promise<Selected<null>> {
  const { scope, selection, etcdPrefixes } = await findSnapshotScope(request.scope, snapshot, true);
  await protectSelectedVolumes(selection, { client, etcdPrefixes, protect, signal: snapshot.signal });

  const whyOnlyMissing = 'a snapshot file has no backup of the present values';
  return {
    request,
    scope,
    selection,
    exceptions: new Exceptions(request, etcdPrefixes),
    reach: findReach(request),
    etcdPrefixes,
    point: snapshot,
    state: snapshot,
    log: null,
    whyOnlyMissing,
  };
}

export async function selectInArchive(request: UndoRequest, ports: UndoPorts): Promise<Selected<UndoLog>> {
  const { history, client, protect, target } = ports;
  const { signal } = history;
  let guard = await createGuard(ports);
  const known = await client.revision(signal);

  const start = { moment: request.to, epoch: request.epoch };
  const planStart = (): Promise<RestorePlan> => coveredPoint(start, known, guard);
  const point = await (request.beforeDeletion ? planPeriodStart(start, ports, planStart) : planStart());
  const { ancestry, revision } = point;
  if (parseTarget(request.to).kind === 'time' && revision === ancestry.head)
    ports.remark(`The archive ends at revision ${revision}, so that time stands for this revision.`);

  const { scope, selection, etcdPrefixes } = await findScope(request.scope, history, {
    ancestry,
    revision,
    needsPrefixes: true,
  });
  const until = await resolveUntil(request, point, known, guard);

  let whyOnlyMissing: string | null = null;
  if (target.kind === 'external') {
    // The volumes cannot wait for a follower.
    await protectSelectedVolumes(selection, { client, etcdPrefixes, protect, signal });
    whyOnlyMissing = await whyNoOverwrite(known, guard);
    if (until !== null) whyOnlyMissing ??= await whyUntilIsAmbiguous(point, until, history);
    guard = { ...guard, isOwnArchive: whyOnlyMissing === null };
  }

  const state = stateAt(history, point);
  return {
    request,
    scope,
    selection,
    exceptions: new Exceptions(request, etcdPrefixes),
    reach: findReach(request),
    etcdPrefixes,
    point,
    state,
    log: { guard, point, until },
    whyOnlyMissing,
  };
}

function findReach({ cascade, scope }: UndoRequest): Reach | null {
  if (cascade) return 'dependents';
  return scope.kind === 'object' ? 'owned' : null;
}

export async function createGuard({
  history,
  target,
  view,
  clock,
  remark,
}: UndoPorts): Promise<ArchiveGuard> {
  if (target.kind === 'scheduled') {
    const { archive } = await view();
    return { history, target, clock, remark, view, isOwnArchive: archive?.id === history.archive.id };
  }

  const { kind } = await target.checkContinuity(history, null);
  return {
    history,
    target,
    clock,
    remark,
    view: async () => ({ archive: null }),
    isOwnArchive: kind !== 'other',
  };
}

async function resolveUntil(
  request: UndoRequest,
  point: RestorePlan,
  known: bigint,
  guard: ArchiveGuard,
): Promise<bigint | null> {
  if (request.until === undefined) return null;

  const { epoch } = point.ancestry.epoch.document;
  const until = await findRangeEnd({ moment: request.until, epoch }, known, guard);
  if (until <= point.revision) {
    throw new RestoreError(
      'bad-target',
      `--until is revision ${until}, which is not after revision ${point.revision} of --to`,
    );
  }
  return until;
}

/** A time at which no archiver was watching takes in every write that may have been made before it. */
async function findRangeEnd(
  end: Parameters<typeof coveredPoint>[0],
  known: bigint,
  guard: ArchiveGuard,
): Promise<bigint> {
  try {
    return (await coveredPoint(end, known, guard)).revision;
  } catch (error) {
    if (!(error instanceof UnwatchedTimeError)) throw error;

    const { before, last } = error.writes;
    guard.remark(
      `The writes around the time of --until were archived late, so it could mean any revision from ${before} to ${last}. It is taken as ${last}.`,
    );
    return (await coveredPoint({ ...end, moment: String(last) }, known, guard)).revision;
  }
}
