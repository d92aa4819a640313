import { keepNewest } from '../../base/newest-entries.ts';
import {
  OFFER_EXPLANATION_AGE_MS,
  OFFER_EXPLANATIONS_MAX,
  type OfferExplanation,
  type OfferSummary,
} from '../../protocol/api/offer-report.ts';
import type { EvaluatedOffer } from './choose-agent.ts';
import { describeRequirements } from './offer-requirements.ts';

/** Records why each offer was or was not suitable, for `etcd-mesos debug offers`. Does not affect placement. */
export interface OfferJournal {
  note(judged: readonly EvaluatedOffer[], atMs: number): void;
  /** The results for the most recent offers, in evaluation order. */
  explanations(nowMs: number): readonly OfferExplanation[];
  /** Summarizes the evaluated offers for each slot that recently needed a new seat. */
  summaries(nowMs: number): readonly OfferSummary[];
  /** The number of offers that have failed each requirement since the scheduler started. */
  rejections(): Readonly<Record<string, number>>;
}

interface Entry {
  readonly atMs: number;
  readonly judged: EvaluatedOffer;
  /** Built on first use and then kept, because every snapshot asks for it. */
  explanation?: OfferExplanation;
}

interface Tally {
  readonly slot: string;
  readonly sinceMs: number;
  lastMs: number;
  looked: number;
  fitted: number;
  readonly failed: Map<string, number>;
}

export function createOfferJournal(): OfferJournal {
  const entries = new Map<string, Entry>();
  const tallies = new Map<string, Tally>();
  const rejections: Record<string, number> = {};

  const tallyOf = (slot: string, atMs: number): Tally => {
    const known = tallies.get(slot);
    if (known !== undefined && atMs - known.lastMs <= OFFER_EXPLANATION_AGE_MS) return known;
    const fresh = { slot, sinceMs: atMs, lastMs: atMs, looked: 0, fitted: 0, failed: new Map() };
    tallies.set(slot, fresh);
    return fresh;
  };

  /** @param before the previous result for the same offer, or `null` if the offer is new. */
  const count = (judged: EvaluatedOffer, atMs: number, before: EvaluatedOffer | null): void => {
    const tally = tallyOf(judged.slot, atMs);
    const failedBefore = before === null ? [] : failedBy(before);
    tally.lastMs = atMs;
    if (before === null) tally.looked += 1;
    if (before?.fits === true) tally.fitted -= 1;
    if (judged.fits) tally.fitted += 1;
    for (const requirement of failedBefore) {
      tally.failed.set(requirement, (tally.failed.get(requirement) ?? 0) - 1);
    }
    for (const requirement of failedBy(judged)) {
      tally.failed.set(requirement, (tally.failed.get(requirement) ?? 0) + 1);
      if (!failedBefore.includes(requirement)) rejections[requirement] = (rejections[requirement] ?? 0) + 1;
    }
  };

  return {
    note(judged, atMs) {
      for (const [at, one] of judged.entries()) {
        const key = `${one.slot} ${one.offer.offerIds.join(' ')}`;
        // The scheduler may keep an offer and evaluate it several times. Only the latest result is counted.
        const last = entries.get(key);
        const isNew = last === undefined || atMs - last.atMs > OFFER_EXPLANATION_AGE_MS;
        count(one, atMs, isNew ? null : last.judged);
        entries.delete(key);
        if (judged.length - at <= OFFER_EXPLANATIONS_MAX) entries.set(key, { atMs, judged: one });
      }
      keepNewest(entries, OFFER_EXPLANATIONS_MAX);
    },
    explanations: (nowMs) =>
      [...entries.values()]
        .filter(({ atMs }) => nowMs - atMs <= OFFER_EXPLANATION_AGE_MS)
        .map((entry) => (entry.explanation ??= explanationOf(entry.judged, entry.atMs))),
    summaries: (nowMs) =>
      [...tallies.values()]
        .filter(({ lastMs }) => nowMs - lastMs <= OFFER_EXPLANATION_AGE_MS)
        .sort((a, b) => (a.slot < b.slot ? -1 : 1))
        .map(({ failed, ...tally }) => ({ ...tally, failed: mostFirst(failed) })),
    rejections: () => ({ ...rejections }),
  };
}

function failedBy({ requirements }: EvaluatedOffer): readonly string[] {
  return requirements.filter(({ ok }) => !ok).map(({ requirement }) => requirement);
}

function mostFirst(failed: ReadonlyMap<string, number>): OfferSummary['failed'] {
  return [...failed]
    .filter(([, offers]) => offers > 0)
    .map(([requirement, offers]) => ({ requirement, offers }))
    .sort((a, b) => b.offers - a.offers);
}

function explanationOf({ slot, offer, fits, requirements }: EvaluatedOffer, atMs: number): OfferExplanation {
  return {
    atMs,
    slot,
    offerId: offer.offerIds[0] ?? '',
    agentId: offer.agent.id,
    hostname: offer.agent.hostname,
    zone: offer.zone,
    outcome: fits ? 'pass' : 'fail',
    explanation: describeRequirements(requirements),
    requirements: [...requirements],
  };
}
