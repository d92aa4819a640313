import { type ClusterRecord, isUninstalling } from '../../protocol/record/cluster-record.ts';
import { type Leaving, outvotedDataOf } from '../../protocol/record/seat.ts';
import { consequencesOf } from '../../reconcile/losses.ts';
import type { Observation } from '../../reconcile/observation.ts';
import { ownerOf } from '../mesos/labels.ts';
import type { AgentOffer } from './agent-offers.ts';
import type { Match } from './match-offers.ts';

/** Pure functions that decide when the scheduler needs offers, and which offers it keeps instead of declining. */

/**
 * Lists the reasons why offers are needed, with one key per reason. When a new key appears, the scheduler sends REVIVE.
 */
export function wantedKeys(
  match: Match,
  seen: Observation,
  {
    isConfirmed,
    ageMs,
    sinceUnknownTaskMs = Number.POSITIVE_INFINITY,
  }: {
    /** `false` during a first start, until the scheduler has ruled out an existing cluster with the same name. */
    readonly isConfirmed: boolean;
    /** The scheduler's uptime, measured with the monotonic clock. */
    readonly ageMs: number;
    /** The time since a member's task that the record lacks was last seen running. It is 0 while one runs. */
    readonly sinceUnknownTaskMs?: number;
  },
): ReadonlySet<string> {
  const wants = match.unmatched.map((want) =>
    want.kind === 'seat' ? `seat:${want.slot}` : `${want.kind}:${want.seat}`,
  );
  const awaited = match.record.oldDisks.filter(
    ({ state, seat }) => state === 'unread' || outvotedDataOf(seat)?.outvoted === 'in-record',
  );
  const leaving = [...match.record.leaving, ...awaited]
    .filter((entry) => isUninstalling(match.record) || needsOffers(entry, seen))
    .map(({ seat }) => `leaving:${seat.id}:${seen.mesos.tasks.get(seat.task)?.kind === 'over'}`);
  // During an uninstall, each seat needs a fresh offer after the seat's task has terminated. The key includes the
  // task's state, so that termination produces a new key and triggers a REVIVE.
  const stopped = isUninstalling(match.record)
    ? match.record.seats.map(({ id, task }) => `stopped:${id}:${seen.mesos.tasks.get(task)?.kind === 'over'}`)
    : [];
  // Such a task may hold a reservation that the record lacks too, and Mesos offers it only after the task has ended.
  const hasUnknownTaskEnded = sinceUnknownTaskMs > 0 && sinceUnknownTaskMs < RESCAN_DURATION_MS;
  const isScanning = !isConfirmed || hasUnknownTaskEnded || scansForStrays(match.record, ageMs);
  return new Set([...wants, ...leaving, ...stopped, ...(isScanning ? ['look-around'] : [])]);
}

const INITIAL_SCAN_MS = 600_000;
const RESCAN_INTERVAL_MS = 3_600_000;
const RESCAN_DURATION_MS = 60_000;

/**
 * Whether to request offers for a seat that is waiting to be released. After ten minutes, offers are requested for only
 * one minute per hour, because the agent may never return. The requests never stop entirely, because the agent may
 * return without the reservation. Only an offer would reveal that. A wall-clock jump merely shifts this schedule.
 */
function needsOffers({ seat, sinceMs }: Pick<Leaving, 'seat' | 'sinceMs'>, seen: Observation): boolean {
  if (consequencesOf(seat)?.keepsVolume === true) return false;
  const evidence = seen.mesos.tasks.get(seat.task);
  if (evidence?.kind === 'alive') return true;
  // If the task terminated after the seat was queued for release, measure the waiting time from the termination.
  const ageMs = seen.wallMs - (evidence?.kind === 'over' ? Math.max(sinceMs, evidence.end.atMs) : sinceMs);
  return ageMs < INITIAL_SCAN_MS || isRescanDue(ageMs);
}

/**
 * Whether to scan offers for seats that belong to this cluster but are missing from the cluster record. A seat can be
 * missing if its agent was unreachable when the cluster was adopted. If the agent returns, only an offer reveals the
 * seat.
 */
function scansForStrays(record: ClusterRecord, ageMs: number): boolean {
  const { epoch } = record;
  // During an outage, offers also reveal hosts that have returned with a new agent ID.
  if (epoch.phase === 'adopting' || record.outage?.quorum === 'impossible') return true;
  if (epoch.phase !== 'formed' || isUninstalling(record)) return false;
  return (epoch.source.kind === 'adopted' && ageMs < INITIAL_SCAN_MS) || isRescanDue(ageMs);
}

function isRescanDue(ageMs: number): boolean {
  return ageMs >= RESCAN_INTERVAL_MS && ageMs % RESCAN_INTERVAL_MS < RESCAN_DURATION_MS;
}

/**
 * Returns the offers to hold instead of declining them. Mesos is slow to repeat a declined offer. Holding the offer for
 * a member's seat allows an immediate relaunch. Offers for seats that are missing from the cluster record are held too.
 * The scheduler can then release such a seat as soon as the seat's data turns out to be unneeded.
 */
export function keptOffers(
  seen: Observation,
  record: ClusterRecord,
  offers: readonly AgentOffer[],
): ReadonlySet<string> {
  const needed = [
    ...record.seats.filter((seat) => seat.lost === null || isUninstalling(record)),
    // An old disk counts as a source only while it is offered, or its supervisor runs.
    ...(record.outage === null ? [] : record.oldDisks.map(({ seat }) => seat)),
  ];
  const agents = new Set(needed.filter(({ id }) => seen.mesos.offered.has(id)).map(({ agentId }) => agentId));
  const renumbered =
    record.outage === null ? [] : record.seats.map(({ id }) => seen.mesos.offered.get(id)?.elsewhere);
  const strays = new Set(seen.mesos.strays.map(({ seat }) => seat));
  const isKnown = record.epoch.phase === 'formed';
  const kept = offers.filter(
    ({ agent, resources }) =>
      agents.has(agent.id) ||
      renumbered.includes(agent.host) ||
      (isKnown && resources.some((resource) => strays.has(ownerOf(resource)?.seat ?? ''))),
  );
  return new Set(kept.flatMap((offer) => offer.offerIds));
}
