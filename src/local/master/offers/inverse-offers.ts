import { isTerminal } from '../../../mesos/terminal-states.ts';
import type { Filters, InverseOffer } from '../../../mesos/wire.ts';
import { urlOfAgent } from '../state/master-info.ts';
import type { Agent, Framework, InverseAnswer, Master } from '../state/master-state.ts';
import { sendEvent } from '../state/sending.ts';
import { offersOn, tasksOn } from '../state/usage.ts';
import { agentsToOffer, filterMsOf, nextOfferId, unavailabilityOf } from './offers.ts';

/**
 * Sends inverse offers to every framework that has tasks or offers on an agent scheduled for maintenance. Skips a
 * framework if it already has an outstanding inverse offer or an unexpired filter for the agent.
 */
export function makeInverseOffers(master: Master): void {
  const byFramework = new Map<Framework, InverseOffer[]>();
  for (const agent of agentsToOffer(master)) {
    const unavailability = unavailabilityOf(master, agent.description);
    if (unavailability === undefined) continue;
    for (const framework of frameworksToAsk(master, agent)) {
      const id = { value: nextOfferId(master) };
      const offer: InverseOffer & { readonly url: unknown } = {
        id,
        url: urlOfAgent(agent.description),
        framework_id: { value: framework.id },
        agent_id: { value: agent.id },
        unavailability,
      };
      master.inverseOffers.set(id.value, { frameworkId: framework.id, agentId: agent.id, offer });
      byFramework.set(framework, [...(byFramework.get(framework) ?? []), offer]);
    }
  }
  for (const [framework, offers] of byFramework) {
    sendEvent(master, framework, { type: 'INVERSE_OFFERS', inverse_offers: { inverse_offers: offers } });
  }
}

function frameworksToAsk(master: Master, agent: Agent): readonly Framework[] {
  const users = new Set([
    ...tasksOn(master, agent.id)
      .filter(({ state }) => !isTerminal(state))
      .map(({ frameworkId }) => frameworkId),
    ...offersOn(master, agent.id).map(({ frameworkId }) => frameworkId),
  ]);
  return [...master.frameworks.values()].filter((framework) => {
    if (framework.stream === null || !users.has(framework.id)) return false;
    const filteredUntilMs = framework.inverseFilters.get(agent.id) ?? Number.NEGATIVE_INFINITY;
    if (filteredUntilMs > master.now.monotonicMs) return false;
    framework.inverseFilters.delete(agent.id);
    return ![...master.inverseOffers.values()].some(
      ({ frameworkId, agentId }) => frameworkId === framework.id && agentId === agent.id,
    );
  });
}

/** Records a framework's response to inverse offers. Ignores inverse offers that are no longer outstanding. */
export function answerInverseOffers(
  master: Master,
  framework: Framework,
  status: InverseAnswer['status'],
  answer: {
    readonly inverse_offer_ids: readonly { readonly value: string }[];
    readonly filters?: Filters | undefined;
  },
): void {
  for (const { value } of answer.inverse_offer_ids) {
    const outstanding = master.inverseOffers.get(value);
    if (outstanding?.frameworkId !== framework.id) continue;
    const { agentId } = outstanding;
    master.inverseOffers.delete(value);
    const byFramework = master.inverseAnswers.get(agentId) ?? new Map<string, InverseAnswer>();
    byFramework.set(framework.id, { status, wallMs: master.now.wallMs });
    master.inverseAnswers.set(agentId, byFramework);
    const filterMs = filterMsOf(answer.filters?.refuse_seconds);
    if (filterMs > 0) framework.inverseFilters.set(agentId, master.now.monotonicMs + filterMs);
  }
}

export function rescindInverseOffers(master: Master, agentId: string): void {
  for (const [id, outstanding] of master.inverseOffers) {
    if (outstanding.agentId !== agentId) continue;
    master.inverseOffers.delete(id);
    const framework = master.frameworks.get(outstanding.frameworkId);
    if (framework === undefined) continue;
    sendEvent(master, framework, {
      type: 'RESCIND_INVERSE_OFFER',
      rescind_inverse_offer: { inverse_offer_id: { value: id } },
    });
  }
}

/** Discards a framework's inverse offers and filters, so that it gets new inverse offers when it resubscribes. */
export function forgetInverseOffers(master: Master, framework: Framework): void {
  framework.inverseFilters.clear();
  for (const [id, { frameworkId }] of master.inverseOffers) {
    if (frameworkId === framework.id) master.inverseOffers.delete(id);
  }
}
