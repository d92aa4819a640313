import { startDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { OperatorClient } from '../../mesos/operator-client.ts';
import type { OperatorTask, OperatorTasks } from '../../mesos/operator-types.ts';
import { readLabels } from '../mesos/labels.ts';

/**
 * The Unix time (in seconds) at which a task outside this etcd cluster last used each port. Keyed by agent ID and port.
 * Recently used ports are avoided because clients of the old task may still connect to them.
 */
export type PortHistory = ReadonlyMap<string, ReadonlyMap<number, number>>;

export const NO_PORT_HISTORY: PortHistory = new Map();

/**
 * Builds the port history from the master's task list. The master keeps the last 1,000 tasks of each framework, even
 * after a teardown.
 * @param cluster the ID of this etcd cluster, whose tasks are skipped.
 */
export function portHistoryOf(tasks: OperatorTasks, cluster: string): PortHistory {
  const history = new Map<string, Map<number, number>>();
  const note = (task: OperatorTask, lastSeconds: number): void => {
    if (readLabels(task.labels)?.cluster === cluster) return;
    const ports = history.get(task.agent_id.value) ?? new Map<number, number>();
    for (const port of portsOf(task)) ports.set(port, Math.max(lastSeconds, ports.get(port) ?? 0));
    history.set(task.agent_id.value, ports);
  };
  for (const task of tasks.completed_tasks) note(task, task.statuses?.at(-1)?.timestamp ?? 0);
  // Include active tasks, because they may exit and free their ports before the history is refreshed.
  for (const task of [...tasks.tasks, ...tasks.unreachable_tasks, ...tasks.orphan_tasks]) {
    note(task, Number.POSITIVE_INFINITY);
  }
  return history;
}

function portsOf({ resources = [] }: OperatorTask): readonly number[] {
  return resources
    .filter(({ name }) => name === 'ports')
    .flatMap(({ ranges }) => ranges?.range ?? [])
    .flatMap(({ begin, end }) => Array.from({ length: end - begin + 1 }, (_, at) => begin + at));
}

/**
 * Asks the Mesos master which ports were recently used by tasks outside this cluster. New members avoid these ports.
 */
export interface PortHistoryWatch {
  /** Returns `null` if the history is missing, stale or still being fetched. Call `ask` to fetch it. */
  current(): PortHistory | null;
  ask(cluster: string, signal: AbortSignal): void;
}

export interface PortHistoryWatchOptions {
  readonly client: Pick<OperatorClient, 'getTasks'>;
  readonly clock: Clock;
  readonly log: Logger;
  readonly onChange: () => void;
}

/** How long the port history is cached. Refreshing it downloads tens of megabytes on a large Mesos cluster. */
const CACHE_TTL_MS = 60_000;
/** The timeout for fetching the port history. Placement continues after a timeout, as port collisions are rare. */
const FETCH_TIMEOUT_MS = 2_000;

export function createPortHistoryWatch(options: PortHistoryWatchOptions): PortHistoryWatch {
  const { client, clock, log, onChange } = options;
  let history = NO_PORT_HISTORY;
  let isFetching = false;
  let fetchedAtMs: number | null = null;

  const read = async (cluster: string, signal: AbortSignal): Promise<void> => {
    const deadline = startDeadline(clock, FETCH_TIMEOUT_MS, signal);
    try {
      history = portHistoryOf(await client.getTasks(deadline.signal), cluster);
    } catch (error) {
      log.debug('failed to fetch the port usage history from the master', {
        error: describeError(error),
      });
    } finally {
      deadline.release();
      [isFetching, fetchedAtMs] = [false, clock.monotonicMs()];
      onChange();
    }
  };

  return {
    current: () => {
      const isFresh = fetchedAtMs !== null && clock.monotonicMs() - fetchedAtMs < CACHE_TTL_MS;
      return isFresh && !isFetching ? history : null;
    },
    ask: (cluster, signal) => {
      if (isFetching) return;
      isFetching = true;
      void read(cluster, signal);
    },
  };
}
