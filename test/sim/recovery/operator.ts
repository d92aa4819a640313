import { nextStepOf } from '../../../src/assessment/outage-status.ts';
import { assert } from '../../../src/base/assert.ts';
import type { SourceChoice } from '../../../src/protocol/record/recovery.ts';
import { commandOf, meetCondition, type Status } from './advice.ts';
import type { Stage } from './disaster.ts';

/** An operator who does what `status` advises in an outage, and nothing else. Call the methods regularly. */
export interface Operator {
  /** Follows the advice. Throws if the scheduler refuses its own advice, or keeps giving the same in vain. */
  attend(): void;
  /** Follows the advice of an adoption that waits for members which were never added. */
  attendAdoption(): void;
  /** Whether `status` says that there is nothing to recover from, although everything has been brought back. */
  readonly hasGivenUp: boolean;
  /** Discards the old disks that the scheduler keeps for an operator, and those that no longer exist. */
  tidyUp(): void;
}

const REACTION_MS = 5_000;
/** Longer than all timeouts of a disaster, so that the scheduler does everything that it can do alone. */
export const PATIENCE_MS = 60_000;
/** How often the same advice may be followed in one outage. Complications can cancel a few recoveries. */
const REPEATS_MAX = 4;

/** @param override the `--source` that is added to the first approval against the advice, if it is offered */
export function createOperator(stage: Stage, override: SourceChoice | null = null): Operator {
  const { world } = stage;
  const { clock } = world;
  const followed = new Map<string, number>();
  let shown = { text: '', sinceMs: 0 };
  let actedAtMs = Number.NEGATIVE_INFINITY;
  let refusal: { readonly key: string; readonly message: string } | null = null;
  let source = override;
  let hasGivenUp = false;
  const isReady = (): boolean => clock.monotonicMs() - actedAtMs >= REACTION_MS;

  const readStatus = (): Status | null => {
    const view = world.view();
    const outlook = view?.recovery.outlook ?? null;
    if (view === null || outlook === null) return null;

    const { advice, command } = nextStepOf(view, outlook);
    return { outlook, advice: String(advice), command };
  };
  const keyOf = ({ outlook, advice, command }: Status): string => `${outlook.outage} ${advice} ${command}`;

  const follow = (status: Status): void => {
    const { outlook, advice } = status;
    world.story.add('operator', `reads: ${advice} ${status.command}`, outlook.message);
    // Masters come back by themselves. Until one has, the advice has not been followed.
    if (advice.includes('Bring a Mesos master back first')) return;
    const times = followed.get(keyOf(status)) ?? 0;
    const quoted = `"${advice} ${status.command}"`;
    assert(times < REPEATS_MAX, `advice violated: ${quoted} was followed ${times} times: ${outlook.message}`);
    const isAllBack = times > 0 && !world.hosts.some((host) => world.isOff(host) || world.isMarkedGone(host));
    hasGivenUp = isAllBack && outlook.state === 'stuck' && advice.includes('nothing to recover from');
    const command = meetCondition(stage, status) === 'run' ? commandOf(status, source) : null;
    if (command === null) {
      followed.set(keyOf(status), times + 1);
      shown = { ...shown, sinceMs: clock.monotonicMs() };
      return;
    }
    world.send(command, ({ outcome, message }) => {
      followed.set(keyOf(status), times + 1);
      if (outcome === 'refused')
        refusal = { key: keyOf(status), message: `${quoted} is refused: ${message}` };
      else if (command.kind === 'recover') source = null;
    });
  };

  /** A refusal is fair if the situation has changed since the advice was read. Then the advice changes too. */
  const checkRefusal = (): void => {
    if (refusal === null) return;
    const status = readStatus();
    assert(status === null || keyOf(status) !== refusal.key, `advice violated: ${refusal.message}`);
    refusal = null;
  };

  return {
    attend: () => {
      const outlook = world.outlook();
      const nowMs = clock.monotonicMs();
      const text = `${outlook?.outage} ${outlook?.state}`;
      if (text !== shown.text) shown = { text, sinceMs: nowMs };
      if (!isReady()) return;
      checkRefusal();
      if (outlook === null) return;
      if (nowMs - shown.sinceMs < (outlook.state === 'asking' ? REACTION_MS : PATIENCE_MS)) return;
      actedAtMs = nowMs;
      const status = readStatus();
      if (status !== null) follow(status);
    },
    attendAdoption: () => {
      if (world.blocked().some(({ message }) => message.includes('If they were never added')))
        world.takeBackScaleUp();
    },
    get hasGivenUp() {
      return hasGivenUp;
    },
    tidyUp: () => {
      if (!isReady()) return;
      const { oldDisks = [], keptOldData = [] } = world.record() ?? {};
      const unwanted = oldDisks.filter(
        ({ seat, state }) =>
          state === 'kept' || (state === 'unread' && world.agentIdOf(seat.host) !== seat.agentId),
      );
      for (const seat of [...unwanted.map((disk) => disk.seat.id), ...keptOldData]) {
        actedAtMs = clock.monotonicMs();
        world.send({ kind: 'discard-disk', seat, by: 'operator' });
      }
    },
  };
}
