import { backoffMs } from '../../base/backoff.ts';
import type { Logger } from '../../base/ports.ts';
import { isAccessDenied } from '../../mesos/errors.ts';
import { createOperatorClient, type OperatorClientOptions } from '../../mesos/operator-client.ts';
import type { Labels } from '../../mesos/wire.ts';
import { clusterLabel } from './labels.ts';

/*
 * Labels the framework with the cluster ID, so that the scheduler can find an existing registration. A lost SUBSCRIBE
 * response or a crash can leave the scheduler without its framework ID. Subscribing again without an ID would create a
 * second framework. The first framework would then linger until its failover timeout expired.
 */

export function frameworkLabels(cluster: string, others?: Labels): Labels {
  return { labels: [clusterLabel(cluster), ...(others?.labels ?? [])] };
}

/**
 * Returns the framework ID under which this cluster is already registered. Returns `null` if the cluster is not
 * registered or the master denies access. Rejects with a `MesosError` if no master responds.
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
    if (frameworkId !== null) log.info('the framework is already registered', { frameworkId });
    return frameworkId;
  } catch (error) {
    if (isAccessDenied(error)) return null;
    throw error;
  }
}

/**
 * Mesos has removed the framework after a TEARDOWN or a failover timeout. The old framework ID cannot be reused, so the
 * scheduler registers as a new framework after a delay. Reservations and volumes are kept, because the role owns them.
 */
export interface Removal {
  readonly frameworkId: string | null;
  /** The master's error message. */
  readonly message: string;
  /** The number of removals within {@link REMOVAL_WINDOW_MS}, including this removal. */
  readonly count: number;
  /** Milliseconds until the scheduler registers again. */
  readonly pauseMs: number;
}

/**
 * The delay before a removed framework registers again. Meanwhile, agents kill the old tasks, which still use the
 * volumes.
 */
const PAUSE_FIRST_MS = 1_000;
/** The delay before registering after a second removal. It is longer because repeated removals look deliberate. */
const PAUSE_AGAIN_MS = 10_000;
const PAUSE_MAX_MS = 600_000;
const REMOVAL_WINDOW_MS = 3_600_000;

/** Returns the times at which the framework was removed during the last hour, with `nowMs` appended. */
export function recentRemovals(removedAtMs: readonly number[], nowMs: number): readonly number[] {
  return [...removedAtMs.filter((atMs) => nowMs - atMs < REMOVAL_WINDOW_MS), nowMs];
}

export function pauseAfter(count: number): number {
  return count === 1 ? PAUSE_FIRST_MS : backoffMs(count - 1, PAUSE_AGAIN_MS, PAUSE_MAX_MS);
}

export function describeRemoval({ frameworkId, pauseMs, count }: Removal): string {
  const again = count === 1 ? '' : ` (${count} removals within an hour)`;
  const seconds = Math.round(pauseMs / 1000);
  return `Mesos has removed framework ${frameworkId ?? '(unknown ID)'}${again}; registering again in ${seconds} s`;
}
