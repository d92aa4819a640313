import type { Problem } from './assess.ts';
import { type StatusLine, statusLine, type Tone } from './phrase.ts';

const TONES = { notice: undefined, warning: 'warning', grave: 'bad' } as const;

export const toneOf = ({ level }: Problem): Tone | undefined => TONES[level];

export function problemLine(problem: Problem): StatusLine {
  const { code, place, slot, message, next, bearsOn } = problem;
  // The message of a warning names its member.
  const line = statusLine(place === 'blocked' ? slot : null, `${code}: ${message}`);
  return { ...line, code, bearsOn, next, tone: toneOf(problem) };
}
