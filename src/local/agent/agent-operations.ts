import type { MasterToAgent } from '../messages/messages.ts';
import { applyToTotal, resourcesOf, volumesAmong } from '../resources/operations.ts';
import { type Agent, newUpdateUuid, pendingOperation } from './agent-state.ts';
import { volumePath } from './volumes.ts';

/**
 * Applies an operation to the agent's resources, and creates or removes volume directories as needed. Returns `false`
 * if the operation cannot be applied. Duplicate operations are ignored.
 */
export function applyOperation(
  agent: Agent,
  { frameworkId, operationUuid, operation }: Extract<MasterToAgent, { kind: 'apply-operation' }>,
): boolean {
  if (agent.operations.has(operationUuid)) return true;
  const result = applyToTotal(agent.total, operation);
  const problem = 'problem' in result ? result.problem : null;
  if ('resources' in result) agent.total = result.resources;
  const state = problem === null ? 'OPERATION_FINISHED' : 'OPERATION_FAILED';
  const statusUuid = newUpdateUuid(agent);
  const outcome = { frameworkId, operationUuid, operation, state, message: problem, statusUuid } as const;
  agent.operations.set(operationUuid, pendingOperation(outcome));
  agent.isChanged = true;
  if (problem !== null) return false;
  for (const volume of volumesAmong(resourcesOf(operation))) {
    const hostPath = volumePath(agent.workDirectory, volume);
    if (operation.type === 'CREATE') agent.outputs.push({ kind: 'create-volume', hostPath });
    if (operation.type === 'DESTROY') agent.outputs.push({ kind: 'remove-volume', hostPath });
  }
  return true;
}

export function acknowledgeOperation(agent: Agent, operationUuid: string): void {
  agent.isChanged = agent.operations.delete(operationUuid) || agent.isChanged;
}

/** Recreates any volume directories that were lost in a host failure. */
export function createMissingVolumes(agent: Agent): void {
  for (const volume of volumesAmong(agent.total)) {
    agent.outputs.push({ kind: 'create-volume', hostPath: volumePath(agent.workDirectory, volume) });
  }
}
