import { SnapshotStream } from '../../backup/snapshot/snapshot-stream.ts';
import { alarmsIn } from '../../protocol/record/move.ts';
import type { OldAnswer, OldEtcdRequest, OldState, OldTarget } from '../../reconcile/recovery/requests.ts';
import { describeOldError, type OldEtcdPorts, type Reached, reachOld } from './old-members.ts';
import { surveyOld } from './old-survey.ts';
import type { Work } from './requested-work.ts';

/* Carries out what a scheduler asks of the old cluster of a move. */

const EVERY_MS = 2_000;
const URGENT_EVERY_MS = 250;

/** Repeats the request for as long as the passes make it. */
export function askingOld(ports: OldEtcdPorts, target: OldTarget, request: OldEtcdRequest): Work<OldAnswer> {
  const { clock } = ports;
  return async (publish, signal) => {
    let first: { readonly revision: string; readonly atMs: number } | null = null;
    while (!signal.aborted) {
      const heard = { isRunning: false };
      try {
        const member = await reachOld(ports, target, signal, heard);
        const read =
          request.reads === 'survey'
            ? await surveyOld(ports, { ...target, ...request, first: member }, signal)
            : await carryOut(member, request, signal);
        const atMs = clock.monotonicMs();
        // A linearizable read on any member shows what was carried out, so one that has stalled since is passed over.
        const { clusterId, version, revision, errors } = (await reachOld(ports, target, signal)).status;
        first ??= { revision, atMs };
        const since = { revision: first.revision, ageMs: atMs - first.atMs };
        const state = { clusterId, version, revision, alarms: alarmsIn(errors), first: since, ...read };
        if (!signal.aborted) publish({ ...request, ...heard, atMs, state });
      } catch (error) {
        const problem = `the old cluster cannot be used: ${describeOldError(error)}`;
        if (!signal.aborted)
          publish({ ...request, ...heard, atMs: clock.monotonicMs(), state: null, problem });
      }
      await clock.sleep(request.isUrgent ? URGENT_EVERY_MS : EVERY_MS, signal);
    }
  };
}

async function carryOut(
  { client }: Reached,
  { raise, lift = [], reads }: OldEtcdRequest,
  signal: AbortSignal,
): Promise<Pick<OldState, 'users'>> {
  if (raise !== undefined) await client.raiseAlarm(raise, 'CORRUPT', signal);
  for (const alarm of lift) await client.disarm(alarm, 'CORRUPT', signal);
  if (reads === undefined) return {};
  const users = await client.authState(signal);
  return { users: users && { ...users, revision: String(users.revision) } };
}

/** A member that has completed a linearizable read has applied the alarm, so its snapshot is taken under it. */
export async function* oldSnapshot(
  ports: OldEtcdPorts,
  target: OldTarget,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void, undefined> {
  const { client, status } = await reachOld(ports, target, signal);
  const snapshot = new SnapshotStream({ client, status, clock: ports.clock }, signal);

  try {
    yield* snapshot.parts();
  } finally {
    snapshot.close();
  }
}
