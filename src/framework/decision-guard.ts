import { backoffMs } from '../base/backoff.ts';
import type { Clock, Logger } from '../base/ports.ts';
import { type Proposal, violationOf } from '../reconcile/decision-checks.ts';
import type { TakenCommands } from './command-queue.ts';
import type { Monitor } from './view/monitor.ts';

/** Blocks decisions that violate an invariant. Such a decision indicates a bug, so it is safer to do nothing. */
export interface DecisionGuard {
  /**
   * Resolves with `false` if the decision of this pass is safe to store and execute. If the decision violates an
   * invariant, this method logs the violation and rejects `commands`. It then waits for a backoff delay and resolves
   * with `true`.
   */
  refuses(proposal: Proposal, commands: TakenCommands, signal: AbortSignal): Promise<boolean>;
}

/** The first and the maximum backoff delay after a pass is rejected for violating an invariant. */
const REFUSED_FIRST_MS = 1_000;
const REFUSED_MAX_MS = 60_000;
/** The maximum length of each input (cluster record or observed state) that is logged with a rejected decision. */
const INPUT_CHARS_MAX = 200_000;

export function createDecisionGuard(options: {
  readonly clock: Clock;
  readonly log: Logger;
  readonly monitor: Pick<Monitor, 'onRefusal'>;
}): DecisionGuard {
  const { clock, log, monitor } = options;
  let refusals = 0;
  let lastViolation: string | null = null;
  return {
    async refuses(proposal, commands, signal) {
      const violation = violationOf(proposal);
      const isRepeated = violation === lastViolation;
      lastViolation = violation;
      if (violation === null) {
        refusals = 0;
        return false;
      }
      refusals += 1;
      const waitMs = backoffMs(refusals, REFUSED_FIRST_MS, REFUSED_MAX_MS);
      const input = isRepeated ? {} : inputOf(proposal);
      log.error('discarded planned changes that would break an invariant', { violation, waitMs, ...input });
      const message = `the scheduler is making no changes because its next step would break an invariant (${violation})`;
      commands.refused(message);
      monitor.onRefusal(`${message}. This is a bug: report it with the scheduler's log`);
      await clock.sleep(waitMs, signal);
      return true;
    },
  };
}

function inputOf({ before, seen }: Proposal): { readonly record: string; readonly observation: string } {
  return { record: textOf(before), observation: textOf(seen) };
}

function textOf(value: unknown): string {
  return JSON.stringify(value, toPlain).slice(0, INPUT_CHARS_MAX);
}

/** A JSON replacer that serializes maps and sets, and omits `token` fields to keep cluster tokens out of the log. */
function toPlain(key: string, value: unknown): unknown {
  if (key === 'token') return undefined;
  if (value instanceof Map) return Object.fromEntries(value);
  return value instanceof Set ? [...value] : value;
}
