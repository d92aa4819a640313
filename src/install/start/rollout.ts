import { hasAllMembers } from '../../assessment/conditions.ts';
import { formatDuration, MINUTE_MS } from '../../base/duration.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { OPTIONS_FILE } from '../../protocol/options/directory-options.ts';
import { SetupError } from '../setup/setup.ts';
import type { Answer, Platform } from './platform.ts';
import { when } from './steps.ts';
import { FOR_ANSWER, POLL_MS } from './verify.ts';
import type { Waiter } from './waiting.ts';

/* The members get the directory's options and size only after the scheduler has. */

/** Seven members with 8 GiB each may have to be copied to other agents. */
const ROLLOUT_MS_MAX = 120 * MINUTE_MS;

/** `scale` outlasts the option, so the two can differ although the scheduler has the directory's values. */
export function sizeWarnings(size: number | null, view: PublishedView): readonly string[] {
  return when(
    size !== null && size !== view.size,
    `warning: the cluster has the size ${view.size}, but ${OPTIONS_FILE} has ${size}. A restore would use that, so set "cluster-size" to ${view.size}, or scale back.`,
  );
}

/** Resolves once all members serve with the scheduler's options. Rejects if that needs an operator, or takes too long. */
export async function awaitRollout(
  scheduler: Pick<Platform, 'look' | 'command'>,
  waiter: Waiter,
): Promise<Answer> {
  const { clock } = waiter;
  const report = waiter.createReport();
  const unfinished = (why: string, words: string): SetupError =>
    new SetupError('step-failed', `the scheduler has the directory’s options, but ${why}`, {
      hint: `Next: ${scheduler.command(...words.split(' ')).typed}`,
    });

  const endMs = clock.monotonicMs() + ROLLOUT_MS_MAX;
  for (; clock.monotonicMs() < endMs; await clock.sleep(POLL_MS)) {
    const sighting = await waiter.wait(FOR_ANSWER, scheduler.look());
    if (sighting.state !== 'answers') {
      report([FOR_ANSWER]);
      continue;
    }

    const step = operatorsStepIn(sighting.view);
    if (step !== null) throw unfinished('the members’ update waits for you', step);

    const left = workLeftIn(sighting.view);
    if (left === null) return sighting;
    report([left]);
  }
  throw unfinished(
    `the members do not have them after ${formatDuration(ROLLOUT_MS_MAX)}`,
    'status --warnings',
  );
}

function operatorsStepIn({ plans, members }: PublishedView): string | null {
  const update = plans.find(({ name }) => name === 'update');
  if (update === undefined || update.status === 'COMPLETE') return null;

  if (update.command != null) return update.command;
  if (update.status === 'ERROR' || update.paused !== undefined) return 'update status';

  // No member restarts while another is paused.
  const paused = members.find((member) => member.paused !== null);
  return paused === undefined ? null : `member resume ${paused.slot}`;
}

function workLeftIn(view: PublishedView): string | null {
  const { plans, disruption } = view;
  if (disruption !== null) return `for ${disruption.slot}: ${disruption.reason}`;
  if (plans.some(({ name, status }) => name === 'update' && status !== 'COMPLETE'))
    return 'for the members’ update';

  return hasAllMembers(view) ? null : 'for all members to be healthy voters';
}
