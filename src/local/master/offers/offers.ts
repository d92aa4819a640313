import type { Offer } from '../../../mesos/wire.ts';
import type { AgentDescription } from '../../messages/messages.ts';
import { addResources, type Resources, withoutAllocation } from '../../resources/resources.ts';
import { urlOfAgent } from '../state/master-info.ts';
import {
  type Agent,
  type Framework,
  filterKey,
  type Master,
  type OfferFilter,
} from '../state/master-state.ts';
import type { MachineId, Unavailability } from '../state/registry.ts';
import { sendEvent } from '../state/sending.ts';
import { availableOn, offeredIn, offersTo, sum, usedBy } from '../state/usage.ts';
import { type Allocation, allocate, isRefused, type Recipient, type Supply } from './allocator.ts';

/** Mesos's default offer filter duration. */
const REFUSE_SECONDS_DEFAULT = 5;
const REFUSE_SECONDS_MAX = 366 * 86_400;
/** The maximum number of filters per framework, agent and role. The oldest filters are dropped first. */
const FILTERS_MAX = 100;

/** Offers the free resources of the agents in `master.allocateNow`. Sends at most one OFFERS event per framework. */
export function makeOffers(master: Master): void {
  const supplies = suppliesOf(master);
  if (supplies.length === 0) return;
  const cluster = sum([...master.agents.values()].map(({ total }) => total));
  const byFramework = new Map<Framework, Offer[]>();
  // Reverse the allocations to match the offer order observed in Apache Mesos.
  for (const allocation of allocate(supplies, recipientsOf(master), cluster).toReversed()) {
    const { frameworkId, role, agentId } = allocation;
    const framework = master.frameworks.get(frameworkId);
    const agent = master.agents.get(agentId);
    if (framework === undefined || agent === undefined) continue;
    const offer = toOffer(master, agent, allocation);
    master.offers.set(offer.id.value, { frameworkId, agentId, role, offer });
    byFramework.set(framework, [...(byFramework.get(framework) ?? []), offer]);
  }
  for (const [framework, offers] of byFramework) {
    sendEvent(master, framework, { type: 'OFFERS', offers: { offers } });
  }
}

export function isActive(master: Master, agent: Agent): boolean {
  return agent.link !== null && !master.deactivated.has(agent.id);
}

/** Returns the active agents whose resources should be offered in this allocation round. */
export function agentsToOffer(master: Master): readonly Agent[] {
  const { allocateNow } = master;
  return [...master.agents.values()].filter(
    (agent) => (allocateNow === 'all' || allocateNow.has(agent.id)) && isActive(master, agent),
  );
}

/** Adds a filter that temporarily stops these resources from being offered to the framework. */
export function addFilter(
  master: Master,
  framework: Framework,
  refused: { readonly role: string; readonly agentId: string; readonly resources: Resources },
  refuseSeconds: number | undefined,
): void {
  const filterMs = filterMsOf(refuseSeconds);
  if (filterMs === 0 || refused.resources.length === 0) return;
  // The filter lasts at least one allocation interval, so that the same resources are not re-offered immediately.
  const untilMs = master.now.monotonicMs + Math.max(filterMs, master.config.allocationIntervalMs);
  const key = filterKey(refused.role, refused.agentId);
  const filter: OfferFilter = { resources: withoutAllocation(refused.resources), untilMs };
  framework.filters.set(key, [...currentFilters(master, framework, key), filter].slice(-FILTERS_MAX));
}

/** @param refuseSeconds the filter duration. The default is used if this is `undefined` or negative. */
export function filterMsOf(refuseSeconds: number | undefined): number {
  const seconds = refuseSeconds === undefined || refuseSeconds < 0 ? REFUSE_SECONDS_DEFAULT : refuseSeconds;
  return Math.min(seconds, REFUSE_SECONDS_MAX) * 1000;
}

function currentFilters(master: Master, framework: Framework, key: string): readonly OfferFilter[] {
  const filters = framework.filters.get(key) ?? [];
  const current = filters.filter(({ untilMs }) => untilMs > master.now.monotonicMs);
  if (current.length === 0) framework.filters.delete(key);
  else framework.filters.set(key, current);
  return current;
}

function suppliesOf(master: Master): readonly Supply[] {
  return agentsToOffer(master)
    .map((agent) => ({ agentId: agent.id, available: availableOn(master, agent) }))
    .filter(({ available }) => available.length > 0);
}

function recipientsOf(master: Master): readonly Recipient[] {
  const subscribed = [...master.frameworks.values()].filter(({ stream }) => stream !== null);
  return subscribed.flatMap((framework) => {
    const all = addResources(usedBy(master, framework), offeredIn(offersTo(master, framework)));
    return framework.info.roles
      .filter((role) => !framework.suppressed.has(role))
      .map((role) => ({
        frameworkId: framework.id,
        role,
        allocated: all.filter((resource) => resource.allocation_info?.role === role),
        refuses: (agentId: string, resources: Resources) =>
          isRefused(currentFilters(master, framework, filterKey(role, agentId)), resources),
      }));
  });
}

function toOffer(master: Master, agent: Agent, { frameworkId, role, resources }: Allocation): Offer {
  const { hostname, attributes, domain } = agent.description;
  const unavailability = unavailabilityOf(master, agent.description);
  const executorIds = [...agent.executors.values()]
    .filter((executor) => executor.frameworkId === frameworkId)
    .map(({ executor }) => executor.executor_id);
  return {
    id: { value: nextOfferId(master) },
    framework_id: { value: frameworkId },
    agent_id: { value: agent.id },
    hostname,
    url: urlOfAgent(agent.description),
    ...(domain === null ? {} : { domain }),
    resources,
    ...(attributes.length === 0 ? {} : { attributes }),
    ...(executorIds.length === 0 ? {} : { executor_ids: executorIds }),
    ...(unavailability === undefined ? {} : { unavailability }),
    allocation_info: { role },
  };
}

export function nextOfferId(master: Master): string {
  const id = `${master.config.masterId}-O${master.nextOffer}`;
  master.nextOffer += 1;
  return id;
}

/** Returns the maintenance window scheduled for the agent's machine, if any. */
export function unavailabilityOf(
  { maintenance }: Master,
  description: AgentDescription,
): Unavailability | undefined {
  return maintenance.find(({ machine_ids: ids }) => ids.some((id) => isOnMachine(description, id)))
    ?.unavailability;
}

export function isOnMachine(agent: AgentDescription, { hostname = '', ip = '' }: MachineId): boolean {
  return agent.hostname.toLowerCase() === hostname.toLowerCase() && agent.ip === ip;
}
