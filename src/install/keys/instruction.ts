import { quote } from '../../base/shell-quote.ts';
import { deliverCommand } from '../../protocol/delivered-keys.ts';
import type { Setup } from '../setup/setup.ts';
import { deliveryScriptOf, packCommandOf } from './agent-scripts.ts';
import { type AgentKeys, isForAgents, readSchedulerKeys } from './key-sets.ts';

/** Tells how a new directory's keys reach the agents. The loop tries every agent, and fails if any of them has failed. */
export async function deliveryLines(setup: Setup): Promise<readonly string[]> {
  const { set } = await readSchedulerKeys(setup);
  if (!isForAgents(set)) return [];

  return [
    `Deliver the keys to the agents: ${deliverCommand(setup.directory)}`,
    'To do the same by hand, limit the scheduler to four agents (docs/keys.md), set AGENTS to their SSH addresses, and run:',
    '  failed=',
    `  for agent in \${AGENTS:?}; do`,
    ...`    ${commandOf(set)} || failed="$failed $agent"`.split('\n'),
    '    [ -z "$failed" ] || { echo "Not copied to:$failed" >&2; false; }',
    '  done',
  ];
}

function commandOf(set: AgentKeys): string {
  const script = deliveryScriptOf(set).map((line) => `      ${line}\n`);
  return `${packCommandOf(set)} | ssh "$agent" ${quote(`\n${script.join('')}    `)}`;
}
