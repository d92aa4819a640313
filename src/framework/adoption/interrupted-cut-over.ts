import { withDeadline } from '../../base/deadline.ts';
import { sentences } from '../../base/message.ts';
import { supervisorUrlOf } from '../../protocol/launch.ts';
import { pinOf } from '../../protocol/members-port.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import { stageOf } from '../../protocol/record/move-stage.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { quorumOf } from '../../reconcile/quorum.ts';
import { adoptedInstead, type FirstStart, type FirstStartInput, type OnWait } from './first-start.ts';

const ANSWER_MS_MAX = 3_000;
const RETRY_MS = 1_000;

/**
 * Like {@link adoptedInstead}, but the clients of an interrupted cut-over do not wait for Mesos (rule M4). If a majority of
 * the recorded members has never started, the record cannot have missed a cluster that has served.
 */
export async function checkStored(
  input: FirstStartInput,
  stored: ClusterRecord,
  signal: AbortSignal,
): Promise<FirstStart | null> {
  const stage = stored.move && stageOf(stored.move, stored.recovery);
  if (stage?.kind !== 'cutting-over' && stage?.kind !== 'aborting')
    return await adoptedInstead(input, stored, signal);
  const onStartWait: OnWait = (wait) => {
    const fence =
      'the old cluster may have the alarm of an interrupted cut-over. Before that is disarmed, Mesos or a majority of ' +
      'the supervisors must confirm that no new member has started';
    const message = wait === null ? fence : sentences`${fence}; ${wait.message}`;
    input.monitor?.onStartWait(stage.cutOver.isRaised ? { code: 'old-cluster-fenced', message } : wait);
  };
  onStartWait(null);
  const answered = new AbortController();
  const within = AbortSignal.any([signal, answered.signal]);
  return await Promise.race([
    adoptedInstead({ ...input, monitor: { onStartWait } }, stored, within),
    awaitUnstartedMajority(input, stored, within),
  ]).finally(() => answered.abort());
}

async function awaitUnstartedMajority(
  { ports: { clock, members } }: FirstStartInput,
  { seats, size }: ClusterRecord,
  signal: AbortSignal,
): Promise<null> {
  const isUnstarted = (seat: Seat): Promise<boolean> =>
    withDeadline(clock, ANSWER_MS_MAX, signal, (within) =>
      members.status(supervisorUrlOf(seat), null, within, pinOf(seat)),
    ).then(
      ({ task, identity }) => task === seat.task && identity === null,
      () => false,
    );
  for (;;) {
    const answers = await Promise.all(seats.map(isUnstarted));
    if (answers.filter(Boolean).length >= quorumOf(size)) return null;
    await clock.sleep(RETRY_MS, signal);
    signal.throwIfAborted();
  }
}
