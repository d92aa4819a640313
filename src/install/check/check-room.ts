import { option, sentences } from '../../base/message.ts';
import { countOf } from '../../base/quantities.ts';
import { type FoundSeat, findOurs } from '../../framework/adoption/found-seats.ts';
import { ownerOf } from '../../framework/mesos/labels.ts';
import { agentOffersOf } from '../../framework/placement/agent-offers.ts';
import { type Match, matchOffers } from '../../framework/placement/match-offers.ts';
import { needOf } from '../../framework/placement/new-seat.ts';
import { describeRequirements } from '../../framework/placement/offer-requirements.ts';
import { sumOf } from '../../framework/placement/resources.ts';
import { describeReachedLimit } from '../../framework/placement/role-quotas.ts';
import { concentrationsOf } from '../../framework/view/warnings.ts';
import * as Resources from '../../local/resources/resources.ts';
import type { Offer } from '../../mesos/wire.ts';
import { CLUSTER_SIZES, DEFAULT_CLUSTER_SIZE } from '../../protocol/identifiers.ts';
import { newRecord } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { type Judged, judged } from './check-line.ts';
import type { SeenMesos } from './check-master.ts';

const REJECTIONS_SHOWN_MAX = 3;
const ADVICE = sentences`Add agents, or change ${option('--cpus')}, ${option('--mem')}, ${option('--disk')} or ${option('--placement')}.`;

/** Lets the scheduler's own code place a whole cluster on what is free, and on what that cluster has already. */
export function judgeRoom(mesos: SeenMesos): readonly Judged[] {
  const { config, roles } = mesos;
  const { name, role } = config.framework;
  const { seats: found } = findOurs(mesos.facts, name);
  const seated = new Set(found.map(({ owner }) => owner.slot)).size;
  const size =
    config.spec.size ?? CLUSTER_SIZES.find((one) => seated > 0 && one >= seated) ?? DEFAULT_CLUSTER_SIZE;
  const slots = Array.from({ length: size }, (_, at) => `etcd-${at}`);
  const place = (offers: readonly Offer[]): Match => placeSlots(mesos, { slots, seats: [], offers });
  const offers = offersOf(mesos, 'at most', found);
  const { record, unmatched, judged: all } = place(offers);
  if (unmatched.length > 0) {
    const rejections = all
      .slice(-offers.length)
      .filter(({ offer }) => record.seats.every(({ agentId }) => agentId !== offer.agent.id));
    return [
      judged(
        'failed',
        `${countOf(offers.length, 'usable agent')} can take ${record.seats.length} of ${countOf(size, 'member')}${describeRejections(rejections)}`,
        ADVICE,
      ),
    ];
  }
  const fitting = all.filter(({ slot, fits }) => fits && slot === 'etcd-0');
  const zones = new Set(fitting.flatMap(({ offer }) => offer.zone ?? [])).size;
  const room = `${countOf(size, 'member')} can be placed on ${countOf(fitting.length, 'agent')} with room, in ${countOf(zones, 'known zone')}`;
  const unspared = record.seats.filter(
    ({ agentId }) => place(offers.filter(({ id }) => id.value !== agentId)).unmatched.length > 0,
  );
  const limit =
    size > seated
      ? describeReachedLimit({ kind: 'shown', roles }, { role, need: needOf(config) }, size - seated)
      : null;
  return [
    place(offersOf(mesos, 'at least', found)).unmatched.length > 0
      ? judged('unknown', `${room}, unless roles that the master hides from us use that room`)
      : judged('passed', unspared.length > 0 ? room : `${room}, with a spare for each`),
    ...(unspared.length > 0
      ? [
          judged(
            'warning',
            `no spare agent could replace ${unspared.map(({ hostname }) => hostname).join(', ')}`,
            ADVICE,
          ),
        ]
      : []),
    ...concentrationsOf(record).map(({ message }) => judged('warning', message, ADVICE)),
    ...(limit === null ? [] : [judged('failed', limit, 'See docs/placement.md#quotas.')]),
  ];
}

/** @param given.seats the members that stay where they are */
export function placeSlots(
  { config, master }: SeenMesos,
  given: {
    readonly slots: readonly string[];
    readonly seats: readonly Seat[];
    readonly offers: readonly Offer[];
  },
): Match {
  const { slots, seats, offers } = given;
  const { name, role } = config.framework;
  const size = slots.length + seats.length;
  const blank = newRecord({ cluster: name, framework: { name, id: name }, size, token: name, openedAtMs: 0 });
  return matchOffers({
    wants: slots.map((slot) => ({ kind: 'seat', slot, run: config.spec, reason: '' })),
    record: { ...blank, seats: [...seats] },
    offers: agentOffersOf(offers, role, config.placement.attributes),
    masterRegion: master.domain?.fault_domain?.region.name ?? null,
    config,
    schedulerKey: '',
    freshId: 'check',
    wallMs: 0,
    launchFailures: new Map(),
    seenValues: new Map(),
    portHistory: new Map(),
  });
}

/** Returns a sentence for each of the first agents, to be appended to another. */
export function describeRejections(rejections: Match['judged']): string {
  return rejections
    .slice(0, REJECTIONS_SHOWN_MAX)
    .map(({ offer, requirements }) => `. ${offer.agent.hostname}: ${describeRequirements(requirements)}`)
    .join('');
}

/**
 * What each agent could offer. The master hides what roles that we may not view have reserved or use, except in its sums.
 * These do not say whether a hidden task runs on a hidden reservation, so they give only bounds.
 * @param freed the seats whose resources count as free
 */
export function offersOf(
  { facts, usage, flags }: SeenMesos,
  bound: 'at least' | 'at most',
  freed: readonly FoundSeat[],
): readonly Offer[] {
  const sumsOf = new Map(usage.map((sums) => [sums.id, sums]));
  return facts.agents.agents.flatMap(
    ({ agent_info: info, total_resources: total, allocated_resources: used = [] }) => {
      const sums = sumsOf.get(info.id.value);
      // Mesos keeps agents with GPUs for the frameworks that ask for them.
      const isKept = total.some(({ name }) => name === 'gpus') && flags?.['filter_gpu_resources'] !== 'false';
      if (sums?.active !== true || sums.deactivated === true || isKept) return [];
      const hidden = (['cpus', 'mem', 'disk'] as const).map((name) => {
        const reserved = bound === 'at most' ? (sums.resources[name] ?? 0) - sumOf(total, name) : 0;
        const value = Math.max(0, (sums.used_resources[name] ?? 0) - sumOf(used, name) - reserved);
        return { name, type: 'SCALAR', scalar: { value } } as const;
      });
      const own = freed
        .flatMap(({ agentId, resources }) => (agentId === info.id.value ? resources : []))
        .map((one) =>
          ownerOf(one) === null ? one : Resources.withoutReservation(Resources.withoutVolume(one)),
        );
      const free = Resources.subtractResources(total, [...Resources.withoutAllocation(used), ...hidden]);
      return [{ ...info, agent_id: info.id, resources: [...free, ...own] }];
    },
  );
}
