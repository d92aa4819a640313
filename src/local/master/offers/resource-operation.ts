import type { Resource } from '../../../mesos/wire.ts';
import {
  applyOperation,
  applyToTotal,
  type ResourceOperation,
  resourcesOf,
  volumesAmong,
} from '../../resources/operations.ts';
import { formatResources } from '../../resources/resource-text.ts';
import { type Resources, reservationRole } from '../../resources/resources.ts';
import { operationRefusal } from '../access/authorization.ts';
import { pidOfAgent } from '../state/master-info.ts';
import { type Framework, type Master, OPERATIONS_MAX } from '../state/master-state.ts';
import { sendOperationStatus, sendToAgent } from '../state/sending.ts';
import { usedOn } from '../state/usage.ts';
import type { Acceptance } from './launch.ts';
import { idProblem } from './launch-validation.ts';
import { resourcesProblem } from './resource-problem.ts';

/** Applies an operation to the offered resources and forwards it to the agent. Sends OPERATION_ERROR on failure. */
export function operate(master: Master, acceptance: Acceptance, operation: ResourceOperation): void {
  const { framework, agent } = acceptance;
  const problem =
    operationProblem(master, acceptance, operation) ??
    operationRefusal(master.config.authorize, framework.info, operation);
  const remaining = applyOperation(acceptance.remaining, operation);
  const total = applyToTotal(agent.total, operation);
  if (problem !== null || 'problem' in remaining || 'problem' in total) {
    const shortage = 'problem' in remaining ? remaining.problem : 'problem' in total ? total.problem : '';
    sendOperationError(master, framework, operation, problem ?? shortage);
    return;
  }
  acceptance.remaining = remaining.resources;
  agent.total = total.resources;
  const uuid = master.ids.uuid();
  const frameworkId = framework.id;
  master.operations.set(uuid, { uuid, frameworkId, agentId: agent.id, operation, outcome: null });
  sendToAgent(master, agent, { kind: 'apply-operation', frameworkId, operationUuid: uuid, operation });
}

/** Reports a failed operation to the framework. As in Mesos, an operation without an ID fails silently. */
export function sendOperationError(
  master: Master,
  framework: Framework,
  { id }: ResourceOperation,
  message: string,
): void {
  if (id === undefined) return;
  sendOperationStatus(master, framework, { operation_id: id, state: 'OPERATION_ERROR', message });
}

/** Returns an error message if the operation is invalid, otherwise `null`. Does not check resource availability. */
function operationProblem(
  master: Master,
  { framework, agent, role }: Acceptance,
  operation: ResourceOperation,
): string | null {
  if (master.operations.size >= OPERATIONS_MAX) return `${OPERATIONS_MAX} operations were not acknowledged`;
  const context: OperationContext = {
    role,
    principal: framework.info.principal,
    total: agent.total,
    used: usedOn(master, agent),
  };
  const resources = resourcesOf(operation);
  const invalid = resourcesProblem(resources);
  const problem =
    invalid === null
      ? resources.map((resource) => PROBLEMS[operation.type](resource, context)).find((one) => one !== null)
      : `Invalid resources: ${invalid}`;
  if (problem == null) return null;
  return `${problem}; on agent ${agent.id} at ${pidOfAgent(agent.description)} (${agent.description.hostname})`;
}

interface OperationContext {
  /** The role that the offer was made to. */
  readonly role: string;
  readonly principal: string | undefined;
  readonly total: Resources;
  /** The resources in use on the agent. */
  readonly used: Resources;
}

const PROBLEMS: Readonly<
  Record<ResourceOperation['type'], (resource: Resource, context: OperationContext) => string | null>
> = { RESERVE: reserveProblem, UNRESERVE: unreserveProblem, CREATE: createProblem, DESTROY: destroyProblem };

function reserveProblem(resource: Resource, { role, principal }: OperationContext): string | null {
  const reservation = resource.reservations?.at(-1);
  if (reservation?.type !== 'DYNAMIC') return notDynamic(resource);
  if (reservation.role !== role) {
    return (
      `A reserve operation was attempted for a resource with role '${reservation.role}', ` +
      `but the resource was allocated to role '${role}'`
    );
  }
  return principalProblem('A reserve operation', principal, reservation.principal);
}

function unreserveProblem(resource: Resource): string | null {
  if (resource.reservations?.at(-1)?.type !== 'DYNAMIC') return notDynamic(resource);
  if (resource.disk?.persistence === undefined) return null;
  const shown = formatResources([resource]);
  return `A dynamically reserved persistent volume ${shown} cannot be unreserved directly.`;
}

function createProblem(resource: Resource, { principal, total }: OperationContext): string | null {
  const { persistence, volume } = resource.disk ?? {};
  if (persistence === undefined)
    return `Resource ${formatResources([resource])} does not have persistence set`;
  const role = reservationRole(resource);
  if (role === null) return UNRESERVED_VOLUME;
  if (volume?.mode === 'RO') return 'Not a persistent volume: Read-only persistent volume not supported';
  const isTaken = volumesAmong(total).some(
    (other) => other.disk.persistence.id === persistence.id && reservationRole(other) === role,
  );
  return (
    idProblem(persistence.id) ??
    principalProblem('Create volume operation', principal, persistence.principal) ??
    (isTaken ? `Persistence ID '${persistence.id}' is not unique` : null)
  );
}

const UNRESERVED_VOLUME =
  'Invalid resources: Invalid DiskInfo: Persistent volumes cannot be created from unreserved resources';

function destroyProblem(resource: Resource, { total, used }: OperationContext): string | null {
  const id = resource.disk?.persistence?.id;
  if (id === undefined) return `Resource ${formatResources([resource])} is not a persistent volume`;
  const has = (resources: Resources) =>
    volumesAmong(resources).some((volume) => volume.disk.persistence.id === id);
  if (has(used)) return 'Persistent volumes in use';
  return has(total) ? null : 'Persistent volumes not found';
}

/** If a framework has a principal, its reservations and volumes must specify the same principal. */
function principalProblem(
  what: string,
  principal: string | undefined,
  named: string | undefined,
): string | null {
  if (principal === undefined || named === principal) return null;
  return `${what} was attempted by principal '${principal}', but the resource has principal '${named ?? ''}'`;
}

function notDynamic(resource: Resource): string {
  return `Resource ${formatResources([resource])} is not dynamically reserved`;
}
