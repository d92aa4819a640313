import { withDeadline } from '../base/deadline.ts';
import { withTls } from '../base/http-address.ts';
import type { Clock, Logger } from '../base/ports.ts';
import type { EtcdClient } from '../etcd/port.ts';
import type { PollResult } from './etcd-monitor.ts';

/** etcd refuses every write with "too many requests" while it has more committed entries than this to apply. */
const UNAPPLIED_MAX = 5_000n;
const REQUEST_MS_MAX = 2_000;

/**
 * etcd does not update its applied index when it installs a snapshot from the leader, but only with the next entry. If
 * no other member gets a write, this one therefore refuses writes forever, while all its reads pass. Listing the alarms
 * at the leader adds an entry and changes nothing.
 * @param hasTls whether this member serves TLS. A member that serves both schemes advertises only `http`.
 * @returns a function to call with each poll
 */
export function createAppliedIndexRepair(
  ports: {
    readonly clock: Clock;
    readonly log: Logger;
    readonly etcd: (url: string) => EtcdClient | Promise<EtcdClient>;
  },
  hasTls: boolean,
  signal: AbortSignal,
): (poll: PollResult) => void {
  const { clock, log } = ports;
  let lastApplied = '';
  let dueAtMs = Number.NEGATIVE_INFINITY;
  const addEntry = async (url: string): Promise<void> => {
    const client = await ports.etcd(hasTls ? withTls(url) : url);
    await withDeadline(clock, REQUEST_MS_MAX, signal, client.alarms).finally(() => client.close());
  };
  return ({ status: { raftIndex, raftAppliedIndex, leaderId }, members, confirmed }) => {
    const isStuck =
      raftAppliedIndex === lastApplied && BigInt(raftIndex) - BigInt(raftAppliedIndex) > UNAPPLIED_MAX;
    lastApplied = raftAppliedIndex;
    const url = members.find(({ id }) => id === leaderId)?.clientUrls[0];
    if (!isStuck || !confirmed || url === undefined || clock.monotonicMs() < dueAtMs) return;
    dueAtMs = clock.monotonicMs() + REQUEST_MS_MAX;
    log.info('adding a log entry, because the applied index is stale', { raftIndex, raftAppliedIndex });
    addEntry(url).catch((error: unknown) => log.warn('failed to add a log entry', { url, error }));
  };
}
