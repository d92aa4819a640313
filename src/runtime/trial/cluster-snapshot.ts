import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { createEtcdClient } from '../../etcd/client.ts';
import type { PublishedMember, PublishedView } from '../../protocol/api/view.ts';
import type { EtcdMember } from '../../protocol/member-status.ts';

const WAIT_MS_MAX = 45_000;
const POLL_MS = 50;
const REQUEST_TIMEOUT_MS = 2_000;

export interface ClusterSource {
  readonly clock: Clock;
  readonly view: (signal: AbortSignal) => Promise<PublishedView>;
}

export interface Snapshot {
  readonly view: PublishedView;
  /** The member list as reported by etcd. */
  readonly listed: readonly EtcdMember[];
}

export async function takeSnapshot(source: ClusterSource, signal: AbortSignal): Promise<Snapshot> {
  const view = await source.view(signal);
  return { view, listed: await listMembers(source, view, signal) };
}

/**
 * Waits until every slot has a healthy voter whose client DNS name is published.
 * @param waitForCleanup if true, also waits until replaced members are removed and their reservations are released
 */
export async function awaitHealthy(
  source: ClusterSource,
  signal: AbortSignal,
  waitForCleanup = true,
): Promise<Snapshot> {
  let last: Snapshot | null = null;
  await until(source.clock, signal, 'all members to be healthy', async () => {
    last = await takeSnapshot(source, signal);
    const { view, listed } = last;
    const healthy = view.members.filter((member) => member.role === 'voter' && member.healthy);
    const named = healthy.filter((member) => member.nameTask?.mesosState === 'TASK_RUNNING');
    const isHealthy = view.health.state === 'healthy' && view.intent === null && named.length === view.size;
    const isTidy = view.members.length === view.size && listed.length === view.size;
    return isHealthy && (isTidy || !waitForCleanup);
  });
  return last ?? (await takeSnapshot(source, signal));
}

/** Returns the member list from the first member that completes a linearizable read. */
async function listMembers(
  { clock }: ClusterSource,
  view: PublishedView,
  signal: AbortSignal,
): Promise<readonly EtcdMember[]> {
  let failure: unknown = new Error('the scheduler has not published any client endpoints');
  for (const url of view.endpoints.client) {
    const client = createEtcdClient({ url }, clock);
    try {
      return await withDeadline(clock, REQUEST_TIMEOUT_MS, signal, async (limit) => {
        await client.confirmQuorum(limit);
        return await client.members(limit);
      });
    } catch (error) {
      failure = error;
    } finally {
      client.close();
    }
  }
  throw failure;
}

/** Polls the member list, and records all learners and the highest number of voters. */
export function watchMembership(source: ClusterSource, signal: AbortSignal) {
  const ended = new AbortController();
  const learners = new Set<string>();
  let votersMax = 0;
  const watching = (async () => {
    while (!ended.signal.aborted && !signal.aborted) {
      const { listed } = await takeSnapshot(source, signal).catch(() => ({ listed: [] }));
      votersMax = Math.max(votersMax, listed.filter((one) => !one.isLearner).length);
      for (const one of listed) if (one.isLearner) learners.add(one.id);
      await source.clock.sleep(POLL_MS, ended.signal);
    }
  })();
  return {
    learners,
    /** Stops polling and returns the highest voter count seen. */
    stop: async (): Promise<number> => {
      ended.abort();
      await watching;
      return votersMax;
    },
  };
}

/** Returns the member in a slot. If the slot has two members during a move, the voter is returned. */
export function memberAt(view: PublishedView, slot: string): PublishedMember {
  const seats = view.members.filter((member) => member.slot === slot);
  const member = seats.find(({ role }) => role === 'voter') ?? seats[0];
  if (member === undefined) throw new Error(`${slot} is missing from the scheduler’s member list`);
  return member;
}

export async function until(
  clock: Clock,
  signal: AbortSignal,
  what: string,
  condition: () => Promise<boolean>,
): Promise<void> {
  const endMs = clock.monotonicMs() + WAIT_MS_MAX;
  let failure: unknown = null;
  while (clock.monotonicMs() < endMs && !signal.aborted) {
    try {
      if (await condition()) return;
      failure = null;
    } catch (error) {
      failure = error;
    }
    await clock.sleep(POLL_MS, signal);
  }
  signal.throwIfAborted();
  const why = failure === null ? '' : `: ${describeError(failure)}`;
  throw new Error(`timed out after ${WAIT_MS_MAX / 1000} s waiting for ${what}${why}`);
}
