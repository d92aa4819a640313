import { joinMessages, type Message, type Part, Sentences } from '../base/message.ts';
import { quote } from '../base/shell-quote.ts';
import type { PublishedView } from '../protocol/api/view.ts';
import type { NextStep } from './phrase.ts';

/* Fits what to do about a problem to one cluster. */

export interface Step extends NextStep {
  /** What follows the command: the problem's slot, or the option that names the Mesos master. */
  readonly argument?: 'slot' | 'master';
}

/** The remedies come first, because the step's advice leads up to its command. */
export function stepFor(
  view: PublishedView,
  slot: string | null,
  remedies: readonly Message[],
  step: Step,
): NextStep {
  const awaitedUpdate = view.plans.find(({ name }) => name === 'update')?.command;
  const fitted = remedies.map((remedy) => fitRemedy(remedy, awaitedUpdate));
  return {
    advice: joinMessages([...fitted, step.advice], ' '),
    command: commandText(step, slot, view.mesos.master),
  };
}

/**
 * Puts options between backticks, like the names of commands.
 * @param awaitedUpdate only the plan knows whether the update needs `--force`, or must be resumed instead of started
 */
export function fitRemedy(remedy: Message, awaitedUpdate = 'update start'): Message {
  if (typeof remedy === 'string') return remedy;

  const fit = (part: Part): Part => {
    if (typeof part === 'string') return part;
    if ('option' in part) return { ...part, isCode: true };
    return 'commandName' in part && part.commandName === 'update start'
      ? { commandName: awaitedUpdate }
      : part;
  };
  return new Sentences(remedy.parts.map(fit));
}

export function commandText({ command, argument }: Step, slot: string | null, master: string | null): string {
  if (argument === 'slot') return `${command} ${quote(slot ?? '')}`;
  return argument === 'master' && master !== null ? `${command} --master ${quote(master)}` : command;
}
