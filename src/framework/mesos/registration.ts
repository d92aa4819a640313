import { backoffMs } from '../../base/backoff.ts';
import type { Logger } from '../../base/ports.ts';
import { isHidden } from '../../mesos/errors.ts';
import { createOperatorClient, type OperatorClientOptions } from '../../mesos/operator-client.ts';
import type { Labels } from '../../mesos/wire.ts';
import { clusterLabel } from './labels.ts';

/*
 * A master registers a framework before it answers. If the answer is lost, or the scheduler dies before it has stored
 * the ID in it, the next SUBSCRIBE without an ID would register another framework, which Mesos keeps for the whole
 * failover timeout. So the framework has the ID of its cluster as a label, by which the scheduler finds it.
 */

export function frameworkLabels(cluster: string): Labels {
  return { labels: [clusterLabel(cluster)] };
}

/**
 * The framework ID under which this cluster is registered already. `null` where it is not registered, and where the
 * master does not let us see frameworks. Rejects with a `MesosError` where no master answers.
 */
export async function findRegistration(
  ports: OperatorClientOptions,
  { cluster, log }: { readonly cluster: string; readonly log: Logger },
  signal: AbortSignal,
): Promise<string | null> {
  const wanted = clusterLabel(cluster);
  try {
    const { frameworks } = await createOperatorClient(ports).getFrameworks(signal);
    const own = frameworks.findLast(({ framework_info: info }) =>
      info.labels?.labels.some(({ key, value }) => key === wanted.key && value === wanted.value),
    );
    const frameworkId = own?.framework_info.id?.value ?? null;
    if (frameworkId !== null) log.info('the framework is registered already', { frameworkId });
    return frameworkId;
  } catch (error) {
    if (isHidden(error)) return null;
    throw error;
  }
}

/**
 * Mesos has removed the framework: by a TEARDOWN, or after the failover timeout. It never accepts the ID again, but
 * reservations and volumes belong to the role and stay. So the scheduler registers as a new framework, after a pause.
 */
export interface Removal {
  readonly frameworkId: string | null;
  /** From the master. */
  readonly message: string;
  /** Removals within {@link REMEMBERED_MS}, with this one. */
  readonly count: number;
  /** Milliseconds until the scheduler registers again. */
  readonly pauseMs: number;
}

/** Meanwhile the agents end the old tasks, which still use the volumes. */
const PAUSE_FIRST_MS = 1_000;
/** Somebody who removes the framework again does it on purpose: the pause doubles each time, up to the longest. */
const PAUSE_AGAIN_MS = 10_000;
const PAUSE_MAX_MS = 600_000;
const REMEMBERED_MS = 3_600_000;

/** Removals that still count, the one at `nowMs` included. */
export function recentRemovals(removedAtMs: readonly number[], nowMs: number): readonly number[] {
  return [...removedAtMs.filter((atMs) => nowMs - atMs < REMEMBERED_MS), nowMs];
}

export function pauseAfter(count: number): number {
  return count === 1 ? PAUSE_FIRST_MS : backoffMs(count - 1, PAUSE_AGAIN_MS, PAUSE_MAX_MS);
}

/** For people. */
export function describeRemoval({ frameworkId, pauseMs, count }: Removal): string {
  const again = count === 1 ? '' : `, ${count} times within an hour`;
  const seconds = Math.round(pauseMs / 1000);
  return `Mesos has removed framework ${frameworkId ?? 'of ours'}${again}; it registers anew in ${seconds} s`;
}
