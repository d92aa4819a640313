import type { Clock, Ids, Logger } from '../../base/ports.ts';
import type { OperatorClient } from '../../mesos/operator-client.ts';
import type { Observation } from '../../reconcile/observation.ts';
import type { SchedulerConfig } from '../config.ts';
import type { MesosView } from '../mesos/mesos-view.ts';
import { type Match, type MatchInput, matchOffers } from './match-offers.ts';
import { createPortHistoryWatch, type PortHistoryWatch } from './port-history.ts';
import { createRecentLaunchFailures, type LaunchFailures } from './recent-launch-failures.ts';
import { type Refusals, withRefusals } from './refusals.ts';
import { createQuotaWatch, type QuotaView, type QuotaWatch } from './role-quotas.ts';
import { seenValuesOf, type ValueSightings, withSightings } from './seen-values.ts';
import { type Capacity, type Unplaced, withCapacity } from './unplaced-slots.ts';

export interface OfferMatcherInput extends Pick<MatchInput, 'wants' | 'record' | 'offers'> {
  readonly view: Pick<MesosView, 'master'>;
  readonly seen: Observation;
}

export interface OfferMatcherOptions {
  readonly config: SchedulerConfig;
  readonly schedulerKey: string;
  readonly client: Pick<OperatorClient, 'getRoles' | 'getTasks'>;
  readonly clock: Clock;
  readonly ids: Ids;
  readonly log: Logger;
  readonly onChange: () => void;
}

/** Calls {@link matchOffers} and keeps placement hints, such as recent launch failures, in memory between calls. */
export class OfferMatcher {
  readonly #options: OfferMatcherOptions;
  readonly #launchFailures = createRecentLaunchFailures();
  #failures: ReadonlyMap<string, LaunchFailures> = new Map();
  readonly #portHistory: PortHistoryWatch;
  readonly #quotaWatch: QuotaWatch;
  #sightings: ValueSightings = new Map();
  #refusals: Refusals = new Map();
  #capacity: ReadonlyMap<string, Capacity> = new Map();

  constructor(options: OfferMatcherOptions) {
    this.#options = options;
    this.#portHistory = createPortHistoryWatch(options);
    this.#quotaWatch = createQuotaWatch(options);
  }

  match({ wants, record, offers, view, seen }: OfferMatcherInput, signal: AbortSignal): Match {
    const { config, schedulerKey, clock, ids } = this.#options;
    const nowMs = clock.monotonicMs();
    this.#failures = this.#launchFailures.update(record, nowMs);
    const match = matchOffers({
      wants,
      record,
      offers,
      config,
      schedulerKey,
      launchFailures: this.#failures,
      masterRegion: view.master?.domain?.fault_domain?.region.name ?? null,
      seenValues: seenValuesOf(this.#sightings, nowMs),
      maintenance: seen.mesos.maintenance,
      portHistory: this.#portHistory.current(),
      freshId: ids.uuid(),
      wallMs: clock.wallMs(),
    });
    this.#sightings = withSightings(this.#sightings, match.judged, config.placement, nowMs);
    this.#refusals = withRefusals(this.#refusals, match, nowMs);
    if (match.awaitHistory.size > 0) this.#portHistory.ask(match.record.cluster, signal);
    if (isPlacing(match)) this.#capacity = withCapacity(this.#capacity, offers);
    return match;
  }

  /** Polls the Mesos role quotas while any slot lacks a seat. Returns the milliseconds to wait before calling again. */
  followQuotas(match: Match, signal: AbortSignal): number {
    return this.#quotaWatch.follow({ isPlacing: isPlacing(match), signal });
  }

  get refusals(): Refusals {
    return this.#refusals;
  }

  /** What explains why a slot has no seat yet. */
  get known(): Pick<Unplaced, 'capacity' | 'failures'> & { readonly quotas: QuotaView } {
    return { capacity: this.#capacity, failures: this.#failures, quotas: this.#quotaWatch.quotas };
  }
}

function isPlacing({ unmatched }: Match): boolean {
  return unmatched.some(({ kind }) => kind === 'seat');
}
