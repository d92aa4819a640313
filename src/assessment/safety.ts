import type { Standing } from './phrase.ts';
import type { ProblemRow } from './problem-row.ts';

/** The answers to "Is the data safe?", worst first. The gravest problem that bears on the data chooses one. */
export const VERDICTS = [
  { level: 'grave', verdict: 'no', standing: 'bad' },
  { level: 'warning', verdict: 'not-fully', standing: 'warning' },
  { level: 'unproven', verdict: 'not-proven', standing: 'unknown' },
  { level: null, verdict: 'yes', standing: 'good' },
] as const;

export interface Safety {
  readonly verdict: (typeof VERDICTS)[number]['verdict'];
  readonly standing: Standing;
  /** The problems that have decided it. */
  readonly codes: readonly string[];
}

export function safetyOf(problems: readonly (ProblemRow & { readonly code: string })[]): Safety {
  const ofData = problems.filter(({ bearsOn }) => bearsOn === 'data');
  for (const { level, verdict, standing } of VERDICTS) {
    const codes = [...new Set(ofData.filter((one) => one.level === level).map(({ code }) => code))];
    if (codes.length > 0) return { verdict, standing, codes };
  }
  return { verdict: 'yes', standing: 'good', codes: [] };
}
