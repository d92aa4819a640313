import type { OfferRequirement } from '../../protocol/api/offer-report.ts';
import { atLeast } from './resources.ts';

export function amountRequirement(
  requirement: string,
  {
    needed,
    offered,
    unit = '',
  }: { readonly needed: number; readonly offered: number; readonly unit?: string },
): OfferRequirement {
  const ok = atLeast(offered, needed);
  const missing = ok ? 0 : Math.round((needed - offered) * 1000) / 1000;
  return { requirement, ok, needed, offered, missing, unit };
}

/** Builds a non-numeric requirement. `needed` and `offered` are human-readable descriptions. */
export function ruleRequirement(
  requirement: string,
  result: { readonly ok: boolean; readonly needed: string; readonly offered: string },
): OfferRequirement {
  return { requirement, ...result, missing: null, unit: '' };
}

export function isMet(requirements: readonly OfferRequirement[]): boolean {
  return requirements.every(({ ok }) => ok);
}

/** Describes the requirements that an offer fails. If the offer meets them all, describes the offered amounts. */
export function describeRequirements(requirements: readonly OfferRequirement[]): string {
  const failed = requirements.filter(({ ok }) => !ok);
  if (failed.length > 0) return failed.map(describe).join('; ');
  const amounts = requirements.filter(({ missing }) => missing !== null);
  return `fits: ${amounts.map(({ requirement, offered, unit }) => `${offered}${suffix(unit)} ${requirement}`).join(', ')} free`;
}

function describe({ requirement, needed, offered, missing, unit }: OfferRequirement): string {
  if (missing === null) return `${requirement}: needed ${needed}, offered ${offered}`;
  const end = suffix(unit);
  return `${requirement}: ${needed}${end} needed, ${offered}${end} free, ${missing}${end} missing`;
}

const suffix = (unit: string): string => (unit === '' ? '' : ` ${unit}`);
