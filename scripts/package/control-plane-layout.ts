import { atLeast } from '../../src/framework/placement/resources.ts';
import type { Room, Size } from './agent-room.ts';

/* Where the control planes of a new Kubernetes run, how many there are, and at which ports. */

/** Both Mesos and DC/OS offer their ports by default, and a node uses none of them. */
const PORT_PREFIXES = Array.from({ length: 56 }, (_, at) => 3144 + at);
const PORTS_EACH = 8;

export interface Demand {
  readonly plane: Size;
  /** `null` without a first node. */
  readonly node: Size | null;
  /** The tasks of etcd that are still to come. Those of one kind take an agent each. */
  readonly etcd: readonly { readonly size: Size; readonly count: number }[];
  /** If not, every agent may run a control plane. */
  readonly choosesHosts: boolean;
  /** Those of the site's other Kubernetes clusters. */
  readonly takenPrefixes: readonly number[];
}

export interface Layout {
  /** The chosen hosts, or none if all may run a control plane. */
  readonly hosts: readonly string[];
  readonly hasTwo: boolean;
  /** `null` if the hosts have no ports in common. */
  readonly portPrefix: number | null;
}

/** @param site is empty if the agents are not known. An etcd of three members needs three, so two are assumed to fit. */
export function layOut(site: readonly Room[], demand: Demand): Layout {
  const agents = demand.etcd.reduce((left, { size, count }) => place(left, size, count), site);
  const chosen = demand.choosesHosts ? chooseHosts(agents, demand.plane) : [];
  const places = (chosen.length > 0 ? chosen : agents).filter((agent) => fits(agent, demand.plane));

  // Marathon places the control planes first, and the second must not take the node's last place.
  const crowdsNodeOut = hasNodeRoom(agents, places, 1, demand) && !hasNodeRoom(agents, places, 2, demand);
  const isFree = (prefix: number): boolean =>
    !demand.takenPrefixes.includes(prefix) && places.every(({ hasPort }) => portsOf(prefix).every(hasPort));

  return {
    hosts: chosen.map(({ host }) => host),
    hasTwo: site.length === 0 || (places.length >= 2 && !crowdsNodeOut),
    portPrefix: PORT_PREFIXES.find(isFree) ?? null,
  };
}

/** The other agents are left to the nodes. The first of the list are preferred, as for the scheduler. */
function chooseHosts(agents: readonly Room[], plane: Size): readonly Room[] {
  if (agents.length <= 2) return [];

  const roomyFirst = agents.toSorted((a, b) => Number(fits(b, plane)) - Number(fits(a, plane)));
  return roomyFirst.slice(0, agents.length <= 4 ? 2 : 3);
}

function hasNodeRoom(
  agents: readonly Room[],
  places: readonly Room[],
  planes: number,
  demand: Demand,
): boolean {
  const { node, plane } = demand;
  if (node === null) return true;

  const roomy = agents.filter((agent) => fits(agent, node));
  return roomy.length > planes || roomy.some((one) => !places.includes(one) || fits(minus(one, plane), node));
}

function place(agents: readonly Room[], size: Size, count: number): readonly Room[] {
  const taken = agents.filter((agent) => fits(agent, size)).slice(0, count);
  return agents.map((agent) => (taken.includes(agent) ? minus(agent, size) : agent));
}

const fits = (room: Size, { cpus, mem }: Size): boolean => atLeast(room.cpus, cpus) && atLeast(room.mem, mem);

const minus = (room: Room, { cpus, mem }: Size): Room => ({
  ...room,
  cpus: room.cpus - cpus,
  mem: room.mem - mem,
});

const portsOf = (prefix: number): readonly number[] =>
  Array.from({ length: PORTS_EACH }, (_, at) => prefix * 10 + at);
