import type { Finding } from '../../assessment/problems.ts';
import type { PublishedMove } from '../../protocol/api/move.ts';
import { stageOf } from '../../protocol/record/move-stage.ts';
import { breachSinceCommit } from '../../reconcile/recovery/move-in.ts';
import { obstacleOf } from '../../reconcile/recovery/move-steps.ts';
import { latestAnswer } from '../../reconcile/recovery/old-etcd.ts';
import { expectedPauseMs, objectionToRehearsal } from '../../reconcile/recovery/rehearsal.ts';
import type { SchedulerSnapshot } from './snapshot.ts';

type Source = Pick<SchedulerSnapshot, 'record' | 'observation'>;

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
    old: old == null ? null : { clusterId: old.clusterId, version: old.version, revision: old.revision },
    proxies: proxies.map((proxy) => {
      const { id, address, connections, details } = proxy;
      const long = details && { waitingCalls: details.waitingCalls, streams: details.streams };
      return { id, address, connections, obstacle: obstacleOf(proxy), ...long };
    }),
    rehearsal: rehearsal && {
      ...rehearsal,
      pauseMs: expectedPauseMs(rehearsal, proxies),
      ...(outdated ? { outdated } : {}),
    },
  };
}

export function moveWarningsOf({ record, observation: seen }: Source): readonly Finding[] {
  const answer = seen && latestAnswer({ seen });
  if (record?.move?.state !== 'moved' || answer?.isRunning !== true) return [];
  const breach = answer.state && breachSinceCommit({ record }, answer.state);
  if (breach !== null)
    return [{ code: 'old-cluster-writable', message: `${breach}; what is written there never arrives here` }];
  const message = `the old cluster at ${record.move.from.join(',')} still serves old data and keeps leases alive`;
  return [{ code: 'old-cluster-runs', message }];
}
