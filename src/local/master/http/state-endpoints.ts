import type { TaskStatus } from '../../../mesos/wire.ts';
import { formatRanges } from '../../resources/resource-text.ts';
import {
  addResources,
  joinRanges,
  type Resources,
  reservationRole,
  scalarMilli,
} from '../../resources/resources.ts';
import { showAcls } from '../access/acl-text.ts';
import type { Realm } from '../access/authentication.ts';
import { isActive } from '../offers/offers.ts';
import { masterInfo, pidOfAgent } from '../state/master-info.ts';
import {
  type Agent,
  type Framework,
  type Master,
  type MasterConfig,
  newestFirst,
  type Task,
} from '../state/master-state.ts';
import { AGENT_CAPABILITIES, MASTER_CAPABILITIES, MESOS_BUILD } from '../state/mesos-build.ts';
import { offeredIn, offersOn, offersTo, usedBy, usedOn } from '../state/usage.ts';
import { visibleFrameworks, visibleTasks, withRole } from './operator-views.ts';

/* The legacy JSON endpoints, which predate the v1 operator API. */

export function showState(master: Master, principal: string | null) {
  const { config, leadership } = master;
  const agents = [...master.agents.values()];
  const { id, pid, port, hostname } = masterInfo(config);
  const show = (framework: Framework) => showFramework(master, framework, principal);
  return {
    ...MESOS_BUILD,
    start_time: config.startedAt.wallMs / 1000,
    ...(leadership.kind === 'leading' ? { elected_time: leadership.electedWallMs / 1000 } : {}),
    id,
    pid,
    hostname,
    capabilities: MASTER_CAPABILITIES,
    activated_slaves: agents.filter((agent) => isActive(master, agent)).length,
    deactivated_slaves: agents.filter((agent) => !isActive(master, agent)).length,
    unreachable_slaves: master.unreachableAgents.size,
    leader: pid,
    leader_info: { id, pid, port, hostname },
    flags: showFlags(config),
    slaves: newestFirst(master.agents).map((agent) => showSlave(master, agent)),
    recovered_slaves: [],
    frameworks: visibleFrameworks(master, principal, master.frameworks).map(show),
    completed_frameworks: visibleFrameworks(master, principal, master.completedFrameworks).map(show),
    orphan_tasks: [],
    unregistered_frameworks: [],
  };
}

export function showSlaves(master: Master) {
  return {
    slaves: newestFirst(master.agents).map((agent) => ({
      ...showSlave(master, agent),
      reserved_resources_full: Object.fromEntries(
        [...byRole(agent.total)].map(([role, resources]) => [role, resources.map(withRole)]),
      ),
      unreserved_resources_full: unreserved(agent.total).map(withRole),
      used_resources_full: usedOn(master, agent).map(withRole),
      offered_resources_full: offeredIn(offersOn(master, agent.id)).map(withRole),
    })),
    recovered_slaves: [],
  };
}

/** Shows only the agents that are marked gone. */
export function showRegistry({ leadership, goneAgents }: Master) {
  if (leadership.kind === 'standby') return {};

  return { gone: { slaves: [...goneAgents].map((value) => ({ id: { value } })) } };
}

/** Lists the roles of all frameworks. Quotas are always empty. */
export function showRoles(master: Master) {
  const names = [...master.frameworks.values()].flatMap(({ info }) => info.roles);
  return {
    roles: [...new Set(names)].sort().map((name) => ({
      name,
      weight: 1,
      quota: { role: name, guarantee: {}, limit: {}, consumed: {} },
    })),
  };
}

/** Mesos's default limit on the number of tasks in a `/tasks` response. */
const TASKS_MAX = 100;

export function showTasks(master: Master, principal: string | null, taskId: string | null) {
  const frameworks = [
    ...visibleFrameworks(master, principal, master.frameworks),
    ...visibleFrameworks(master, principal, master.completedFrameworks),
  ];
  const tasks = frameworks.flatMap((framework) => {
    const { tasks: known, unreachableTasks, completedTasks } = framework;
    const all = [...newestFirst(known), ...newestFirst(unreachableTasks), ...completedTasks.toReversed()];
    return visibleTasks(master, principal, framework, all);
  });
  const selected = tasks.filter(({ info }) => taskId === null || info.task_id.value === taskId);
  return { tasks: selected.slice(0, TASKS_MAX).map(showTask) };
}

function showSlave(master: Master, agent: Agent) {
  const { hostname, port, attributes, domain } = agent.description;
  return {
    id: agent.id,
    hostname,
    port,
    attributes: Object.fromEntries(attributes.map(({ name, text }) => [name, text?.value ?? ''])),
    ...(domain === null ? {} : { domain }),
    pid: pidOfAgent(agent.description),
    registered_time: agent.registeredWallMs / 1000,
    ...(agent.reregisteredWallMs === null ? {} : { reregistered_time: agent.reregisteredWallMs / 1000 }),
    resources: totals(agent.total),
    used_resources: totals(usedOn(master, agent)),
    offered_resources: totals(offeredIn(offersOn(master, agent.id))),
    reserved_resources: Object.fromEntries(
      [...byRole(agent.total)].map(([role, resources]) => [role, totals(resources)]),
    ),
    unreserved_resources: totals(unreserved(agent.total)),
    active: isActive(master, agent),
    deactivated: master.deactivated.has(agent.id),
    version: MESOS_BUILD.version,
    capabilities: AGENT_CAPABILITIES,
  };
}

function showFramework(master: Master, framework: Framework, principal: string | null) {
  const { info } = framework;
  const shown = (tasks: readonly Task[]) => visibleTasks(master, principal, framework, tasks).map(showTask);
  const offers = offersTo(master, framework);
  const used = usedBy(master, framework);
  const offered = offeredIn(offers);
  const isConnected = framework.stream !== null;
  return {
    id: framework.id,
    name: info.name,
    used_resources: totals(used),
    offered_resources: totals(offered),
    capabilities: (info.capabilities ?? []).map(({ type }) => type),
    hostname: info.hostname ?? '',
    webui_url: info.webui_url ?? '',
    active: isConnected,
    connected: isConnected,
    recovered: framework.recovered,
    user: info.user,
    failover_timeout: info.failover_timeout ?? 0,
    checkpoint: info.checkpoint ?? false,
    registered_time: framework.registeredWallMs / 1000,
    unregistered_time: (framework.unregisteredWallMs ?? 0) / 1000,
    ...(framework.reregisteredWallMs === framework.registeredWallMs
      ? {}
      : { reregistered_time: framework.reregisteredWallMs / 1000 }),
    ...(info.principal === undefined ? {} : { principal: info.principal }),
    resources: totals(addResources(used, offered)),
    roles: info.roles,
    tasks: shown(newestFirst(framework.tasks)),
    unreachable_tasks: shown(newestFirst(framework.unreachableTasks)),
    completed_tasks: shown(framework.completedTasks.toReversed()),
    offers: offers
      .map(({ offer, role, agentId }) => ({
        id: offer.id.value,
        framework_id: framework.id,
        allocation_info: { role },
        slave_id: agentId,
        resources: totals(offer.resources),
      }))
      .reverse(),
    executors: executorsOf(master, framework),
    offer_constraints: {},
  };
}

function executorsOf(master: Master, framework: Framework) {
  return [...master.agents.values()].flatMap((agent) =>
    [...agent.executors.values()]
      .filter(({ frameworkId }) => frameworkId === framework.id)
      .map(({ role, executor }) => ({
        executor_id: executor.executor_id.value,
        name: '',
        framework_id: framework.id,
        command: { argv: [] },
        resources: totals(executor.resources),
        role,
        slave_id: agent.id,
      })),
  );
}

function showTask(task: Task) {
  const { name, task_id, resources, labels, discovery, health_check } = task.info;
  return {
    id: task_id.value,
    name,
    framework_id: task.frameworkId,
    executor_id: task.executorId ?? '',
    slave_id: task.agentId,
    state: task.state,
    resources: totals(resources),
    role: task.role,
    statuses: task.statuses.map(showStatus),
    ...(labels === undefined ? {} : { labels: labels.labels }),
    ...(discovery === undefined ? {} : { discovery }),
    ...(health_check === undefined ? {} : { health_check }),
  };
}

function showStatus({ state, timestamp, labels, container_status, healthy }: TaskStatus) {
  const container = container_status as Readonly<Record<string, unknown>> | undefined;
  const { executor_pid: _, ...shown } = container ?? {};
  return {
    state,
    timestamp,
    ...(labels === undefined ? {} : { labels: labels.labels }),
    ...(container === undefined ? {} : { container_status: shown }),
    ...(healthy === undefined ? {} : { healthy }),
  };
}

/** Returns the master's flags. Flags that the local Mesos does not use are shown with Mesos's defaults. */
export function showFlags(config: MasterConfig): Readonly<Record<string, string>> {
  const isRequired = (realm: Realm): string => String(config.authentication?.realms.has(realm) === true);
  return {
    ...DEFAULT_FLAGS,
    ...(config.acls && { acls: showAcls(config.acls) }),
    authenticate_http_frameworks: isRequired('scheduler'),
    authenticate_http_readonly: isRequired('readonly'),
    authenticate_http_readwrite: isRequired('readwrite'),
    agent_ping_timeout: duration(config.agentPingTimeoutMs),
    allocation_interval: duration(config.allocationIntervalMs),
    hostname: config.hostname,
    ip: config.ip,
    max_agent_ping_timeouts: String(config.agentPingTimeoutsMax),
    port: String(config.port),
  };
}

function duration(durationMs: number): string {
  return durationMs % 1000 === 0 ? `${durationMs / 1000}secs` : `${durationMs}ms`;
}

const DEFAULT_FLAGS = {
  agent_reregister_timeout: '10mins',
  allocator: 'hierarchical',
  allocator_agent_recovery_factor: '0.8',
  allocator_recovery_timeout: '10mins',
  authenticate_agents: 'false',
  authenticate_frameworks: 'false',
  authentication_v0_timeout: '15secs',
  authenticators: 'crammd5',
  authorizers: 'local',
  filter_gpu_resources: 'true',
  framework_sorter: 'drf',
  help: 'false',
  hostname_lookup: 'true',
  http_authenticators: 'basic',
  initialize_driver_logging: 'true',
  log_auto_initialize: 'true',
  logbufsecs: '0',
  logging_level: 'INFO',
  max_completed_frameworks: '50',
  max_completed_tasks_per_framework: '1000',
  max_operator_event_stream_subscribers: '1000',
  max_unreachable_tasks_per_framework: '1000',
  memory_profiling: 'false',
  min_allocatable_resources: 'cpus:0.01|mem:32',
  offer_constraints_re2_max_mem: '4KB',
  offer_constraints_re2_max_program_size: '100',
  publish_per_framework_metrics: 'true',
  quiet: 'false',
  recovery_agent_removal_limit: '100%',
  registry: 'in_memory',
  registry_fetch_timeout: '1mins',
  registry_gc_interval: '15mins',
  registry_max_agent_age: '2weeks',
  registry_max_agent_count: '102400',
  registry_store_timeout: '20secs',
  registry_strict: 'false',
  require_agent_domain: 'false',
  role_sorter: 'drf',
  root_submissions: 'true',
  version: 'false',
  webui_dir: '/usr/share/mesos/webui',
  work_dir: '/var/lib/mesos/master',
  zk_session_timeout: '10secs',
} as const;

/** Sums resources by name, which is the format that the legacy endpoints use. */
function totals(resources: Resources): Readonly<Record<string, number | string>> {
  const sums: Record<string, number | string> = { disk: 0, mem: 0, gpus: 0, cpus: 0 };
  for (const { name, type } of resources) {
    if (type === 'SCALAR') sums[name] = scalarMilli(resources, name) / 1000;
    if (type !== 'RANGES') continue;
    const same = resources.filter((resource) => resource.name === name);
    const range = joinRanges(same.flatMap(({ ranges }) => ranges?.range ?? []));
    sums[name] = formatRanges({ name, type, ranges: { range } });
  }
  return sums;
}

function byRole(resources: Resources): ReadonlyMap<string, Resources> {
  const reserved = resources.filter((resource) => reservationRole(resource) !== null);
  return Map.groupBy(reserved, (resource) => reservationRole(resource) ?? '');
}

function unreserved(resources: Resources): Resources {
  return resources.filter((resource) => reservationRole(resource) === null);
}
