import { type ClusterRecord, isUninstalling, seatsOf } from '../../protocol/record/cluster-record.ts';
import { OLD_DISKS_MAX } from '../../protocol/record/recovery.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { adoptingEpoch } from '../../reconcile/cluster/adopting.ts';
import type { Stray } from '../../reconcile/observation.ts';
import { BY_BOOTSTRAP_RESTORE } from '../../reconcile/recovery/new-recovery.ts';
import { isDestroying } from '../../reconcile/seats/uninstall.ts';
import type { AgentOffer } from '../placement/agent-offers.ts';
import { type FoundSeat, isVacated, recordedSeat, reservationsIn } from './found-seats.ts';

/**
 * The input for adopting seats that are discovered in offers. Offers include the framework's unused reservations and
 * their labels. The scheduler can therefore find these seats without permission to query the master for reservations.
 */
export interface OfferedSeatsInput {
  readonly record: ClusterRecord;
  readonly offers: readonly AgentOffer[];
  /** IDs of seats that were removed from the cluster record. A returning agent may still offer these seats. */
  readonly forgotten: readonly string[];
  readonly pinned: Seat['pinned'];
  /** The configured resources of a member. An old disk that has given up its own gets these when it is read. */
  readonly resources: Seat['resources'];
  readonly wallMs: number;
}

/**
 * Adds offered seats to the cluster record in four cases:
 * - While a cluster is being adopted, all of its offered seats are added.
 * - During bootstrap, an unrecorded seat shows that the record is outdated, so the existing cluster is adopted.
 * - An unknown volume that was reserved in an old epoch becomes an unread old disk (invariant E4). Only reading it
 *   shows which epoch's data it holds.
 * - On a first start, if the offers show an existing cluster, the scheduler adopts it instead of creating a new
 *   cluster. If the offers show several clusters, the record is left unchanged and the scheduler refuses to start.
 * An adopted cluster keeps its data, so any recovery for `--initial-snapshot` is dropped.
 */
export function withSeatsFromOffers(input: OfferedSeatsInput, isConfirmed: boolean): ClusterRecord {
  const { record, wallMs } = input;
  // While an uninstall is destroying data, unknown seats are released rather than adopted.
  if (isDestroying(record)) return record;
  if (record.epoch.phase === 'adopting') return withFoundSeats(record, input);
  if (record.epoch.phase === 'formed') return withOldDisks(record, input);
  if (record.epoch.phase === 'preparing' && !isUninstalling(record)) {
    const known = new Set([...seatsOf(record).map(({ id }) => id), ...input.forgotten]);
    const found = seatsIn(input.offers, record).filter(({ owner }) => owner.cluster === record.cluster);
    const unknown = found.filter(({ owner }) => !known.has(owner.seat));
    if (unknown.length > 0) return withFoundSeats(asAdopting(record, unknown, wallMs), input);
  }
  if (isConfirmed || !isUnconfirmed(record)) return record;
  const found = seatsIn(input.offers, record);
  const [cluster, ...others] = new Set(found.map(({ owner }) => owner.cluster));
  if (cluster === undefined || others.length > 0) return record;
  // The TLS and the user of the new cluster must not pass to the one that was found.
  const { tls: _tls, user: _user, ...fresh } = record;
  return withFoundSeats(asAdopting({ ...fresh, cluster }, found, wallMs), input);
}

/** Returns `forgotten` plus the IDs of the seats just removed from the record. Keeps at most FORGOTTEN_MAX IDs. */
export function withForgotten(
  forgotten: readonly string[],
  before: ClusterRecord,
  after: ClusterRecord,
): readonly string[] {
  const known = new Set(seatsOf(after).map(({ id }) => id));
  // An old disk that has dropped out of a full list was never released.
  const gone = seatsOf({ ...before, oldDisks: [] }).flatMap(({ id }) => (known.has(id) ? [] : [id]));
  return gone.length === 0 ? forgotten : [...forgotten, ...gone].slice(-FORGOTTEN_MAX);
}
const FORGOTTEN_MAX = 1_000;

/** Switches an outdated cluster record to the `adopting` phase, to be rebuilt from the members' volumes. */
function asAdopting(record: ClusterRecord, found: readonly FoundSeat[], wallMs: number): ClusterRecord {
  const epoch = adoptingEpoch([record.epoch.number, ...found.map(({ owner }) => owner.epoch)], wallMs);
  const seats = record.seats.map((seat) => ({ ...seat, data: null }));
  return { ...record, epoch, seats, recovery: null };
}

/** Whether the cluster record is new, meaning that no member has been placed yet. */
export function isUnconfirmed({ epoch, seats, leaving }: ClusterRecord): boolean {
  return epoch.phase === 'preparing' && epoch.attempt === 1 && seats.length + leaving.length === 0;
}

/** Whether `--bootstrap=restore` has created the cluster record, and no member has been placed yet. */
export function isUnplacedRestore({ recovery, seats, leaving }: ClusterRecord): boolean {
  return recovery?.by === BY_BOOTSTRAP_RESTORE && seats.length + leaving.length === 0;
}

/** The maximum number of seats in a cluster record. */
export const SEATS_MAX = 32;

function withFoundSeats(record: ClusterRecord, input: OfferedSeatsInput): ClusterRecord {
  const known = new Set(seatsOf(record).map(({ id }) => id));
  const seats = seatsIn(input.offers, record)
    .filter(({ owner }) => owner.cluster === record.cluster && !known.has(owner.seat))
    .flatMap((found) => (isVacated(found) ? [] : (recordedSeat(found, input) ?? [])))
    .slice(0, SEATS_MAX - record.seats.length);
  return seats.length === 0 ? record : { ...record, seats: [...record.seats, ...seats] };
}

function withOldDisks(record: ClusterRecord, input: OfferedSeatsInput): ClusterRecord {
  if (record.epoch.number === 1) return record;
  const known = new Set(seatsOf(record).map(({ id }) => id));
  const found = seatsIn(input.offers, record)
    .filter(({ owner }) => owner.cluster === record.cluster && !known.has(owner.seat))
    .filter(({ owner }) => owner.epoch < record.epoch.number)
    .flatMap((one) => seatToRead(one, input) ?? [])
    .slice(0, OLD_DISKS_MAX - record.oldDisks.length)
    .map((seat) => ({ seat, recovery: null, sinceMs: input.wallMs, state: 'unread' as const }));
  return found.length === 0 ? record : { ...record, oldDisks: [...record.oldDisks, ...found] };
}

/** Gives the stray a seat from which it can be read, unless it has no volume, or this scheduler has released it. */
export function withSeatToRead(stray: Stray, input: OfferedSeatsInput): Stray {
  if (input.forgotten.includes(stray.seat)) return stray;
  const found = seatsIn(input.offers, input.record).find(({ owner }) => owner.seat === stray.seat);
  const unread = found === undefined ? null : seatToRead(found, input);
  return unread === null ? stray : { ...stray, unread };
}

/** A reservation that has too little for a supervisor takes the rest when it is read. */
function seatToRead(found: FoundSeat, input: OfferedSeatsInput): Seat | null {
  const whole = isVacated(found) ? null : recordedSeat(found, input);
  if (whole !== null) return whole;
  const disks = found.resources.filter(({ name }) => name === 'disk');
  const seat = recordedSeat({ ...found, resources: disks }, input);
  const { cpus, memMb } = input.resources;
  return seat && { ...seat, resources: { ...seat.resources, cpus, memMb } };
}

/** Returns our framework's offered seats. Seats without a volume are skipped because they hold no data. */
function seatsIn(offers: readonly AgentOffer[], { framework }: ClusterRecord): readonly FoundSeat[] {
  return offers.flatMap(({ agent, zone, region, resources }) =>
    reservationsIn(resources, framework.name)
      .filter((seat) => seat.resources.some(({ disk }) => disk?.persistence !== undefined))
      .map((seat) => ({
        ...seat,
        agentId: agent.id,
        agentAddress: agent.address,
        hostname: agent.hostname,
        host: agent.host,
        zone,
        region,
        live: null,
        ended: null,
        name: null,
      })),
  );
}
