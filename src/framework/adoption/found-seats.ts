import type { OperatorClient } from '../../mesos/operator-client.ts';
import type {
  OperatorAgents,
  OperatorFrameworks,
  OperatorTask,
  OperatorTasks,
} from '../../mesos/operator-types.ts';
import type { Resource } from '../../mesos/wire.ts';
import { isNameTaskId, taskIdOf } from '../../protocol/identifiers.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { hasClusterLabel, type Ownership, ownerOf, readLabels, readLayout } from '../mesos/labels.ts';
import { evidenceOf } from '../mesos/task-evidence.ts';
import { rounded, sumOf } from '../placement/resources.ts';
import { walVolumeId } from '../placement/seat-reservation.ts';

/* Finds this framework's seats in Mesos, without a cluster record. */

/** All frameworks, agents and tasks that the master reports. */
export interface MasterFacts {
  readonly frameworks: OperatorFrameworks;
  readonly agents: OperatorAgents;
  readonly tasks: OperatorTasks;
}

/** The frameworks, seats and tasks in Mesos that match the configured framework name. */
export interface Findings {
  /** Our registered frameworks, oldest first. `connected` is true if the framework's scheduler is connected. */
  readonly frameworks: readonly { readonly id: string; readonly connected: boolean }[];
  /** The number of agents that have not re-registered with the new master. Their reservations are unknown. */
  readonly agentsAwaited: number;
  readonly seats: readonly FoundSeat[];
  /** The IDs of terminated tasks that kept their data in the sandbox. Used only in error messages. */
  readonly endedSandboxes: readonly string[];
}

/** A seat found in Mesos, through either its labelled reservation or its task. */
export interface FoundSeat {
  readonly owner: Ownership;
  readonly agentId: string;
  readonly agentAddress: string | undefined;
  readonly hostname: string;
  /** The host in the member's URLs. Empty if the master cannot reach the agent. */
  readonly host: string;
  readonly zone: string | null;
  readonly region: string | null;
  readonly resources: readonly Resource[];
  /** The member's task, unless it is known to have terminated. */
  readonly live: OperatorTask | null;
  /** The most recent member task that has terminated. */
  readonly ended: OperatorTask | null;
  /** The member's name task, unless it is known to have terminated. */
  readonly name: OperatorTask | null;
}

export async function readMasterFacts(client: OperatorClient, signal: AbortSignal): Promise<MasterFacts> {
  const frameworks = await client.getFrameworks(signal);
  const agents = await client.getAgents(signal);
  const tasks = await client.getTasks(signal);
  return { frameworks, agents, tasks };
}

export function findOurs(facts: MasterFacts, name: string): Findings {
  const tasks = ownTasks(facts.tasks, name);
  const reserved = reservedSeats(facts.agents, name, tasks);
  const reservedIds = new Set(reserved.map(({ owner }) => owner.seat));
  const unreserved = tasks.filter((task) => isLiveMember(task) && !reservedIds.has(task.owner.seat));
  const frameworks = ownFrameworks(facts, name);
  const registered = new Set(frameworks.map(({ id }) => id));
  const endedSandboxes = tasks.filter(
    ({ kind, isOver, task }) =>
      kind === 'member' && isOver && registered.has(task.framework_id.value) && isSandbox(task),
  );
  return {
    frameworks,
    agentsAwaited: facts.agents.recovered_agents.length,
    seats: [...reserved, ...unreserved.map((task) => unreservedSeat(task, facts.agents, tasks))],
    endedSandboxes: endedSandboxes.map(({ task }) => task.task_id.value),
  };
}

/**
 * Returns the frameworks that etcd-mesos has registered under this name. A matching name is not enough, because reusing
 * the ID of someone else's framework would kill its tasks. The framework or one of its tasks must also have our labels.
 * Early releases labelled only the tasks.
 */
export function ownFrameworks(facts: MasterFacts, name: string): Findings['frameworks'] {
  const withOwnTasks = new Set(ownTasks(facts.tasks, name).map(({ task }) => task.framework_id.value));
  return facts.frameworks.frameworks.flatMap(({ framework_info: info, connected }) => {
    const id = info.id?.value;
    if (info.name !== name || id === undefined) return [];
    return hasClusterLabel(info.labels) || withOwnTasks.has(id) ? { id, connected } : [];
  });
}

interface OwnTask {
  readonly task: OperatorTask;
  readonly owner: Ownership;
  readonly kind: 'member' | 'name';
  readonly isOver: boolean;
}

function ownTasks(all: OperatorTasks, name: string): readonly OwnTask[] {
  const { tasks, unreachable_tasks: unreachable, orphan_tasks: orphans, completed_tasks: completed } = all;
  return [...tasks, ...unreachable, ...orphans, ...completed].flatMap((task): readonly OwnTask[] => {
    const owner = readLabels(task.labels);
    if (owner?.framework !== name) return [];
    const kind = isNameTaskId(task.task_id.value) ? 'name' : 'member';
    return [{ task, owner, kind, isOver: endOf(task) !== null }];
  });
}

const isLiveMember = ({ kind, isOver }: OwnTask): boolean => kind === 'member' && !isOver;
const isSandbox = ({ labels }: OperatorTask): boolean => readLayout(labels).storage === 'sandbox';

/** Determines how a task terminated. Falls back to `task.state` if a lost agent never sent a final status update. */
function endOf(task: OperatorTask): Seat['taskEnd'] {
  const newest = task.statuses?.at(-1);
  const status = newest?.state === task.state ? newest : { task_id: task.task_id, state: task.state };
  const evidence = evidenceOf(status, Math.round((status.timestamp ?? 0) * 1000));
  return evidence?.kind === 'over' ? evidence.end : null;
}

function reservedSeats(
  { agents }: OperatorAgents,
  name: string,
  tasks: readonly OwnTask[],
): readonly FoundSeat[] {
  return agents.flatMap((agent) =>
    reservationsIn(agent.total_resources ?? [], name).map((reservation): FoundSeat => {
      const onSeat = tasks.filter(({ owner }) => owner.seat === reservation.owner.seat);
      return {
        ...reservation,
        ...locationOf(agent),
        live: onSeat.find(isLiveMember)?.task ?? null,
        ended: onSeat.findLast(({ kind, isOver }) => kind === 'member' && isOver)?.task ?? null,
        name: liveNameTask(onSeat),
      };
    }),
  );
}

/** Groups a framework's reserved resources by seat. */
export function reservationsIn(
  resources: readonly Resource[],
  framework: string,
): readonly Pick<FoundSeat, 'owner' | 'resources'>[] {
  const seats = new Map<string, { readonly owner: Ownership; readonly resources: Resource[] }>();
  for (const resource of resources) {
    const owner = ownerOf(resource);
    if (owner?.framework !== framework) continue;
    const seat = seats.get(owner.seat) ?? { owner, resources: [] };
    seat.resources.push(resource);
    // If a slot has taken over an old disk, the volume still has the labels of its first slot.
    seats.set(owner.seat, resource.name === 'disk' ? seat : { ...seat, owner });
  }
  return [...seats.values()];
}

function liveNameTask(onSeat: readonly OwnTask[]): OperatorTask | null {
  return onSeat.find(({ kind, isOver }) => kind === 'name' && !isOver)?.task ?? null;
}

/** Builds a seat from a task alone. Used if the agent is unreachable, or if the task stores its data in the sandbox. */
function unreservedSeat(
  { task, owner }: OwnTask,
  { agents }: OperatorAgents,
  tasks: readonly OwnTask[],
): FoundSeat {
  const agentId = task.agent_id.value;
  const agent = agents.find(({ agent_info: info }) => info.id.value === agentId);
  if (agent === undefined || !isSandbox(task)) {
    const unknown = { agentAddress: undefined, hostname: agentId, host: '', zone: null, region: null };
    return { owner, agentId, ...unknown, resources: [], live: task, ended: null, name: null };
  }
  const name = liveNameTask(tasks.filter((other) => other.owner.seat === owner.seat));
  return { owner, ...locationOf(agent), resources: task.resources ?? [], live: task, ended: null, name };
}

function locationOf({
  agent_info: info,
  pid,
}: OperatorAgents['agents'][number]): Pick<
  FoundSeat,
  'agentId' | 'agentAddress' | 'hostname' | 'host' | 'zone' | 'region'
> {
  // An IPv6 address is stored without brackets, as in offers.
  const address = pid?.split('@')[1]?.replace(/[[\]]/g, '');
  return {
    agentId: info.id.value,
    agentAddress: address,
    hostname: info.hostname,
    host: address?.slice(0, address.lastIndexOf(':')) ?? info.hostname,
    zone: info.domain?.fault_domain?.zone.name ?? null,
    region: info.domain?.fault_domain?.region.name ?? null,
  };
}

/** Whether the master can reach the seat's agent. Only then are the agent's address and reservations known. */
export function isVisible(found: FoundSeat): boolean {
  return found.host !== '';
}

/** Whether the seat has given up everything but its volume. Only a seat without a member does that. */
export function isVacated({ resources, live }: FoundSeat): boolean {
  return live === null && resources.length > 0 && resources.every(({ name }) => name === 'disk');
}

export interface SeatOptions {
  readonly pinned: Seat['pinned'];
  readonly wallMs: number;
}

/** Converts a seat found in Mesos to a cluster record entry. Returns `null` if the seat is missing a port. */
export function recordedSeat(found: FoundSeat, { pinned, wallMs }: SeatOptions): Seat | null {
  const { owner, resources } = found;
  const ports = portsOf(found);
  if (ports === null) return null;
  const { nameShare, storage, user } = layoutOf(found);
  const task = found.live ?? found.ended;
  const walId = walVolumeId(owner.seat);
  const wal = resources.find((resource) => volumeIdOf(resource) === walId);
  const walMb = wal?.scalar?.value ?? 0;
  const volumeId = resources.map(volumeIdOf).find((id) => id !== undefined && id !== walId);
  return {
    id: owner.seat,
    slot: owner.slot,
    agentId: found.agentId,
    ...(found.agentAddress === undefined ? {} : { agentAddress: found.agentAddress }),
    hostname: found.hostname,
    zone: found.zone,
    region: found.region,
    // The agent's attributes are filled in later from its offers.
    attributes: {},
    host: found.host,
    ports,
    volumeId: volumeId ?? owner.seat,
    storage,
    ...(user === undefined ? {} : { user }),
    wal: wal === undefined ? null : { volumeId: walId, diskMb: walMb },
    nameShare,
    nameTask: found.name === null ? null : { task: found.name.task_id.value, launchedAtMs: wallMs },
    resources: {
      cpus: subtract(sumOf(resources, 'cpus'), nameShare?.cpus),
      memMb: subtract(sumOf(resources, 'mem'), nameShare?.memMb),
      diskMb: subtract(sumOf(resources, 'disk'), walMb),
    },
    // Use a placeholder ID if Mesos has forgotten the seat's last task. The master will report that task as gone.
    task: task?.task_id.value ?? taskIdOf(owner.slot, `forgotten-${owner.seat}`),
    taskEnd: found.live === null && found.ended !== null ? endOf(found.ended) : null,
    launches: 2,
    launchedAtMs: wallMs,
    quickEnds: 0,
    pinned,
    data: null,
    absentMs: 0,
    lost: null,
    paused: null,
  };
}

/** Returns the user of the seats that name none, if Mesos still knows a task of theirs. */
export function firstUserIn({ seats }: Pick<Findings, 'seats'>): string | undefined {
  const unnamed = seats.filter((found) => layoutOf(found).user === undefined);
  return unnamed.flatMap(({ live, ended }) => (live ?? ended)?.user ?? [])[0];
}

function volumeIdOf(resource: Resource): string | undefined {
  return resource.disk?.persistence?.id;
}

/**
 * Reads the seat's ports from its labels. Older reservations have no port label. In that case, the lowest port is the
 * peer port, followed by the client and supervisor ports. Returns `null` if a port is missing.
 */
export function portsOf(found: FoundSeat): Seat['ports'] | null {
  const held = found.resources
    .flatMap((resource) => (resource.name === 'ports' ? (resource.ranges?.range ?? []) : []))
    .flatMap(({ begin, end }) => Array.from({ length: Math.min(8, end - begin + 1) }, (_, at) => begin + at))
    .sort((a, b) => a - b);
  const labelled = layoutOf(found).ports;
  if (isVacated(found)) return labelled;
  if (labelled !== null)
    return Object.values(labelled).every((port) => held.includes(port)) ? labelled : null;
  const [peer, client, supervisor] = held;
  if (peer === undefined || client === undefined || supervisor === undefined) return null;
  return { peer, client, supervisor };
}

/** Reads the seat's layout from its reservation's labels, falling back to its task's labels. */
function layoutOf({ resources, live }: FoundSeat): ReturnType<typeof readLayout> {
  const reserved = resources.find((resource) => ownerOf(resource) !== null);
  return readLayout(reserved === undefined ? live?.labels : reserved.reservations?.at(-1)?.labels);
}

function subtract(amount: number, part = 0): number {
  return Math.max(0, rounded(amount - part));
}
