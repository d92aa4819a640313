import { joinMessages, type Message, option, sentences } from '../../base/message.ts';
import { DEFAULT_CLUSTER_SIZE } from '../../protocol/identifiers.ts';
import {
  type ClusterRecord,
  idleRecordFields,
  RECORD_SCHEMA_VERSION,
} from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { adoptingEpoch } from '../../reconcile/cluster/adopting.ts';
import type { SchedulerConfig } from '../config.ts';
import { SchedulerError } from '../scheduler-error.ts';
import {
  type Findings,
  firstUserIn,
  isVacated,
  isVisible,
  recordedSeat,
  type SeatOptions,
} from './found-seats.ts';

/* Builds the cluster record with which an adoption begins. `src/reconcile/cluster/adopting.ts` fills in the rest. */

/**
 * Converts the seats found in Mesos to entries for the cluster record. Their `data` fields are filled in later. Throws
 * a {@link SchedulerError} if the seats belong to several clusters, or if a seat is missing a port.
 */
function adoptableSeats(findings: Findings, options: SeatOptions): readonly Seat[] {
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

/** Throws a {@link SchedulerError} if the seats in Mesos cannot belong to one cluster. */
export function adoptingRecord(config: SchedulerConfig, findings: Findings, wallMs: number): ClusterRecord {
  const { artifact, etcd, size } = config.spec;
  const seats = adoptableSeats(findings, { pinned: { artifact, etcd }, wallMs });
  const epochs = findings.seats.map(({ owner }) => owner.epoch);
  return {
    schemaVersion: RECORD_SCHEMA_VERSION,
    cluster: findings.seats[0]?.owner.cluster ?? '',
    framework: { name: config.framework.name, id: frameworkIdOf(findings) },
    generation: 1,
    firstUser: firstUserIn(findings),
    ...idleRecordFields(),
    size: size ?? DEFAULT_CLUSTER_SIZE,
    epoch: adoptingEpoch(epochs, wallMs),
    seats: [...seats],
    leaving: [],
  };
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
export function notFirstStart(found: string, hint: Message = USE_EXISTING_STATE): SchedulerError {
  return new SchedulerError('not-a-first-start', `no cluster record is stored, but Mesos has ${found}`, {
    hint,
  });
}

const USE_EXISTING_STATE = joinMessages([
  'Start the scheduler with the existing cluster’s state directory. ',
  'If that cluster is obsolete, tear down its framework. ',
  sentences`To create a second cluster alongside the existing one, start with ${option('--bootstrap', 'new')}.`,
]);
