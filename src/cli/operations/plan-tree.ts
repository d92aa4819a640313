import { readPlanErrors } from '../../assessment/conditions.ts';
import { readMessage } from '../../base/message.ts';
import { printableAll } from '../../base/printable-text.ts';
import type { PublishedPlan } from '../../protocol/api/view.ts';
import { treeLines } from '../common/output.ts';
import { applyLines, forReader } from '../common/reader.ts';

/** Renders a plan as the DC/OS CLI does: a tree of phases and steps, followed by any errors. */
export function planTree(published: PublishedPlan): string {
  const plan = printableAll(published);
  const { phases, paused } = plan;
  const errors = readPlanErrors(plan);
  const heading = ({ name, strategy, status }: Pick<PublishedPlan, 'name' | 'strategy' | 'status'>): string =>
    `${name} (${strategy} strategy) (${status})`;
  const branches = phases.map((phase) => ({
    name: heading(phase),
    leaves: phase.steps.map(({ name, status, message, parts }) => {
      const isObvious = status === 'COMPLETE' && name.startsWith(message);
      return `${name} (${status})${isObvious ? '' : `: ${forReader(readMessage({ message, parts }))}`}`;
    }),
  }));
  const lines = treeLines(heading(plan), branches);
  if (paused !== undefined) {
    lines.push('', `Paused by ${paused.by} since ${new Date(paused.atMs).toISOString()}`);
  }
  if (errors.length > 0)
    lines.push('', 'Errors:', ...errors.map((error) => `- ${forReader(error)}`), ...applyLines(errors));
  return lines.map((line) => `${line}\n`).join('');
}
