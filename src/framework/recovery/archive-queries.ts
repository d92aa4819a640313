import { describeChoice } from '../../backup/reading/backup-notes.ts';
import { whyUnreadable } from '../../backup/recovery/readable-point.ts';
import { planRestore } from '../../backup/restore/restore-plan.ts';
import { parseTarget, targetOf, withAbsoluteTime } from '../../backup/restore/restore-target.ts';
import { timingOf } from '../../backup/restore/restore-timing.ts';
import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import type { RestorePreview, RestoreQuery } from '../../protocol/api/recoveries.ts';
import { untestedOf } from '../../protocol/etcd-versions.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Observation } from '../../reconcile/observation.ts';
import type { Survey } from '../../reconcile/places/sight.ts';
import type { Archiving } from '../archiving/archiving.ts';
import { openRestoreSource, type RestorePlaces } from '../archiving/restore-source.ts';
import { type PreviewPlaces, previewForKubernetes } from './kubernetes-preview.ts';
import { findRunningControllers, type KeyReader } from './running-controllers.ts';

const RESOLVE_MS = 25_000;

/**
 * Returns a function that surveys the places. For a restore that has yet to stop the members, it also finds out, once,
 * whether the chosen point and the members' own data can be read.
 */
export function surveyFor(
  {
    record: { recovery, epoch, outage },
    seen,
  }: { readonly record: ClusterRecord; readonly seen: Pick<Observation, 'members'> },
  {
    archiving,
    clock,
  }: {
    readonly archiving: RestorePlaces & Pick<Archiving, 'flush' | 'survey' | 'view'>;
    readonly clock: Clock;
  },
): (signal: AbortSignal) => Promise<Survey> {
  const isRestore = recovery?.kind === 'restore';
  let rounds = 0;
  let point = recovery?.step === 'read-logs' ? recovery.point : null;
  const etcdVersions = [...seen.members.values()].flatMap(({ status }) => status?.program ?? []);
  const [untested] = etcdVersions.flatMap((version) => untestedOf(version) ?? []);
  let pointProblem =
    point === null || untested === undefined
      ? null
      : `the members’ data has an unknown format, and cannot be archived first: ${untested}`;
  return async (signal) => {
    // Any other recovery reads the waiting revisions where they are, and only lets an archive that works take them first.
    const flushed =
      isRestore || archiving.view()?.state !== 'away' ? archiving.flush(signal) : Promise.resolve();
    const writeProblem = await flushed.then(() => null, describeError);
    if (point !== null) {
      const nowMs = clock.wallMs();
      const moment = { target: targetOf(point), epoch: point.epoch };
      const { archive } = (await openRestoreSource(archiving, moment, clock, signal)).chosen;
      const knownRevision = BigInt(point.epoch === epoch.number ? (outage?.knownRevision ?? 0) : 0);
      pointProblem ??= await whyUnreadable(archive, point, { etcdVersions, knownRevision, nowMs, signal });
      point = null;
    }
    rounds += 1;
    return {
      places: await archiving.survey(signal, rounds === 1),
      ...(isRestore && writeProblem !== null && { writeProblem }),
      ...(pointProblem !== null && { pointProblem }),
    };
  };
}

/** Adds to the preview which controllers run. Their leases are watched while the backups are read. */
export async function previewRestore(
  parts: { readonly archiving: PreviewPlaces & KeyReader; readonly clock: Clock },
  query: RestoreQuery,
): Promise<RestorePreview> {
  const ended = new AbortController();
  try {
    const [preview, controllers] = await Promise.all([
      resolveRestore(parts, query, true),
      findRunningControllers(parts, RESOLVE_MS, ended.signal),
    ]);
    return { ...preview, controllers };
  } finally {
    ended.abort();
  }
}

/** @param isPreview whether a person will read the answer, so that it is worth some seconds to look at the data */
export async function resolveRestore(
  parts: { readonly archiving: PreviewPlaces; readonly clock: Clock },
  { to: given, epoch }: RestoreQuery,
  isPreview = false,
): Promise<RestorePreview> {
  const { archiving, clock } = parts;
  const startMs = clock.monotonicMs();
  const to = withAbsoluteTime(given, clock.wallMs());
  const target = parseTarget(to);
  const found = await withDeadline(clock, RESOLVE_MS, new AbortController().signal, async (signal) => {
    const backups = await openRestoreSource(archiving, { target, epoch }, clock, signal);
    const { archive, name } = backups.chosen;

    const plan = await planRestore(archive, target, { epoch, nowMs: clock.wallMs(), signal });
    return { archive, plan, source: name === 'second' ? describeChoice(backups) : undefined };
  });

  const { plan, source } = found;
  // Do not replace a target time with a revision, because the time also decides which users and roles are restored.
  const chosen = plan.only ? { target: String(plan.revision), full: plan.only.name } : { target: to };
  const point = { epoch: plan.ancestry.epoch.document.epoch, ...chosen };
  const resolved = { point, revision: String(plan.revision), ...timingOf(plan), ...(source && { source }) };
  if (!isPreview) return resolved;

  const leftMs = Math.max(1, Math.round(RESOLVE_MS - (clock.monotonicMs() - startMs)));
  const kubernetes = await previewForKubernetes(parts, found, leftMs);
  return kubernetes === undefined ? resolved : { ...resolved, kubernetes };
}
