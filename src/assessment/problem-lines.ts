import { readMessage, sentences } from '../base/message.ts';
import type { Problem } from './assess.ts';
import { type StatusLine, statusLine, type Tone } from './phrase.ts';

const TONES = { notice: undefined, unproven: undefined, warning: 'warning', grave: 'bad' } as const;

export const toneOf = ({ level }: Problem): Tone | undefined => TONES[level];

export function problemLine(problem: Problem): StatusLine {
  const { code, list, slot } = problem;
  // The message of a warning names its member.
  return statusLine(list === 'warnings' ? null : slot, sentences`${code}: ${readMessage(problem)}`);
}
