import type { Finding } from '../../assessment/problems.ts';
import { sentences } from '../../base/message.ts';
import type { PublishedMove } from '../../protocol/api/move.ts';
import { whyOtherOrigin } from '../../protocol/cluster-origin.ts';
import { isMoveAlarm, type Rehearsal } from '../../protocol/record/move.ts';
import { stageOf } from '../../protocol/record/move-stage.ts';
import { clusterOriginOf } from '../../protocol/record/origin.ts';
import { breachSinceCommit } from '../../reconcile/recovery/move-in.ts';
import { obstacleOf } from '../../reconcile/recovery/move-steps.ts';
import { latestAnswer } from '../../reconcile/recovery/old-etcd.ts';
import { expectedPauseMs, objectionToRehearsal } from '../../reconcile/recovery/rehearsal.ts';
import type { SchedulerSnapshot } from './snapshot.ts';

type Source = Pick<SchedulerSnapshot, 'record' | 'observation' | 'decision'>;

export function moveOf({ record, observation: seen }: Source): PublishedMove | undefined {
  if (record?.move === undefined) return undefined;
  const { from, rehearsal } = record.move;
  const old = (seen && latestAnswer({ seen }))?.state;
  const { kind } = stageOf(record.move, record.recovery);
  const proxies = seen?.recovery.proxies ?? [];
  const outdated =
    seen && rehearsal && kind === 'waiting' && objectionToRehearsal({ record, seen }, rehearsal);
  return {
    // A rehearsal changes nothing for the clients, and the view shows it as a recovery.
    state: kind === 'rehearsing' ? 'waiting' : kind,
    from,
    old:
      old == null || old.clusterId !== (record.move.clusterId ?? old.clusterId)
        ? null
        : { clusterId: old.clusterId, version: old.version, revision: old.revision },
    proxies: proxies.map((proxy) => {
      const { id, address, connections, details } = proxy;
      const long = details && { waitingCalls: details.waitingCalls, streams: details.streams };
      return { id, address, connections, obstacle: obstacleOf(proxy)?.toString() ?? null, ...long };
    }),
    rehearsal: rehearsal && {
      ...withoutKey(rehearsal),
      pauseMs: expectedPauseMs(rehearsal, proxies),
      ...(outdated ? { outdated: String(outdated) } : {}),
    },
  };
}

/** The name of a key is user data, and the view is public. */
function withoutKey({ largestKey: _, ...rehearsal }: Rehearsal): Omit<Rehearsal, 'largestKey'> {
  return rehearsal;
}

/** What is wrong with the cluster at `--move-from`, once ours has data (rules M5 and M9). */
export function moveWarningsOf({ record, observation: seen, decision }: Source): readonly Finding[] {
  const from = decision?.requests.oldTarget?.from;
  if (record === null || from === undefined || (record.move?.state ?? 'moved') !== 'moved') return [];
  const answer = seen && latestAnswer({ seen });
  const old = answer?.state ?? null;
  const origin = clusterOriginOf(record);
  const { clusterId } = record.epoch;
  const why = whyOtherOrigin({ origin, clusterId }, old === null ? [] : [old.clusterId]);
  if (why !== null) return [{ code: 'move-from-differs', message: `nothing moves: ${why}` }];
  if (answer?.isRunning !== true || old?.clusterId === clusterId) return [];
  const name = `the old cluster at ${from.join(',')}`;
  const unfenced = old === null || old.alarms.some(isMoveAlarm) ? null : `${name} is not read-only`;
  const breach = (old && breachSinceCommit({ record }, old)) ?? unfenced;
  if (breach === null)
    return [{ code: 'old-cluster-runs', message: `${name} still serves old data and keeps leases alive` }];
  const code = origin === undefined ? 'old-cluster-unfenced' : 'old-cluster-writable';
  return [{ code, message: sentences`${breach}; what is written there never arrives here` }];
}
