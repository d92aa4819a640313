import type { Look } from '../../archiving/places.ts';
import { readUninstallEnd, type UninstallEnd } from '../../backup/log/uninstall-end.ts';
import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Ids, Logger } from '../../base/ports.ts';
import { highestUint64 } from '../../protocol/identifiers.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Outage } from '../../protocol/record/recovery.ts';
import { slotsOf } from '../../reconcile/pass.ts';

interface Ports {
  readonly clock: Clock;
  readonly ids: Ids;
  readonly log: Logger;
}

const READ_MS_MAX = 5_000;

/**
 * Rebuilds the outage of a cluster that was uninstalled, so that its restore has a proven loss bound (rule E1). Returns
 * `null` if the backups do not show how the cluster ended.
 */
export async function outageAfterUninstall(
  record: ClusterRecord,
  looks: readonly Look[],
  ports: Ports,
  signal: AbortSignal,
): Promise<Outage | null> {
  // A location that is empty or unreadable may be the only one that knew of a later epoch.
  if (looks.some(({ archive }) => archive === null)) return null;

  const ends = await Promise.all(looks.map((look) => readEnd(look, ports, signal)));
  const end = ends.find(
    (one) => one?.epoch === record.epoch.number && one.clusterId === record.epoch.clusterId,
  );
  if (end == null) return null;

  const stop = { kind: 'ended', atMs: end.stoppedAtMs } as const;
  return {
    id: ports.ids.uuid(),
    openedAtMs: ports.clock.wallMs(),
    quorum: 'impossible',
    servedUntilMs: end.stoppedAtMs,
    upToDateAtMs: {},
    revisions: end.revisions,
    knownRevision: highestUint64(['0', ...end.revisions.map(({ revision }) => revision)]),
    vouched: [],
    // A voter without a seat is named by its slot.
    stopped: Object.fromEntries(slotsOf(record).map((slot) => [slot, stop])),
    waitedMs: 0,
    leaderlessMs: 0,
  };
}

async function readEnd(
  { archive, seen }: Look,
  { clock, log }: Ports,
  signal: AbortSignal,
): Promise<UninstallEnd | null> {
  if (archive === null) return null;
  try {
    return await withDeadline(clock, READ_MS_MAX, signal, (within) => readUninstallEnd(archive, within));
  } catch (error) {
    signal.throwIfAborted();
    log.warn('cannot read how the cluster was uninstalled', {
      place: seen.place,
      error: describeError(error),
    });
    return null;
  }
}
