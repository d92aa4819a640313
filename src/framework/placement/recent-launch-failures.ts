import { backoffMs } from '../../base/backoff.ts';
import { remember } from '../../base/newest-entries.ts';
import { type ClusterRecord, seatsOf } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { consequencesOf } from '../../reconcile/losses.ts';

/** Tracks the agents on which new members recently failed to launch. This state is kept only in memory. */
export interface RecentLaunchFailures {
  /** Adds the launch failures found in `record`, and returns all recent failures, keyed by agent ID. */
  update(record: ClusterRecord, nowMs: number): ReadonlyMap<string, LaunchFailures>;
}

/** The recent launch failures on one agent. */
export interface LaunchFailures {
  /** The ports to avoid because recent launches failed on them. A process outside Mesos may be using them. */
  readonly ports: ReadonlySet<number>;
  /** The remaining backoff before another seat may be placed on the agent, or 0 if the backoff has expired. */
  readonly pauseMs: number;
  /** A human-readable reason for the most recent failure. */
  readonly reason: string;
  /** The seat whose launch failed most recently. */
  readonly seat?: Seat;
}

/** How long to prefer other agents after a launch has failed on an agent. */
const AVOID_MS = 1_800_000;
/** The retry delay after the second failed launch. The first failed launch is retried immediately on other ports. */
const PAUSE_FIRST_MS = 10_000;
const PAUSE_MAX_MS = 600_000;

interface FailedSeat {
  readonly seat: Seat;
  /** When the seat was abandoned. */
  readonly sinceMs: number;
  /** When the seat was last seen in the cluster record. */
  readonly seenMs: number;
}

export function createRecentLaunchFailures(): RecentLaunchFailures {
  /** Keyed by seat ID. */
  const failures = new Map<string, FailedSeat>();
  return {
    update: (record, nowMs) => {
      for (const seat of seatsOf(record)) {
        if (consequencesOf(seat)?.shunsAgent !== true) continue;
        const sinceMs = failures.get(seat.id)?.sinceMs ?? nowMs;
        remember(failures, seat.id, { seat, sinceMs, seenMs: nowMs });
      }
      const byAgent = [...Map.groupBy(failures.values(), ({ seat }) => seat.agentId)];
      const recent = byAgent.filter(([, failed]) => failed.some(({ seenMs }) => nowMs - seenMs < AVOID_MS));
      return new Map(recent.map(([agentId, failed]) => [agentId, summaryOf(failed, nowMs)]));
    },
  };
}

function summaryOf(failed: readonly FailedSeat[], nowMs: number): LaunchFailures {
  const newest = failed.reduce((one, other) => (other.sinceMs > one.sinceMs ? other : one));
  const pauseMs = backoffMs(failed.length - 1, PAUSE_FIRST_MS, PAUSE_MAX_MS);
  return {
    seat: newest.seat,
    ports: new Set(failed.flatMap(({ seat }) => Object.values(seat.ports))),
    pauseMs: Math.max(0, newest.sinceMs + pauseMs - nowMs),
    reason: newest.seat.lost?.message ?? 'no task started',
  };
}
