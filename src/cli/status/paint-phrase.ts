import type { Phrase, StatusLine, Tone } from '../../assessment/phrase.ts';
import type { Colour, Paint } from '../common/colours.ts';

const COLOURS: Readonly<Record<Tone, Colour>> = { good: 'green', warning: 'yellow', bad: 'red' };

export function paintPhrase(phrase: Phrase, paint: Paint): string {
  return phrase
    .map((part) => (typeof part === 'string' ? part : paint(part.text, COLOURS[part.tone])))
    .join('');
}

export function paintLine({ label, phrase }: StatusLine, paint: Paint, labelWidth = 0): string {
  return `${(label ?? '-').padEnd(labelWidth)}  ${paintPhrase(phrase, paint)}`;
}
