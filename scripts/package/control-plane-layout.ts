import { fits, type Size } from '../../src/runtime/kubernetes/free-room.ts';
import type { Room } from './agent-room.ts';

/* Where the control planes of a new Kubernetes run, how many there are, and at which ports. */

/** Both Mesos and DC/OS offer their ports by default, and a node uses none of them. */
const PORT_PREFIXES = Array.from({ length: 56 }, (_, at) => 3144 + at);
const PORTS_EACH = 8;
/** One for the node, and one for its successor. */
const NODE_PLACES = 2;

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
  /** The first task that may find no agent. */
  readonly unplaced: 'plane' | 'node' | 'successor' | null;
}

export function layOut(site: readonly Room[], demand: Demand): Layout {
  const agents = demand.etcd.reduce((left, { size, count }) => place(left, size, count), site);
  const chosen = demand.choosesHosts ? chooseHosts(agents, demand.plane) : [];
  const places = (chosen.length > 0 ? chosen : agents).filter((agent) => fits(agent, demand.plane));

  // The second control plane may take the place of the node's successor (rule H16), but not that of the node.
  const besideOne = countNodePlaces(agents, places, 1, demand);
  const besideTwo = countNodePlaces(agents, places, 2, demand);
  const hasTwo = places.length >= 2 && (besideTwo > 0 || besideOne === 0);

  const isFree = (prefix: number): boolean =>
    !demand.takenPrefixes.includes(prefix) && places.every(({ hasPort }) => portsOf(prefix).every(hasPort));

  return {
    hosts: chosen.map(({ host }) => host),
    hasTwo,
    portPrefix: PORT_PREFIXES.find(isFree) ?? null,
    unplaced: unplacedOf(places.length, hasTwo ? besideTwo : besideOne),
  };
}

function unplacedOf(planePlaces: number, nodePlaces: number): Layout['unplaced'] {
  if (planePlaces === 0) return 'plane';
  if (nodePlaces === 0) return 'node';
  return nodePlaces < NODE_PLACES ? 'successor' : null;
}

/** The other agents are left to the nodes. The first of the list are preferred, as for the scheduler. */
function chooseHosts(agents: readonly Room[], plane: Size): readonly Room[] {
  if (agents.length <= 2) return [];

  const roomyFirst = agents.toSorted((a, b) => Number(fits(b, plane)) - Number(fits(a, plane)));
  return roomyFirst.slice(0, agents.length <= 4 ? 2 : 3);
}

/** Marathon places the control planes first, and may take the agents where they hurt most. */
function countNodePlaces(
  agents: readonly Room[],
  places: readonly Room[],
  planes: number,
  demand: Demand,
): number {
  const { node, plane } = demand;
  if (node === null) return NODE_PLACES;

  const roomy = agents.filter((agent) => fits(agent, node));
  const contested = roomy.filter((agent) => places.includes(agent) && !fits(minus(agent, plane), node));
  return Math.min(roomy.length - Math.min(planes, contested.length), NODE_PLACES);
}

function place(agents: readonly Room[], size: Size, count: number): readonly Room[] {
  const taken = agents.filter((agent) => fits(agent, size)).slice(0, count);
  return agents.map((agent) => (taken.includes(agent) ? minus(agent, size) : agent));
}

const minus = (room: Room, { cpus, mem }: Size): Room => ({
  ...room,
  cpus: room.cpus - cpus,
  mem: room.mem - mem,
});

const portsOf = (prefix: number): readonly number[] =>
  Array.from({ length: PORTS_EACH }, (_, at) => prefix * 10 + at);
