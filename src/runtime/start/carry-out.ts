import { describeError } from '../../base/errors.ts';
import { printable } from '../../base/printable-text.ts';
import { SetupError } from '../setup/setup.ts';
import { shownValue } from './changes.ts';
import { type Plan, revertsAfter } from './plan.ts';
import type { Exit, Step } from './platform.ts';
import { say } from './programs.ts';
import { apply, when } from './steps.ts';

export function unlessRefused(plan: Plan | SetupError): Plan {
  if (plan instanceof SetupError) throw plan;
  return plan;
}

function summaryOf({ service, reasons }: Plan): readonly string[] {
  return [
    ...service.notes.map((note) => `warning: ${note}`),
    reasons.length === 0
      ? `No restart of ${service.name}: nothing differs.`
      : `Start or restart ${service.name}:`,
    ...reasons.map((reason) => `  ${reason}`),
  ];
}

/** @param edits what is changed in the directory */
export function printPlan(plan: Plan, edits: readonly Step[]): void {
  const steps = [...plan.steps, ...edits, ...plan.service.tidy].map(({ text }) => `  would ${text}`);
  for (const line of [...summaryOf(plan), ...steps]) process.stdout.write(`${printable(line)}\n`);
}

export const isExit = (result: object): result is Exit => 'report' in result;

/**
 * Applies a plan, and resolves with the proof that the service works.
 * @param verify rejects if it can tell neither, and then nothing is taken back
 * @param advice is added if the process exits
 */
export async function carryOut<Proof extends object>(
  plan: Plan,
  verify: (values: 'new' | 'former') => Promise<Proof | Exit>,
  advice: readonly string[] = [],
): Promise<Proof> {
  const { service } = plan;
  say(summaryOf(plan).join('\n'));
  await apply(plan.steps);
  const formerValues = when(
    service.changes.length > 0,
    'The former values were:',
    ...service.changes.map(({ name, before }) => `  ${name}: ${shownValue(name, before)}`),
  );
  const result = await verify('new').catch((error: unknown) => {
    for (const line of formerValues) say(line);
    throw error;
  });
  if (!isExit(result)) {
    await apply(service.tidy);
    return result;
  }
  const revert = async (): Promise<string> => {
    await apply(service.revert);
    const again = await verify('former');
    return isExit(again)
      ? `They were put back, and it fails with them too:\n${again.report}`
      : 'It runs with them again. The directory still has the new ones.';
  };
  const outcome = revertsAfter(plan, result)
    ? await revert().catch((error: unknown) => `Going back to them has failed: ${describeError(error)}`)
    : 'Nothing was put back.';
  const how = result.code === null ? 'has ended' : `has exited with ${result.code}`;
  throw new SetupError('not-serving', `${service.name} ${how}:\n${result.report}`, {
    hint: [...formerValues, outcome, ...advice, 'Correct the cause, and repeat your command.'].join('\n'),
  });
}
