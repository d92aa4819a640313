import { seatsOf } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { type Facts, freshStatus } from '../pass.ts';

/**
 * Returns the IDs of the agents that a recovery has given up while Mesos still calls their tasks running. Mesos goes on
 * offering such an agent, also after the new epoch has begun, and a task that is launched there never starts. An agent is
 * back once it has reported the end of that task, or the task's supervisor responds.
 */
export function deadAgentsOf(facts: Facts): readonly string[] {
  const { record, seen } = facts;
  const recoveries = [...record.recoveries, ...(record.recovery === null ? [] : [record.recovery])];
  const wasGivenUp = ({ id, launchedAtMs }: Seat): boolean =>
    recoveries.some(
      ({ openedAtMs, members }) =>
        launchedAtMs <= openedAtMs && members.some(({ seat, missing }) => seat === id && missing),
    );
  const seemsToRun = ({ task, taskEnd }: Seat): boolean =>
    taskEnd === null && (seen.mesos.tasks.get(task)?.kind ?? 'alive') === 'alive';

  return seatsOf(record)
    .filter((seat) => wasGivenUp(seat) && seemsToRun(seat) && freshStatus(facts, seat) === null)
    .map(({ agentId }) => agentId);
}
