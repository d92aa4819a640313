import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { runningClock } from '../../base/running-clock.ts';
import { alarmsIn, type Move } from '../../protocol/record/move.ts';
import type { OldAnswer, OldEtcdRequest, OldState } from '../../reconcile/recovery/requests.ts';
import type { OldMember, RecoveryPorts } from './recovery-ports.ts';
import type { Work } from './requested-work.ts';

/* Everything that a scheduler sends to the old cluster of a move. */

export interface OldEtcdPorts {
  readonly clock: Clock;
  readonly recovery: Pick<RecoveryPorts, 'oldMember'>;
}
type Target = Pick<Move, 'clusterId'> & { readonly from: readonly string[] };

/** An election of the old cluster takes less than this. */
const QUORUM_MS_MAX = 3_000;
const EVERY_MS = 2_000;
const URGENT_EVERY_MS = 250;
const ELECTIONS = [
  Buffer.from('/registry/leases/kube-system/'),
  Buffer.from('/registry/leases/kube-system0'),
] as const;

/** Repeats the request for as long as the passes make it. */
export function askingOld(ports: OldEtcdPorts, target: Target, request: OldEtcdRequest): Work<OldAnswer> {
  const { clock } = ports;
  return async (publish, signal) => {
    let first: { readonly revision: string; readonly atMs: number } | null = null;
    while (!signal.aborted) {
      const heard = { isRunning: false };
      try {
        const member = await reachOld(ports, target, signal, heard);
        const read = await carryOut(member, request, signal);
        const atMs = clock.monotonicMs();
        // A linearizable read on any member shows what was carried out, so one that has stalled since is passed over.
        const { clusterId, version, revision, errors } = (await reachOld(ports, target, signal)).status;
        first ??= { revision, atMs };
        const since = { revision: first.revision, ageMs: atMs - first.atMs };
        const state = { clusterId, version, revision, alarms: alarmsIn(errors), first: since, ...read };
        if (!signal.aborted) publish({ ...request, ...heard, atMs, state });
      } catch (error) {
        const problem = `the old cluster cannot be used: ${describeError(error)}`;
        if (!signal.aborted)
          publish({ ...request, ...heard, atMs: clock.monotonicMs(), state: null, problem });
      }
      await clock.sleep(request.isUrgent ? URGENT_EVERY_MS : EVERY_MS, signal);
    }
  };
}

async function carryOut(
  { client, status: { revision } }: Reached,
  { raise, lift = [], reads }: OldEtcdRequest,
  signal: AbortSignal,
): Promise<Pick<OldState, 'hashed' | 'users' | 'hasElections'>> {
  if (raise !== undefined) await client.raiseAlarm(raise, 'CORRUPT', signal);
  for (const alarm of lift) await client.disarm(alarm, 'CORRUPT', signal);
  if (reads === 'hash') return { hashed: { revision, ...(await client.hashKv(revision, signal)) } };
  if (reads === undefined) return {};
  const users = await client.authState(signal);
  const { keys } = await client.keySizes(ELECTIONS[0], 2, signal, ELECTIONS[1]);
  return { users: users && { ...users, revision: String(users.revision) }, hasElections: keys.length > 0 };
}

/** A member that has completed a linearizable read has applied the alarm, so its snapshot is taken under it. */
export async function* oldSnapshot(
  ports: OldEtcdPorts,
  target: Target,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void, undefined> {
  yield* (await reachOld(ports, target, signal)).client.snapshot(signal);
}

interface Reached {
  readonly client: OldMember;
  readonly status: Awaited<ReturnType<OldMember['status']>>;
}

/**
 * Returns the first member of the pinned cluster that has a quorum.
 * @param heard is told if any member of that cluster answers, with or without a quorum
 */
export async function reachOld(
  ports: OldEtcdPorts,
  { from, clusterId }: Target,
  signal: AbortSignal,
  heard = { isRunning: false },
): Promise<Reached> {
  const reach = async (url: string): Promise<Reached> => {
    const client = await ports.recovery.oldMember(url);
    const found = await withDeadline(runningClock(ports.clock), QUORUM_MS_MAX, signal, client.status);
    if (found.clusterId !== (clusterId ?? found.clusterId))
      throw new Error(`it belongs to the cluster ${found.clusterId}, not to ${clusterId}`);
    heard.isRunning = true;
    const status = await withDeadline(runningClock(ports.clock), QUORUM_MS_MAX, signal, async (within) => {
      await client.confirmQuorum(within);
      return await client.status(within);
    });
    return { client, status };
  };
  const tries = from.map((url) =>
    reach(url).catch((error: unknown) => Promise.reject(`${url}: ${describeError(error)}`)),
  );
  return await Promise.any(tries).catch(({ errors }: AggregateError) => {
    throw new Error(errors.slice(0, 3).join('; '));
  });
}
