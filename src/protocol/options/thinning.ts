import { matching, type OptionKind } from './option-kinds.ts';

export const PERIODS = ['daily', 'weekly', 'monthly'] as const;
export type Period = (typeof PERIODS)[number];

/** For how many past days, weeks and months the first full backup is kept. */
export type Thinning = Readonly<Record<Period, number>>;

export const NO_THINNING: Thinning = { daily: 0, weekly: 0, monthly: 0 };
const COUNT_MAX = 1000;

export const isThinning = (rule: Thinning): boolean => PERIODS.some((period) => rule[period] > 0);

/** The shortest rule that keeps all that either keeps. */
export const longerOf = (one: Thinning, other: Thinning): Thinning => ({
  daily: Math.max(one.daily, other.daily),
  weekly: Math.max(one.weekly, other.weekly),
  monthly: Math.max(one.monthly, other.monthly),
});

/** The longest rule that keeps only what both keep. */
export const shorterOf = (one: Thinning, other: Thinning): Thinning => ({
  daily: Math.min(one.daily, other.daily),
  weekly: Math.min(one.weekly, other.weekly),
  monthly: Math.min(one.monthly, other.monthly),
});

/** Whether `one` is longer for any period. */
export const isLonger = (one: Thinning, other: Thinning): boolean =>
  PERIODS.some((period) => one[period] > other[period]);

export function formatThinning(rule: Thinning): string {
  return PERIODS.flatMap((period) => (rule[period] > 0 ? `${period}=${rule[period]}` : [])).join() || 'none';
}

/** Returns `null` for invalid text, which includes a period that is given twice. */
export function parseThinning(text: string): Thinning | null {
  if (text.trim() === 'none') return NO_THINNING;
  const rule: Partial<Record<Period, number>> = {};
  for (const part of text.split(',')) {
    const [, name, count] = /^\s*([a-z]+) *= *(\d{1,4})\s*$/.exec(part) ?? [];
    const period = PERIODS.find((known) => known === name);
    if (period === undefined || period in rule || Number(count) > COUNT_MAX) return null;
    rule[period] = Number(count);
  }
  return { ...NO_THINNING, ...rule };
}

export const thinningKind: OptionKind<string> = {
  name: 'rule',
  accepts: `numbers of days, weeks and months up to ${COUNT_MAX}, such as daily=60,weekly=26,monthly=12, or none`,
  schema: matching(
    /^(none|(daily|weekly|monthly) *= *\d{1,4}( *, *(daily|weekly|monthly) *= *\d{1,4}){0,2})$/,
  ),
  parse: (text) => {
    const rule = parseThinning(text);
    return rule && { value: formatThinning(rule) };
  },
  format: (value) => value,
};
