import { problemsAt } from '../../assessment/assess.ts';
import { HEALTH_TONES } from '../../assessment/cluster-status.ts';
import { toneOf } from '../../assessment/problem-lines.ts';
import type { TimelineEvent } from '../../protocol/api/timeline.ts';
import type { PublishedView } from '../../protocol/api/view.ts';

/** Something that holds for a while, such as a warning. It has changed when the text of its event has changed. */
interface Condition {
  readonly event: TimelineEvent;
  /** What to say when it no longer holds. */
  readonly ending?: string;
  /** Whether it is an event however briefly it holds. */
  readonly isUrgent?: boolean;
  /** Of the conditions with this topic, only one in {@link REPEAT_MS} is an event. The others are steps. */
  readonly topic?: string | undefined;
}

/** Every start and every election passes through worrying states. Only one that lasts this long is an event. */
const SETTLE_MS = 4_000;
const REPEAT_MS = 6 * 3_600_000;

/** @returns a function to call with each status, which returns the conditions that have begun or ended. */
export function watchConditions(): (view: PublishedView, monotonicMs: number) => readonly TimelineEvent[] {
  const told = new Map<string, Condition>();
  let changedAtMs = new Map<string, number>();
  const topicAtMs = new Map<string, number>();
  const unlessRepeated = (condition: Condition, nowMs: number): Condition => {
    const { topic, event } = condition;
    if (topic === undefined) return condition;
    if (nowMs - (topicAtMs.get(topic) ?? -REPEAT_MS) < REPEAT_MS)
      return { ...condition, event: { ...event, level: undefined } };
    topicAtMs.set(topic, nowMs);
    return condition;
  };
  return (view, nowMs) => {
    const current = conditionsOf(view);
    const events: TimelineEvent[] = [];
    const unsettled = new Map<string, number>();
    for (const key of new Set([...told.keys(), ...current.keys()])) {
      const [was, is] = [told.get(key), current.get(key)];
      if (was?.event.text === is?.event.text) continue;
      const sinceMs = changedAtMs.get(key) ?? nowMs;
      if (nowMs - sinceMs < SETTLE_MS && is?.isUrgent !== true) unsettled.set(key, sinceMs);
      else if (is !== undefined) {
        const begun = unlessRepeated(is, nowMs);
        told.set(key, begun);
        events.push(begun.event);
      } else {
        told.delete(key);
        if (was?.ending !== undefined)
          events.push({
            slot: was.event.slot,
            text: was.ending,
            reason: `it was: ${was.event.reason}`,
            level: was.event.level && 'notice',
          });
      }
    }
    changedAtMs = unsettled;
    return events;
  };
}

const OUTAGES = {
  waiting: 'the scheduler sees no quorum, and waits',
  asking: 'the recovery needs an operator’s approval',
  stuck: 'the scheduler cannot recover the cluster',
};

function conditionsOf(view: PublishedView): ReadonlyMap<string, Condition> {
  const { health, members } = view;
  const { outlook } = view.recovery;
  const found = new Map<string, Condition>();
  for (const { slot, seat, problem, mesosState } of members) {
    // The activity log has the problems that Mesos reports.
    if (problem !== null && mesosState === 'TASK_RUNNING')
      found.set(`member ${seat}`, {
        event: { slot, text: 'has a problem', reason: problem, level: 'warning' },
      });
  }
  const { state, healthyVoters, voters } = health;
  if (state !== 'forming') {
    const reason = `${healthyVoters} of ${voters} voters are healthy`;
    const event = { slot: null, text: `the cluster is ${state}`, reason, level: HEALTH_TONES[state] };
    found.set('health', { event, isUrgent: state === 'quorum-lost' });
  }
  if (outlook !== null && outlook.state !== 'recovering') {
    const event = {
      slot: null,
      text: OUTAGES[outlook.state],
      reason: outlook.message,
      level: 'bad',
    } as const;
    found.set('outage', { event, isUrgent: outlook.state !== 'waiting' });
  }
  for (const problem of problemsAt(view, 'warnings')) {
    const { code, message, slot } = problem;
    const event = { slot, text: `warning ${code}`, reason: message, level: toneOf(problem) };
    // Such a warning, as of a slow disk, can come and go on every member all day.
    const topic = problem.bearsOn === 'service' && problem.level !== 'grave' ? code : undefined;
    found.set(`warning ${code} ${slot}`, { event, topic, ending: `the warning ${code} has ended` });
  }
  for (const { code, slot, message, level } of problemsAt(view, 'blocked')) {
    const event = { slot, text: `blocked by ${code}`, reason: message };
    // Most of what blocks the scheduler passes by itself, so it is only a step unless it endangers the data.
    const grave = { event: { ...event, level: 'bad' }, ending: `no longer blocked by ${code}` } as const;
    found.set(`${code} ${slot}`, level === 'grave' ? grave : { event });
  }
  return found;
}
