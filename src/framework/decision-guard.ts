import { backoffMs } from '../base/backoff.ts';
import type { Clock, Logger } from '../base/ports.ts';
import { type Proposal, violationOf } from '../reconcile/decision-checks.ts';
import type { TakenCommands } from './command-queue.ts';
import type { Monitor } from './view/monitor.ts';

/** Refuses decisions that break an invariant. Only a bug makes such a decision, and doing nothing is safer. */
export interface DecisionGuard {
  /**
   * Resolves with `false` if the decision may be stored and carried out. If not, it logs the violation with the input of
   * the decision, rejects the commands of this pass, and resolves with `true` after a pause that grows each time.
   */
  refuses(proposal: Proposal, commands: TakenCommands, signal: AbortSignal): Promise<boolean>;
}

/** The pause after a decision that was refused. */
const REFUSED_FIRST_MS = 1_000;
const REFUSED_MAX_MS = 60_000;
/** Of the record, and of what was observed, no more is logged. */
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
      log.error('a decision was refused because it breaks an invariant', { violation, waitMs, ...input });
      const message = `the scheduler changes nothing, because its decision would break an invariant (${violation})`;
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

/** Writes maps and sets as JSON can, and leaves out cluster tokens: no value of that name is logged. */
function toPlain(key: string, value: unknown): unknown {
  if (key === 'token') return undefined;
  if (value instanceof Map) return Object.fromEntries(value);
  return value instanceof Set ? [...value] : value;
}
