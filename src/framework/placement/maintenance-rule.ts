import type { OfferRequirement } from '../../protocol/api/offer-report.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Observation } from '../../reconcile/observation.ts';
import { HORIZON_MS, isNear } from '../mesos/maintenance-window.ts';
import type { AgentOffer } from './agent-offers.ts';
import { ruleRequirement } from './offer-requirements.ts';

/*
 * Compares maintenance windows (rule H14). A member that leaves because of one goes only where it can stay for longer,
 * so it never moves in a circle. Any other new member takes such an agent if there is no better one.
 */

export interface MaintenanceInput {
  readonly record: ClusterRecord;
  readonly slot: string;
  readonly maintenance: Observation['mesos']['maintenance'];
  readonly wallMs: number;
}

/** The start of the window that the slot's member is leaving its agent for, if it is. */
export function avoidedStartMs({ record, slot, maintenance }: MaintenanceInput): number | undefined {
  const leaving = record.seats.find((seat) => seat.slot === slot && seat.lost?.cause === 'maintenance');
  return leaving === undefined ? undefined : maintenance.get(leaving.agentId);
}

/** Windows that are both open are equally bad, because either machine may go down at any moment. */
export function comesAfter(startMs: number, avoidedMs: number, wallMs: number): boolean {
  return startMs > Math.max(avoidedMs, wallMs);
}

export function maintenanceCheck(input: MaintenanceInput): (offer: AgentOffer) => OfferRequirement {
  const { wallMs } = input;
  const avoidedMs = avoidedStartMs(input);
  const needed =
    avoidedMs === undefined
      ? 'any agent'
      : `an agent without maintenance until after ${timeOf(Math.max(avoidedMs, wallMs))}`;

  return ({ maintenance }) => {
    if (maintenance === null || !isNear(maintenance, wallMs))
      return ruleRequirement('maintenance', { ok: true, needed, offered: 'no maintenance within a day' });

    const ok = avoidedMs === undefined || comesAfter(maintenance.startMs, avoidedMs, wallMs);
    return ruleRequirement('maintenance', {
      ok,
      needed,
      offered: `maintenance from ${timeOf(maintenance.startMs)}`,
    });
  };
}

/** How long the agent is expected to stay up. Everything beyond the horizon counts the same. */
export function timeLeftMs({ maintenance }: AgentOffer, wallMs: number): number {
  if (maintenance === null || !isNear(maintenance, wallMs)) return HORIZON_MS;
  return Math.max(0, maintenance.startMs - wallMs);
}

const timeOf = (wallMs: number): string => new Date(wallMs).toISOString();
