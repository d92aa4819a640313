import { backoffMs } from '../../base/backoff.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { OperatorClient } from '../../mesos/operator-client.ts';
import { peerUrlOf } from '../../protocol/launch.ts';
import { type ClusterRecord, isUninstalling, seatsOf } from '../../protocol/record/cluster-record.ts';
import { type Seat, unknownOldData } from '../../protocol/record/seat.ts';
import { unknownMemberTasks } from '../../reconcile/members/unknown-tasks.ts';
import type { AfterPass } from '../after-pass.ts';
import { type FoundSeat, findOurs, readMasterFacts, recordedSeat, type SeatOptions } from './found-seats.ts';
import { SEATS_MAX } from './seats-found-in-offers.ts';

/*
 * An adoption cannot see the seat of a voter whose agent is unreachable. If the task survives, the seat is never
 * offered, so only the master can describe it. Without the seat the voter counts as dead, which can block every repair.
 */

/** Asks the master for the seats of running tasks that the record lacks, as long as a voter has no seat. */
export interface LateSeatSearch extends AfterPass {
  readonly found: readonly FoundSeat[];
}

export interface LateSeatSearchParts {
  readonly client: OperatorClient;
  readonly clock: Clock;
  readonly log: Logger;
  readonly onChange: () => void;
}

/** The first and the longest pause between two queries. A large Mesos cluster takes long to list its tasks. */
const PAUSE_FIRST_MS = 1_000;
const PAUSE_MAX_MS = 60_000;

export function createLateSeatSearch({ client, clock, log, onChange }: LateSeatSearchParts): LateSeatSearch {
  let found: readonly FoundSeat[] = [];
  let queries = 0;
  let dueMs = Number.NEGATIVE_INFINITY;

  const ask = async (name: string, tasks: readonly string[], signal: AbortSignal): Promise<void> => {
    dueMs = Number.POSITIVE_INFINITY;
    try {
      const { seats } = findOurs(await readMasterFacts(client, signal), name);
      found = seats.filter(({ live }) => live !== null && tasks.includes(live.task_id.value));
    } catch (error) {
      if (signal.aborted) return;
      log.warn('failed to query the master for the reservation of a member', { error: describeError(error) });
    }

    queries += 1;
    dueMs = clock.monotonicMs() + backoffMs(queries, PAUSE_FIRST_MS, PAUSE_MAX_MS);
    onChange();
  };

  return {
    get found() {
      return found;
    },
    afterPass: ({ record, seen, signal }) => {
      const tasks = awaitsSeats(record) ? unknownMemberTasks({ record, seen }).map(({ task }) => task) : [];
      if (tasks.length === 0) {
        found = [];
        queries = 0;
      } else if (clock.monotonicMs() >= dueMs) void ask(record.framework.name, tasks, signal);
    },
  };
}

/** A recovery has counted the voters without a seat, and an uninstall removes whatever it finds. */
function awaitsSeats(record: ClusterRecord): boolean {
  const { source, phase, seatless } = record.epoch;
  const isAdopted = source.kind === 'adopted' && phase === 'formed';
  return isAdopted && seatless !== undefined && record.recovery === null && !isUninstalling(record);
}

/**
 * Adds the seats at whose addresses etcd lists a voter. A task of a replaced member or of an earlier epoch has no such
 * address. Labels cannot tell, because a recovery keeps the seats of the epoch before.
 */
export function withLateSeats(
  record: ClusterRecord,
  found: readonly FoundSeat[],
  options: SeatOptions,
): ClusterRecord {
  if (!awaitsSeats(record)) return record;

  const { seatless = [] } = record.epoch;
  const known = new Set(seatsOf(record).map(({ id }) => id));
  const seats = found
    .filter(({ owner }) => owner.cluster === record.cluster && !known.has(owner.seat))
    .flatMap((one) => recordedSeat(one, options) ?? [])
    .filter((seat) => seatless.some(({ address }) => peerUrlOf(seat).endsWith(`//${address}`)))
    .slice(0, SEATS_MAX - record.seats.length)
    .map((seat) => withUnreadData(seat, record));
  return seats.length === 0 ? record : { ...record, seats: [...record.seats, ...seats] };
}

/** Like every volume that an adoption has not read, it counts as used (invariant S5), and may hold old data (rule E4). */
function withUnreadData(seat: Seat, { epoch }: ClusterRecord): Seat {
  const data = { epoch: epoch.number, attempt: epoch.attempt, started: true, memberId: null, floor: null };
  return epoch.number > 1 ? { ...seat, data, oldData: unknownOldData() } : { ...seat, data };
}
