import { isHighlight, type Phrase, type StatusLine, type Tone } from '../../assessment/phrase.ts';
import type { Colour, Paint } from '../common/colours.ts';
import { forReader } from '../common/reader.ts';

const COLOURS: Readonly<Record<Tone, Colour>> = { good: 'green', warning: 'yellow', bad: 'red' };

export function paintPhrase(phrase: Phrase, paint: Paint): string {
  return phrase
    .map((part) => (isHighlight(part) ? paint(forReader(part.text), COLOURS[part.tone]) : forReader(part)))
    .join('');
}

export function paintLine({ label, phrase }: StatusLine, paint: Paint, labelWidth = 0): string {
  return `${(label ?? '-').padEnd(labelWidth)}  ${paintPhrase(phrase, paint)}`;
}
