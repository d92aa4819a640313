import { CLUSTER_SIZES, DEFAULT_CLUSTER_SIZE } from '../../protocol/identifiers.ts';
import { peerUrlOf } from '../../protocol/launch.ts';
import type { EtcdMember, MemberStatus } from '../../protocol/member-status.ts';
import {
  type ClusterRecord,
  idleRecordFields,
  newEpoch,
  RECORD_SCHEMA_VERSION,
} from '../../protocol/record/cluster-record.ts';
import { type Seat, unknownOldData } from '../../protocol/record/seat.ts';
import { tokenOf } from '../../reconcile/cluster/formation.ts';
import { NOT_LISTED } from '../../reconcile/losses.ts';
import { slotIndexOf } from '../../reconcile/pass.ts';
import type { SchedulerConfig } from '../config.ts';
import { SchedulerError } from '../scheduler-error.ts';
import {
  type Findings,
  type FoundSeat,
  isVacated,
  isVisible,
  recordedSeat,
  type SeatOptions,
} from './found-seats.ts';

/** Pure functions that rebuild a lost cluster record from Mesos's state and the supervisors' status reports. */

/** The supervisors' statuses, keyed by seat ID. */
export type Statuses = ReadonlyMap<string, MemberStatus>;

/**
 * Converts the seats found in Mesos to entries for the cluster record. Their `data` fields are filled in later. Throws
 * a {@link SchedulerError} if the seats belong to several clusters, or if a seat is missing a port.
 */
export function adoptableSeats(findings: Findings, options: SeatOptions): readonly Seat[] {
  const clusters = [...new Set(findings.seats.map(({ owner }) => owner.cluster))];
  if (clusters.length > 1) {
    throw notFirstStart(
      `reservations and tasks from ${clusters.length} different clusters: ${clusters.join(', ')}`,
    );
  }
  const visible = findings.seats
    .filter((found) => isVisible(found) && !isVacated(found))
    .map((found) => ({
      id: found.owner.seat,
      seat: recordedSeat(found, options),
    }));
  const incomplete = visible.filter(({ seat }) => seat === null);
  if (incomplete.length > 0) {
    throw notFirstStart(
      `reservations that lack some of the three ports that a member needs: ${incomplete.map(({ id }) => id).join(', ')}`,
    );
  }
  return visible.flatMap(({ seat }) => seat ?? []);
}

export interface AdoptionInput {
  readonly config: SchedulerConfig;
  readonly findings: Findings;
  readonly seats: readonly Seat[];
  readonly statuses: Statuses;
  readonly wallMs: number;
  readonly freshId: string;
}

/**
 * Builds the cluster record for an existing cluster. Throws a {@link SchedulerError} if the supervisors contradict each
 * other, or if too few members are reachable.
 */
export function adoptRecord(input: AdoptionInput): ClusterRecord {
  const { config, findings, statuses } = input;
  rejectHiddenSeats(findings, statuses);
  const id = frameworkIdOf(findings);
  const parts = partsOf(input);
  const staying = parts.seats.filter(({ lost }) => lost === null);
  return {
    schemaVersion: RECORD_SCHEMA_VERSION,
    cluster: clusterOf(findings),
    framework: { name: config.framework.name, id },
    generation: 1 + Math.max(0, ...[...statuses.values()].map(({ fence }) => fence.generation)),
    ...idleRecordFields(),
    ...sizeOf(config.spec.size ?? DEFAULT_CLUSTER_SIZE, staying),
    ...parts,
  };
}

const clusterOf = ({ seats }: Findings): string => seats[0]?.owner.cluster ?? '';

/** Throws if some seats are on unreachable agents and the remaining members have no quorum. */
function rejectHiddenSeats(findings: Findings, statuses: Statuses): void {
  const hidden = findings.seats.filter((found) => !isVisible(found));
  const hasQuorum = [...statuses.values()].some((status) => status.probe?.confirmedMembers != null);
  if (hidden.length === 0 || hasQuorum) return;
  const slots = hidden.map(({ owner, agentId }) => `${owner.slot} on agent ${agentId}`).join(', ');
  throw notFirstStart(`member tasks on unreachable agents: ${slots}`);
}

/**
 * Returns the configured cluster size, increased if necessary to cover all slots found in Mesos. Without the increase,
 * the scheduler would remove any members that an operator added by scaling up.
 */
function sizeOf(option: number, seats: readonly Seat[]): Pick<ClusterRecord, 'size' | 'sizeOption'> {
  const slots = Math.max(0, ...seats.map(({ slot }) => slotIndexOf(slot) + 1));
  const size = CLUSTER_SIZES.find((possible) => possible >= Math.max(slots, option)) ?? option;
  return { size, sizeOption: size === option ? null : option };
}

type RecordParts = Pick<ClusterRecord, 'epoch' | 'seats' | 'leaving'>;
type Identity = NonNullable<MemberStatus['identity']>;

function partsOf(input: AdoptionInput): RecordParts {
  const { findings, seats, statuses, wallMs } = input;
  const identities = seats.flatMap((seat) => statuses.get(seat.id)?.identity ?? []);
  const started = identities.filter((identity) => identity.started);
  if (started.length > 0) return formedParts(seats, statuses, started, wallMs);
  if (seats.every(({ id }) => statuses.has(id))) return unstartedParts(input, identities);
  return { epoch: adoptingEpoch(findings.seats, wallMs), seats: [...seats], leaving: [] };
}

/** Returns a placeholder epoch to use until the supervisors have read the real epoch from the volumes. */
export function adoptingEpoch(found: readonly FoundSeat[], wallMs: number): ClusterRecord['epoch'] {
  const number = Math.max(1, ...found.map(({ owner }) => owner.epoch));
  return {
    ...newEpoch({ number, attempt: 1, token: 'not-read-yet', openedAtMs: wallMs }),
    source: { kind: 'adopted' },
    phase: 'adopting',
  };
}

/** Rebuilds the record of a cluster whose members never started. Bootstrap is then retried on the same seats. */
function unstartedParts(
  { findings, seats, wallMs, freshId }: AdoptionInput,
  identities: readonly Identity[],
): RecordParts {
  const number = Math.max(1, ...identities.map(({ epoch }) => epoch));
  const attempt = 1 + Math.max(0, ...identities.map((identity) => identity.attempt));
  const isFirstOfSlot = (seat: Seat, at: number): boolean =>
    seats.findIndex(({ slot }) => slot === seat.slot) === at;
  const kept = seats.filter(isFirstOfSlot);
  const spare = seats.filter((seat) => !kept.includes(seat));
  return {
    epoch: newEpoch({
      number,
      attempt,
      token: tokenOf(clusterOf(findings), number, attempt, freshId),
      openedAtMs: wallMs,
    }),
    seats: kept,
    leaving: spare.map((seat) => ({
      seat,
      reason: 'the member already has another reservation',
      sinceMs: wallMs,
    })),
  };
}

function formedParts(
  seats: readonly Seat[],
  statuses: Statuses,
  started: readonly Identity[],
  wallMs: number,
): RecordParts {
  const number = Math.max(...started.map(({ epoch }) => epoch));
  const newest = started.filter(({ epoch }) => epoch === number);
  const attempt = Number(
    singleValue(
      'attempts',
      newest.map((identity) => String(identity.attempt)),
    ),
  );
  const token = singleValue(
    'cluster tokens',
    newest.map((identity) => identity.token),
  );
  const probes = [...statuses.values()].flatMap(({ identity, probe }) =>
    identity?.epoch === number && probe !== null ? [probe] : [],
  );
  const confirmed = probes.find((probe) => probe.confirmedMembers !== null);
  const stored = newest.flatMap((identity) => identity.clusterId ?? []);
  const clusterId = singleValue('etcd cluster IDs', [
    ...(confirmed === undefined ? [] : [confirmed.clusterId]),
    ...(stored.length > 0 ? stored : probes.map((probe) => probe.clusterId)),
  ]);
  const members = confirmed?.confirmedMembers ?? probes[0]?.localMembers ?? null;
  // Abandon a seat only if a linearizable read shows that its member has left the cluster. An abandoned seat keeps its
  // data until the replacement member is a voter (invariant S8).
  const withLoss = (seat: Seat): Seat =>
    confirmed === undefined || seat.data?.memberId != null ? seat : { ...seat, lost: NOT_LISTED };
  return {
    epoch: {
      ...newEpoch({ number, attempt, token, openedAtMs: wallMs }),
      source: { kind: 'adopted' },
      phase: 'formed',
      clusterId,
    },
    seats: seats.map((seat) =>
      withLoss(
        withData(number > 1 ? { ...seat, oldData: unknownOldData() } : seat, statuses.get(seat.id), members, {
          epoch: number,
          attempt,
        }),
      ),
    ),
    leaving: [],
  };
}

function withData(
  seat: Seat,
  status: MemberStatus | undefined,
  members: readonly EtcdMember[] | null,
  { epoch, attempt }: { readonly epoch: number; readonly attempt: number },
): Seat {
  const listed = members?.find((member) => member.peerUrls.includes(peerUrlOf(seat)));
  const identity = status?.identity ?? null;
  if (status !== undefined && listed === undefined && identity?.started !== true) return seat;
  const isCurrent = identity?.epoch === epoch;
  return {
    ...seat,
    data: {
      epoch,
      attempt,
      // An unresponsive member may have data on its volume, so the volume must never be reinitialized.
      started: true,
      memberId: listed?.id ?? (members === null && isCurrent ? identity.memberId : null),
      floor: isCurrent ? (status?.floor ?? null) : null,
    },
  };
}

/** Returns the value that all members agree on. Throws a {@link SchedulerError} if there is no such value. */
function singleValue(what: string, values: readonly string[]): string {
  const different = [...new Set(values)];
  const [value] = different;
  if (value === undefined) {
    throw notFirstStart(`previously started members that do not report their ${what}`);
  }
  if (different.length > 1) throw notFirstStart(`members with different ${what}: ${different.join(', ')}`);
  return value;
}

/**
 * Chooses the framework ID to reuse, in this order of preference:
 * 1. The framework that owns the running tasks.
 * 2. The framework that owns the terminated tasks. No other framework can acknowledge their status updates.
 * 3. The newest registered framework with the configured name.
 */
export function frameworkIdOf({ seats, frameworks }: Findings): string | null {
  const running = [...new Set(seats.flatMap(({ live }) => live?.framework_id.value ?? []))];
  if (running.length > 1) {
    throw notFirstStart(
      `member tasks running under ${running.length} different framework IDs: ${running.join(', ')}`,
    );
  }
  const registered = frameworks.map(({ id }) => id);
  const [id] = running;
  if (id !== undefined && !registered.includes(id)) {
    throw notFirstStart(`tasks under framework ID ${id}, which is no longer registered`);
  }
  const ended = new Set(
    seats.flatMap((seat) => [seat.ended, seat.name].map((task) => task?.framework_id.value)),
  );
  return id ?? registered.findLast((known) => ended.has(known)) ?? registered.at(-1) ?? null;
}

/** Creates the error that is thrown when a cluster exists in Mesos but its record cannot be rebuilt. */
export function notFirstStart(found: string): SchedulerError {
  return new SchedulerError('not-a-first-start', `no cluster record is stored, but Mesos has ${found}`, {
    hint:
      'Start the scheduler with the existing cluster’s state directory. ' +
      'If that cluster is obsolete, tear down its framework. ' +
      'To create a second cluster alongside the existing one, start with --bootstrap=new.',
  });
}
