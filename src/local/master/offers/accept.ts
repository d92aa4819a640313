import type { Call, Operation, TaskInfo } from '../../../mesos/wire.ts';
import { resourcesOf, withResources } from '../../resources/operations.ts';
import { type Resources, subtractResources } from '../../resources/resources.ts';
import type { Framework, Master, OutstandingOffer } from '../state/master-state.ts';
import { sendTaskUpdate } from '../state/sending.ts';
import { offeredIn } from '../state/usage.ts';
import { type Acceptance, launchGroup, launchTask } from './launch.ts';
import { addFilter } from './offers.ts';
import { operate, sendOperationError } from './resource-operation.ts';

type Accept = Extract<Call, { type: 'ACCEPT' }>['accept'];
type Decline = Extract<Call, { type: 'DECLINE' }>['decline'];

/** Executes the operations of an ACCEPT call in order. Unused resources are treated as declined. */
export function acceptOffers(master: Master, framework: Framework, body: Accept): void {
  const offers = outstanding(master, framework, body);
  const problem = offersProblem(body, offers);
  for (const { offer } of offers) master.offers.delete(offer.id.value);
  const [first] = offers;
  const agent = master.agents.get(first?.agentId ?? '');
  if (problem !== null || first === undefined || agent === undefined) {
    rejectOperations(master, framework, body.operations, problem ?? 'No offers specified');
    return;
  }
  const offered = offeredIn(offers);
  const acceptance: Acceptance = { framework, agent, role: first.role, offered, remaining: offered };
  for (const operation of body.operations) execute(master, acceptance, operation);
  const converted = subtractResources(acceptance.remaining, offered);
  const resources = subtractResources(acceptance.remaining, converted);
  const unused = { role: first.role, agentId: agent.id, resources };
  addFilter(master, framework, unused, body.filters?.refuse_seconds);
}

/** Ignores offers that are no longer outstanding. */
export function declineOffers(master: Master, framework: Framework, body: Decline): void {
  for (const { role, agentId, offer } of outstanding(master, framework, body)) {
    master.offers.delete(offer.id.value);
    const declined = { role, agentId, resources: offer.resources };
    addFilter(master, framework, declined, body.filters?.refuse_seconds);
  }
}

function outstanding(
  master: Master,
  framework: Framework,
  { offer_ids: ids }: Pick<Accept, 'offer_ids'>,
): readonly OutstandingOffer[] {
  return ids.flatMap(({ value }) => {
    const offer = master.offers.get(value);
    return offer?.frameworkId === framework.id ? [offer] : [];
  });
}

/** Returns an error message if the offers in an ACCEPT call are invalid, otherwise `null`. */
function offersProblem(body: Accept, offers: readonly OutstandingOffer[]): string | null {
  const seen = new Set<string>();
  for (const { value } of body.offer_ids) {
    if (seen.has(value)) return `Duplicate offer ${value} in offer list`;
    seen.add(value);
    if (!offers.some(({ offer }) => offer.id.value === value)) return `Offer ${value} is no longer valid`;
  }
  const [first, ...others] = offers;
  if (others.some(({ agentId }) => agentId !== first?.agentId)) {
    return 'Aggregated offers must belong to one single agent';
  }
  return others.some(({ role }) => role !== first?.role)
    ? 'Aggregated offers must be allocated to the same role'
    : null;
}

function rejectOperations(
  master: Master,
  framework: Framework,
  operations: readonly Operation[],
  problem: string,
): void {
  for (const operation of operations) {
    if (operation.type !== 'LAUNCH' && operation.type !== 'LAUNCH_GROUP') {
      const message = `Operation attempted with invalid resources: ${problem}`;
      sendOperationError(master, framework, operation, message);
      continue;
    }
    const tasks =
      operation.type === 'LAUNCH' ? operation.launch.task_infos : operation.launch_group.task_group.tasks;
    for (const task of tasks) {
      sendTaskUpdate(master, framework, task.task_id.value, {
        state: 'TASK_DROPPED',
        reason: 'REASON_INVALID_OFFERS',
        message: `Task launched with invalid offers: ${problem}`,
        agentId: task.agent_id.value,
      });
    }
  }
}

function execute(master: Master, acceptance: Acceptance, operation: Operation): void {
  const { role } = acceptance;
  if (operation.type === 'LAUNCH') {
    for (const task of operation.launch.task_infos) {
      launchTask(master, acceptance, withDefaults(task, role));
    }
  } else if (operation.type === 'LAUNCH_GROUP') {
    const { executor, task_group: group } = operation.launch_group;
    const resources = withAllocation(executor.resources, role);
    const tasks = group.tasks.map((task) => withDefaults(task, role));
    launchGroup(master, acceptance, { executor: { ...executor, resources }, tasks });
  } else {
    operate(master, acceptance, withResources(operation, withAllocation(resourcesOf(operation), role)));
  }
}

/** Fills in the offer's role on resources that have no `allocation_info`. */
function withAllocation(resources: Resources, role: string): Resources {
  return resources.map((resource) =>
    resource.allocation_info === undefined ? { ...resource, allocation_info: { role } } : resource,
  );
}

/** Fills in the default values that Mesos adds to a task. */
function withDefaults(task: TaskInfo, role: string): TaskInfo {
  const resources = withAllocation(task.resources, role);
  const check = task.health_check;
  if (check === undefined) return { ...task, resources };
  const protocol = { protocol: 'IPv4' };
  return {
    ...task,
    resources,
    health_check: {
      ...check,
      ...(check.http === undefined ? {} : { http: { ...protocol, ...check.http } }),
      ...(check.tcp === undefined ? {} : { tcp: { ...protocol, ...check.tcp } }),
    },
  };
}
