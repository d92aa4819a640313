import { isTerminal } from '../../../mesos/terminal-states.ts';
import {
  addResources,
  type Resources,
  subtractResources,
  withoutAllocation,
} from '../../resources/resources.ts';
import type { Agent, Framework, Master, OutstandingOffer, Task } from './master-state.ts';

export function tasksOn(master: Master, agentId: string): readonly Task[] {
  return [...master.frameworks.values()].flatMap((framework) =>
    [...framework.tasks.values()].filter((task) => task.agentId === agentId),
  );
}

export function offersOn(master: Master, agentId: string): readonly OutstandingOffer[] {
  return [...master.offers.values()].filter((offer) => offer.agentId === agentId);
}

export function offersTo(master: Master, framework: Framework): readonly OutstandingOffer[] {
  return [...master.offers.values()].filter(({ frameworkId }) => frameworkId === framework.id);
}

/** Returns the resources used by the tasks and task group executors on an agent. */
export function usedOn(master: Master, agent: Agent): Resources {
  const executors = [...agent.executors.values()].map(({ executor }) => executor.resources);
  return sum([...usedByTasks(tasksOn(master, agent.id)), ...executors]);
}

/** Returns the resources used by a framework's tasks and executors across all agents. */
export function usedBy(master: Master, framework: Framework): Resources {
  const executors = [...master.agents.values()]
    .flatMap((agent) => [...agent.executors.values()])
    .filter(({ frameworkId }) => frameworkId === framework.id)
    .map(({ executor }) => executor.resources);
  return sum([...usedByTasks([...framework.tasks.values()]), ...executors]);
}

function usedByTasks(tasks: readonly Task[]): readonly Resources[] {
  return tasks.filter(({ state }) => !isTerminal(state)).map(({ info }) => info.resources);
}

export function offeredIn(offers: readonly OutstandingOffer[]): Resources {
  return sum(offers.map(({ offer }) => offer.resources));
}

/** Returns the agent's resources that are neither used nor offered. */
export function availableOn(master: Master, agent: Agent): Resources {
  const taken = [usedOn(master, agent), offeredIn(offersOn(master, agent.id))];
  return taken.reduce(
    (rest, resources) => subtractResources(rest, withoutAllocation(resources)),
    agent.total,
  );
}

export function sum(all: readonly Resources[]): Resources {
  return all.reduce<Resources>(addResources, []);
}
