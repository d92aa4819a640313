import { backoffMs } from '../../base/backoff.ts';
import { remember } from '../../base/newest-entries.ts';
import { type ClusterRecord, seatsOf } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { consequencesOf } from '../../reconcile/losses.ts';

/** Remembers the agents on which new members could not be launched recently. A restart forgets them. */
export interface RecentLaunchFailures {
  /** By agent ID, with those that the record shows. */
  update(record: ClusterRecord, nowMs: number): ReadonlyMap<string, LaunchFailures>;
}

/** On one agent. */
export interface LaunchFailures {
  /** The ports of the failed seats: a process that Mesos does not know may use them. */
  readonly ports: ReadonlySet<number>;
  /** Milliseconds until the agent may get another seat; 0: now. */
  readonly pauseMs: number;
  /** Why the newest seat was given up, for people. */
  readonly reason: string;
}

/** An agent is the last choice until this long after its last failure. */
const SHUN_MS = 1_800_000;
/** After one failure the agent may be tried at once, with other ports. After two it gets a pause, which then doubles. */
const PAUSE_FIRST_MS = 10_000;
const PAUSE_MAX_MS = 600_000;

interface FailedSeat {
  readonly seat: Seat;
  /** When it was given up. */
  readonly sinceMs: number;
  /** When the record last had it. */
  readonly seenMs: number;
}

export function createRecentLaunchFailures(): RecentLaunchFailures {
  /** By seat ID. */
  const failures = new Map<string, FailedSeat>();
  return {
    update: (record, nowMs) => {
      for (const seat of seatsOf(record)) {
        if (consequencesOf(seat)?.shunsAgent !== true) continue;
        const sinceMs = failures.get(seat.id)?.sinceMs ?? nowMs;
        remember(failures, seat.id, { seat, sinceMs, seenMs: nowMs });
      }
      const byAgent = [...Map.groupBy(failures.values(), ({ seat }) => seat.agentId)];
      const recent = byAgent.filter(([, failed]) => failed.some(({ seenMs }) => nowMs - seenMs < SHUN_MS));
      return new Map(recent.map(([agentId, failed]) => [agentId, summaryOf(failed, nowMs)]));
    },
  };
}

function summaryOf(failed: readonly FailedSeat[], nowMs: number): LaunchFailures {
  const newest = failed.reduce((one, other) => (other.sinceMs > one.sinceMs ? other : one));
  const pauseMs = backoffMs(failed.length - 1, PAUSE_FIRST_MS, PAUSE_MAX_MS);
  return {
    ports: new Set(failed.flatMap(({ seat }) => Object.values(seat.ports))),
    pauseMs: Math.max(0, newest.sinceMs + pauseMs - nowMs),
    reason: newest.seat.lost?.message ?? 'no task started',
  };
}
