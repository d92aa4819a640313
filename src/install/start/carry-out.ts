import { describeError } from '../../base/errors.ts';
import { printable } from '../../base/printable-text.ts';
import { eraseWaitingLine } from '../../runtime/log/waiting-line.ts';
import { SetupError } from '../setup/setup.ts';
import { shownValue } from './changes.ts';
import { describeDifferences } from './differences.ts';
import { explainNoRevert, type Plan, revertsAfter, withdrawsAfter } from './plan.ts';
import type { Exit, Step } from './platform.ts';
import { say } from './programs.ts';
import { apply } from './steps.ts';
import type { Waiter } from './waiting.ts';

export function unlessRefused(plan: Plan | SetupError): Plan {
  if (plan instanceof SetupError) throw plan;
  return plan;
}

function summaryOf({ service, reasons }: Plan): readonly string[] {
  const { name, notes, live = [] } = service;
  let heading = `No restart of ${name}: nothing differs.`;
  if (live.length > 0) heading = `No restart of ${name}, which picks this up as it runs:`;
  if (reasons.length > 0) heading = `Start or restart ${name}:`;

  return [
    ...notes.map((note) => `warning: ${note}`),
    heading,
    ...describeDifferences([...reasons, ...live]).map((difference) => `  ${difference}`),
  ];
}

/** @param edits what is changed in the directory */
export function printPlan(plan: Plan, edits: readonly Step[]): void {
  const steps = [...plan.steps, ...edits, ...plan.service.tidy].map(({ text }) => `  would ${text}`);
  eraseWaitingLine();
  for (const line of [...summaryOf(plan), ...steps]) process.stdout.write(`${printable(line)}\n`);
}

export const isExit = (result: object): result is Exit => 'report' in result;

/**
 * Applies a plan, and resolves with the proof that the service works.
 * @param verify rejects with `files-differ` to refuse the new process. After any other rejection, it is not known
 * whether the process works, and nothing is taken back.
 * @param adviceFor is added if the process exits
 */
export async function carryOut<Proof extends object>(
  plan: Plan,
  verify: (values: 'new' | 'former') => Promise<Proof | Exit>,
  waiter: Waiter,
  adviceFor: (exit: Exit, isDown: boolean) => readonly string[] = () => [],
): Promise<Proof> {
  const { service } = plan;
  say(summaryOf(plan).join('\n'));
  await apply(plan.steps, waiter);

  const result = await verify('new').catch(async (error: unknown) => {
    if (error instanceof SetupError && error.code === 'files-differ')
      throw await refuse(plan, error, verify, waiter);
    for (const line of formerValuesOf(plan)) say(line);
    throw error;
  });
  if (!isExit(result)) {
    await apply(service.tidy, waiter);
    return result;
  }

  let outcome: Outcome = {
    text: ['Nothing was put back.', ...explainNoRevert(plan, result)].join(' '),
    isDown: true,
  };
  if (withdrawsAfter(plan, result)) outcome = await withdraw(plan, waiter);
  else if (revertsAfter(plan, result)) outcome = await revert(plan, verify, waiter);
  if (outcome.isDown && plan.mayRevertUnit) outcome = await revertUnit(plan, result, outcome, verify, waiter);

  const hint = [
    ...formerValuesOf(plan),
    outcome.text,
    ...adviceFor(result, outcome.isDown),
    'Correct the cause, and repeat your command.',
  ];
  throw new SetupError('not-serving', `${service.name} ${describeEnd(result)}:\n${result.report}`, {
    hint: hint.join('\n'),
  });
}

type Verify = (values: 'new' | 'former') => Promise<object>;

/** What has become of a service whose new process does not work. */
interface Outcome {
  readonly text: string;
  /** Whether the directory's service is known to have no working process now. */
  readonly isDown: boolean;
}

function describeEnd({ code, unlaunched }: Exit): string {
  if (unlaunched !== undefined) return 'was not launched';
  return code === null ? 'has ended' : `has exited with ${code}`;
}

function formerValuesOf({ service: { changes } }: Plan): readonly string[] {
  if (changes.length === 0) return [];
  return [
    'The former values were:',
    ...changes.map(({ name, before }) => `  ${name}: ${shownValue(name, before)}`),
  ];
}

/** Takes back a process that runs with the wrong files, and returns the error that says so. */
async function refuse(plan: Plan, error: SetupError, verify: Verify, waiter: Waiter): Promise<SetupError> {
  if (plan.withdraw.length === 0 && !plan.mayRevert) return error;

  const { text } =
    plan.withdraw.length > 0 ? await withdraw(plan, waiter) : await revert(plan, verify, waiter);
  return new SetupError(error.code, error.message, {
    hint: [...formerValuesOf(plan), text, error.hint].join('\n'),
  });
}

async function withdraw({ service, withdraw: steps }: Plan, waiter: Waiter): Promise<Outcome> {
  try {
    await apply(steps, waiter);
  } catch (error) {
    return { text: `It could not be taken back: ${describeError(error)}`, isDown: false };
  }
  const text = service.changes.length > 0 ? 'They were put back.' : 'It was removed again.';
  return { text, isDown: false };
}

async function revert({ service }: Plan, verify: Verify, waiter: Waiter): Promise<Outcome> {
  try {
    await apply(service.revert, waiter);
    const again = await verify('former');
    if (isExit(again))
      return { text: `They were put back, and it fails with them too:\n${again.report}`, isDown: true };
  } catch (error) {
    return { text: `Going back to them has failed: ${describeError(error)}`, isDown: false };
  }
  return { text: 'It runs with them again. The directory still has the new ones.', isDown: false };
}

/** A unit holds no data and no credential, so it may go back after any exit. */
async function revertUnit(
  plan: Plan,
  exit: Exit,
  ofValues: Outcome,
  verify: Verify,
  waiter: Waiter,
): Promise<Outcome> {
  const steps = plan.service.revertUnit?.(exit) ?? [];
  if (steps.length === 0) return ofValues;

  const hasFormerValues = revertsAfter(plan, exit);
  const outcome = (text: string, isDown: boolean): Outcome => ({
    text: hasFormerValues ? `${ofValues.text}\n${text}` : text,
    isDown,
  });
  try {
    await apply(steps, waiter);
    const again = await verify(hasFormerValues ? 'former' : 'new');
    if (isExit(again)) return outcome(`It fails with its former unit too:\n${again.report}`, true);
  } catch (error) {
    return outcome(`Going back to its former unit has failed: ${describeError(error)}`, false);
  }
  return outcome(`It runs with its former unit again. See systemctl cat ${plan.service.name}`, false);
}
