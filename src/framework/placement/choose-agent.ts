import type { OfferRequirement } from '../../protocol/api/offer-report.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { PlacementRules } from '../config.ts';
import { isOver } from '../mesos/maintenance-window.ts';
import { type AgentOffer, traitsOf } from './agent-offers.ts';
import { type AgentTraits, fieldValue } from './agent-traits.ts';
import { type MaintenanceInput, maintenanceCheck, timeLeftMs } from './maintenance-rule.ts';
import { type AllocationInput, allocateSeat, type Placement, requirementsOf, roomOf } from './new-seat.ts';
import { isMet, ruleRequirement } from './offer-requirements.ts';
import { type ConstraintChecks, constraintChecks, isOpenGroup, type SeenValues } from './placement-rules.ts';

/**
 * Chooses the agent for a new member. Prefers hosts and zones with few members, then agents with more free resources.
 */

export interface PlacementInput extends AllocationInput, MaintenanceInput {
  readonly rules: PlacementRules;
  /** `null` if the master has no region. */
  readonly masterRegion: string | null;
  readonly seenValues: SeenValues;
  readonly offers: readonly AgentOffer[];
  readonly deadAgents?: readonly string[] | undefined;
}

export interface EvaluatedOffer {
  readonly slot: string;
  readonly offer: AgentOffer;
  readonly fits: boolean;
  readonly requirements: readonly OfferRequirement[];
}

/** Places the seat on the best suitable agent. `placement` is `null` if no agent is suitable. */
export function choosePlacement(input: PlacementInput): {
  readonly placement: Placement | null;
  readonly judged: readonly EvaluatedOffer[];
} {
  const checks = constraintChecks(input.rules, otherMembers(input));
  const judged = judgeAll(input, checks);
  const best = judged
    .filter(({ fits }) => fits)
    .map((fitting) => ({ offer: fitting.offer, rank: rankOf(fitting, input, checks) }))
    .sort((a, b) => compareRanks(a.rank, b.rank))[0];
  return { placement: best === undefined ? null : allocateSeat(best.offer, input), judged };
}

/** Whether the placement rules allow the slot on an offer's agent, whatever resources the agent has. */
export function isAllowed(offer: AgentOffer, input: PlacementInput): boolean {
  const checks = constraintChecks(input.rules, otherMembers(input));
  const traits = traitsOf(offer);
  return isMet([
    ...regionAndMaintenanceCheck(input)(offer),
    ...checks.direct(traits),
    ...pauseAfterFailures(offer, input),
    ...checks.openGroups(seenWith([traits], input))(traits),
  ]);
}

/**
 * The members that count towards placement constraints. A member that is being replaced is excluded, so that its
 * replacement can run on the same host if necessary.
 */
function otherMembers({ record, slot }: PlacementInput): readonly Seat[] {
  return record.seats.filter((seat) => seat.lost === null && seat.slot !== slot);
}

function judgeAll(input: PlacementInput, checks: ConstraintChecks): readonly EvaluatedOffer[] {
  const { slot } = input;
  const regionAndMaintenance = regionAndMaintenanceCheck(input);
  const judged = input.offers.map((offer) => {
    const requirements = requirementsOf(offer, input).concat(
      regionAndMaintenance(offer),
      checks.direct(traitsOf(offer)),
      pauseAfterFailures(offer, input),
      livingHost(offer, input),
    );
    return { slot, offer, requirements, fits: isMet(requirements) };
  });
  if (!input.rules.constraints.some(isOpenGroup)) return judged;
  const fitting = judged.filter(({ fits }) => fits).map(({ offer }) => traitsOf(offer));
  const openGroups = checks.openGroups(seenWith(fitting, input));
  return judged.map(({ offer, requirements, fits }) => {
    const groups = openGroups(traitsOf(offer));
    return { slot, offer, requirements: requirements.concat(groups), fits: fits && isMet(groups) };
  });
}

/** Rejects an agent for a backoff period after a failed launch. The period grows with each failure on that agent. */
function pauseAfterFailures(
  { agent }: AgentOffer,
  { launchFailures }: PlacementInput,
): readonly OfferRequirement[] {
  const { pauseMs, reason } = launchFailures.get(agent.id) ?? { pauseMs: 0, reason: '' };
  if (pauseMs === 0) return [];
  const offered = `an agent that can be retried in ${Math.ceil(pauseMs / 1000)} s`;
  const needed = 'an agent without recent launch failures';
  return [ruleRequirement(`the pause after failed launches (${reason})`, { ok: false, needed, offered })];
}

function livingHost({ agent }: AgentOffer, { deadAgents = [] }: PlacementInput): readonly OfferRequirement[] {
  if (!deadAgents.includes(agent.id)) return [];
  const offered = 'a host that a recovery has given up';
  return [ruleRequirement('power', { ok: false, needed: 'a host that is on', offered })];
}

/** Collects the values of each GROUP_BY field from recent offers and from the currently suitable agents. */
function seenWith(fitting: readonly AgentTraits[], { rules, seenValues }: PlacementInput): SeenValues {
  return new Map(
    rules.constraints.filter(isOpenGroup).map(({ field }) => {
      const values = fitting.map((traits) => fieldValue(traits, field)).filter((value) => value !== null);
      return [field, new Set([...(seenValues.get(field) ?? []), ...values])];
    }),
  );
}

function regionAndMaintenanceCheck(input: PlacementInput): (offer: AgentOffer) => OfferRequirement[] {
  const { rules, masterRegion } = input;
  const checkMaintenance = maintenanceCheck(input);
  return (offer) => {
    const maintenance = checkMaintenance(offer);
    if (rules.namesRegion || masterRegion === null) return [maintenance];
    const region = ruleRequirement('region', {
      // An agent without a region is considered to be in the master's region.
      ok: offer.region === null || offer.region === masterRegion,
      needed: `the master's region ${masterRegion} (the default when there is no @region constraint)`,
      offered: offer.region ?? 'no region',
    });
    return [region, maintenance];
  };
}

/** Ranks an offer. A lower rank is better. Offers with equal ranks stay sorted by hostname. */
function rankOf(
  { offer, requirements }: EvaluatedOffer,
  input: PlacementInput,
  checks: ConstraintChecks,
): readonly number[] {
  const inSameZone = otherMembers(input).filter((seat) => seat.zone === offer.zone).length;
  const { launchFailures, record, slot, wallMs } = input;
  // When moving a member, use its current agent only as a last resort.
  const isSameAgent = record.seats.some((seat) => seat.slot === slot && seat.agentId === offer.agent.id);
  const { host, groups } = checks.crowding(traitsOf(offer));
  return [
    launchFailures.has(offer.agent.id) ? 1 : 0,
    -timeLeftMs(offer, wallMs),
    isSameAgent ? 1 : 0,
    host,
    groups,
    offer.zone === null ? 0 : inSameZone,
    offer.maintenance === null || isOver(offer.maintenance, wallMs) ? 0 : 1,
    -roomOf(requirements),
  ];
}

function compareRanks(a: readonly number[], b: readonly number[]): number {
  for (const [index, value] of a.entries()) {
    const difference = value - (b[index] ?? 0);
    if (difference !== 0) return difference;
  }
  return 0;
}
