import type { Resource } from '../../../mesos/wire.ts';
import type { AgentDescription } from '../../messages/messages.ts';
import { type Resources, reservationRole } from '../../resources/resources.ts';
import { isActive, isOnMachine } from '../offers/offers.ts';
import { pidOfAgent } from '../state/master-info.ts';
import { type Agent, type Framework, type Master, newestFirst, type Task } from '../state/master-state.ts';
import { AGENT_CAPABILITIES, MESOS_BUILD } from '../state/mesos-build.ts';
import type { Drain, MachineId } from '../state/registry.ts';
import { offeredIn, offersOn, offersTo, usedBy, usedOn } from '../state/usage.ts';

/* Builds the responses to read-only operator API calls. Results are filtered by the ACLs. */

export function showAgents(master: Master, principal: string | null) {
  return {
    agents: newestFirst(master.agents).map((agent) => showAgent(master, agent, principal)),
    recovered_agents: [...master.recoveredAgents].map(([id, description]) => showAgentInfo(id, description)),
  };
}

export function showFrameworks(master: Master, principal: string | null) {
  const show = (framework: Framework) => showFramework(master, framework);
  return {
    frameworks: visibleFrameworks(master, principal, master.frameworks).map(show),
    completed_frameworks: visibleFrameworks(master, principal, master.completedFrameworks).map(show),
  };
}

export function showTasks(master: Master, principal: string | null) {
  const frameworks = visibleFrameworks(master, principal, master.frameworks);
  const all = [...frameworks, ...visibleFrameworks(master, principal, master.completedFrameworks)];
  const show = (framework: Framework, tasks: readonly Task[]) =>
    visibleTasks(master, principal, framework, tasks).map(showTask);
  return {
    tasks: frameworks.flatMap((framework) => show(framework, newestFirst(framework.tasks))),
    unreachable_tasks: frameworks.flatMap((framework) =>
      show(framework, newestFirst(framework.unreachableTasks)),
    ),
    completed_tasks: all.flatMap((framework) => show(framework, framework.completedTasks.toReversed())),
  };
}

/** Lists the machines scheduled for maintenance, with the frameworks' responses to the inverse offers. */
export function showMaintenance(master: Master, principal: string | null) {
  const machines = master.maintenance
    .flatMap(({ machine_ids }) => machine_ids)
    .filter((id) => master.config.authorize('get_maintenance_statuses', principal, [showMachine(id)]))
    .map((id) => ({ id, ...showInverseAnswers(master, id) }));
  return { status: machines.length === 0 ? {} : { draining_machines: machines } };
}

/** Formats a machine ID for matching against ACLs. */
export function showMachine({ hostname, ip }: MachineId): string {
  return JSON.stringify({ hostname, ip });
}

function showInverseAnswers(master: Master, machine: MachineId) {
  const agents = [...master.agents.values()].filter(({ description }) => isOnMachine(description, machine));
  const statuses = agents.flatMap((agent) =>
    [...(master.inverseAnswers.get(agent.id) ?? [])].map(([frameworkId, { status, wallMs }]) => ({
      status,
      framework_id: { value: frameworkId },
      timestamp: nanoseconds(wallMs),
    })),
  );
  return statuses.length === 0 ? {} : { statuses };
}

function showAgentInfo(id: string, { hostname, port, resources, attributes, domain }: AgentDescription) {
  return {
    hostname,
    port,
    resources,
    ...(attributes.length === 0 ? {} : { attributes }),
    id: { value: id },
    ...(domain === null ? {} : { domain }),
    checkpoint: true,
  };
}

function showAgent(master: Master, agent: Agent, principal: string | null) {
  const isVisible = ({ reservations = [], allocation_info: allocation }: Resource): boolean =>
    [...reservations, ...(allocation ? [allocation] : [])].every(({ role = '*' }) =>
      master.config.authorize('view_roles', principal, [role]),
    );
  return {
    agent_info: showAgentInfo(agent.id, agent.description),
    active: isActive(master, agent),
    deactivated: master.deactivated.has(agent.id),
    version: MESOS_BUILD.version,
    pid: pidOfAgent(agent.description),
    registered_time: nanoseconds(agent.registeredWallMs),
    ...(agent.reregisteredWallMs === null
      ? {}
      : { reregistered_time: nanoseconds(agent.reregisteredWallMs) }),
    ...showResources('total_resources', agent.total.filter(isVisible)),
    ...showResources('allocated_resources', usedOn(master, agent).filter(isVisible)),
    ...showResources('offered_resources', offeredIn(offersOn(master, agent.id)).filter(isVisible)),
    capabilities: AGENT_CAPABILITIES.map((type) => ({ type })),
    ...showDrain(master.drains.get(agent.id)),
  };
}

function showDrain(drain: Drain | undefined) {
  if (drain === undefined) return {};
  const { state, maxGraceMs, markGone, startedWallMs } = drain;
  const grace = maxGraceMs === null ? {} : { max_grace_period: nanoseconds(maxGraceMs) };
  return {
    drain_info: { state, config: { ...grace, mark_gone: markGone } },
    estimated_drain_start_time: nanoseconds(startedWallMs),
  };
}

function showFramework(master: Master, framework: Framework) {
  const offers = offersTo(master, framework);
  const { unregisteredWallMs } = framework;
  return {
    framework_info: framework.info,
    active: framework.stream !== null,
    connected: framework.stream !== null,
    recovered: framework.recovered,
    registered_time: nanoseconds(framework.registeredWallMs),
    reregistered_time: nanoseconds(framework.reregisteredWallMs),
    ...(unregisteredWallMs === null ? {} : { unregistered_time: nanoseconds(unregisteredWallMs) }),
    ...(offers.length === 0 ? {} : { offers: offers.map(({ offer }) => offer).toReversed() }),
    ...showResources('allocated_resources', usedBy(master, framework)),
    ...showResources('offered_resources', offeredIn(offers)),
    offer_constraints: {},
  };
}

function showTask(task: Task) {
  const { name, task_id, resources, labels, discovery, health_check, kill_policy, command } = task.info;
  return {
    name,
    task_id,
    framework_id: { value: task.frameworkId },
    ...(task.executorId === null ? {} : { executor_id: { value: task.executorId } }),
    agent_id: { value: task.agentId },
    state: task.state,
    resources,
    statuses: task.statuses,
    ...(task.updateState === null ? {} : { status_update_state: task.updateState }),
    ...(task.updateUuid === null ? {} : { status_update_uuid: task.updateUuid }),
    ...(labels === undefined ? {} : { labels }),
    ...(discovery === undefined ? {} : { discovery }),
    ...(health_check === undefined ? {} : { health_check }),
    ...(kill_policy === undefined ? {} : { kill_policy }),
    ...(command?.user === undefined ? {} : { user: command.user }),
  };
}

/** Returns the frameworks that `principal` is allowed to view, newest first. */
export function visibleFrameworks(
  { config }: Master,
  principal: string | null,
  frameworks: ReadonlyMap<string, Framework>,
): readonly Framework[] {
  return newestFirst(frameworks).filter(({ info }) =>
    config.authorize('view_frameworks', principal, [info.user]),
  );
}

/** Returns the tasks that `principal` is allowed to view. */
export function visibleTasks(
  { config }: Master,
  principal: string | null,
  framework: Framework,
  tasks: readonly Task[],
): readonly Task[] {
  return tasks.filter(({ info }) =>
    config.authorize('view_tasks', principal, [info.command?.user ?? framework.info.user]),
  );
}

function showResources(field: string, resources: Resources) {
  return resources.length === 0 ? {} : { [field]: resources.map(withRole) };
}

/** Adds the legacy `role` field, as Mesos does. Also adds `reservation` if there is a single dynamic reservation. */
export function withRole(resource: Resource) {
  const role = reservationRole(resource) ?? '*';
  const reservation = resource.reservations?.length === 1 ? resource.reservations[0] : undefined;
  if (reservation?.type !== 'DYNAMIC') return { ...resource, role };
  const { principal, labels } = reservation;
  return {
    ...resource,
    role,
    reservation: {
      ...(principal === undefined ? {} : { principal }),
      ...(labels === undefined ? {} : { labels }),
    },
  };
}

function nanoseconds(wallMs: number) {
  return { nanoseconds: wallMs * 1e6 };
}
