import { type ClusterRecord, isUninstalling } from '../../protocol/record/cluster-record.ts';
import type { Leaving } from '../../protocol/record/seat.ts';
import { consequencesOf } from '../../reconcile/losses.ts';
import type { Observation } from '../../reconcile/observation.ts';
import { ownerOf } from '../mesos/labels.ts';
import type { AgentOffer } from './agent-offers.ts';
import type { Match } from './match-offers.ts';

/** Decides when the scheduler needs offers and which offers it holds. Pure. */

/** Returns one key for each reason why the scheduler needs offers. A new key triggers a REVIVE. */
export function wantedKeys(
  match: Match,
  seen: Observation,
  {
    isConfirmed,
    ageMs,
  }: {
    /** Whether the scheduler is allowed to act on its cluster record. */
    readonly isConfirmed: boolean;
    /** The scheduler's uptime, measured with the monotonic clock. */
    readonly ageMs: number;
  },
): ReadonlySet<string> {
  const wants = match.unmatched.map((want) =>
    want.kind === 'place' ? `place:${want.slot}` : `${want.kind}:${want.seat}`,
  );
  const leaving = match.record.leaving
    .filter((entry) => isUninstalling(match.record) || needsOffers(entry, seen))
    .map(({ seat }) => `leaving:${seat.id}:${seen.mesos.tasks.get(seat.task)?.kind === 'over'}`);
  // An uninstall stops the members first. A seat's key changes when its task terminates, which triggers a REVIVE.
  const stopped = isUninstalling(match.record)
    ? match.record.seats.map(({ id, task }) => `stopped:${id}:${seen.mesos.tasks.get(task)?.kind === 'over'}`)
    : [];
  const isScanning = !isConfirmed || scansForStrays(match.record, ageMs);
  return new Set([...wants, ...leaving, ...stopped, ...(isScanning ? ['look-around'] : [])]);
}

const INITIAL_SCAN_MS = 600_000;
const RESCAN_INTERVAL_MS = 3_600_000;
const RESCAN_DURATION_MS = 60_000;

/**
 * Whether to request offers for a seat that is waiting to be released. The agent may never return, so offers are
 * requested for ten minutes and then for only one minute per hour. The hourly check is needed because only an offer
 * reveals that an unreachable agent was rebuilt. The wall clock affects only the timing of these checks.
 */
function needsOffers({ seat, sinceMs }: Leaving, seen: Observation): boolean {
  if (consequencesOf(seat)?.keepsVolume === true) return false;
  const evidence = seen.mesos.tasks.get(seat.task);
  if (evidence?.kind === 'alive') return true;
  // Restart the timer when the task terminates. The wait is bounded because the agent may fail without notice.
  const ageMs = seen.wallMs - (evidence?.kind === 'over' ? Math.max(sinceMs, evidence.end.atMs) : sinceMs);
  return ageMs < INITIAL_SCAN_MS || isRescanDue(ageMs);
}

/**
 * Whether to scan offers for our own seats that are missing from the cluster record. Adoption misses the seats on
 * agents that are unreachable at the time. Those agents can return at any time, and only offers reveal their seats.
 */
function scansForStrays(record: ClusterRecord, ageMs: number): boolean {
  const { epoch } = record;
  if (epoch.phase === 'adopting') return true;
  if (epoch.phase !== 'formed' || isUninstalling(record)) return false;
  return (epoch.source.kind === 'adopted' && ageMs < INITIAL_SCAN_MS) || isRescanDue(ageMs);
}

function isRescanDue(ageMs: number): boolean {
  return ageMs >= RESCAN_INTERVAL_MS && ageMs % RESCAN_INTERVAL_MS < RESCAN_DURATION_MS;
}

/**
 * Returns the offers to hold, because a declined offer would not come back in time. An offer with a member's seat is
 * held so that the member can be relaunched without delay. An offer with an unrecorded seat is held so that the seat
 * can be released as soon as its data is known to be unneeded.
 */
export function keptOffers(
  seen: Observation,
  record: ClusterRecord,
  offers: readonly AgentOffer[],
): ReadonlySet<string> {
  const agents = new Set(
    record.seats
      .filter((seat) => (seat.lost === null || isUninstalling(record)) && seen.mesos.offered.has(seat.id))
      .map((seat) => seat.agentId),
  );
  const strays = new Set(seen.mesos.strays.map(({ seat }) => seat));
  const isKnown = record.epoch.phase === 'formed';
  const kept = offers.filter(
    ({ agent, resources }) =>
      agents.has(agent.id) ||
      (isKnown && resources.some((resource) => strays.has(ownerOf(resource)?.seat ?? ''))),
  );
  return new Set(kept.flatMap((offer) => offer.offerIds));
}
