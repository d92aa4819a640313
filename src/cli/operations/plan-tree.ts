import { printableAll } from '../../base/printable-text.ts';
import type { PublishedPlan } from '../../protocol/api/view.ts';
import { withOwnCommands } from '../common/dcos-mode.ts';

/** Renders a plan as the DC/OS CLI does: a tree of phases and steps, followed by any errors. */
export function planTree(published: PublishedPlan): string {
  const plan = printableAll(published);
  const { phases, errors, paused } = plan;
  const lines = [`${plan.name} (${plan.strategy} strategy) (${plan.status})`];
  for (const [at, phase] of phases.entries()) {
    const isLast = at === phases.length - 1;
    lines.push(`${isLast ? '└─' : '├─'} ${phase.name} (${phase.strategy} strategy) (${phase.status})`);
    for (const [index, { name, status, message }] of phase.steps.entries()) {
      const branch = index === phase.steps.length - 1 ? '└─' : '├─';
      const isObvious = status === 'COMPLETE' && name.startsWith(message);
      lines.push(`${isLast ? ' ' : '│'}  ${branch} ${name} (${status})${isObvious ? '' : `: ${message}`}`);
    }
  }
  if (paused !== undefined) {
    lines.push('', `Paused by ${paused.by} since ${new Date(paused.atMs).toISOString()}`);
  }
  if (errors.length > 0) lines.push('', 'Errors:', ...errors.map((error) => `- ${error}`));
  return lines.map((line) => `${withOwnCommands(line)}\n`).join('');
}
