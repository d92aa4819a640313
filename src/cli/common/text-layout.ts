import { renderPart } from '../../assessment/advice.ts';
import { isHighlight, type StatusLine, withoutTones } from '../../assessment/phrase.ts';
import { listParts, type Message } from '../../base/message.ts';
import { printable } from '../../base/printable-text.ts';
import { wrap } from '../../base/wrap.ts';
import { wantsDetails } from '../../runtime/log/details.ts';
import { paintPhrase } from '../status/paint-phrase.ts';
import type { Paint } from './colours.ts';
import { currentReader, forReader } from './reader.ts';

export const COLUMNS = 80;
/** Tables and lists may be wider than prose. */
export const SCREEN_COLUMNS = 100;

/** Stands for a space at which no line may break. Printable text never contains it. */
const GLUE = '\0';

/** Wraps untrusted text so that it fits a standard terminal when indented by `indent` columns. Commands stay whole. */
export function paragraph(message: Message, indent = 0): readonly string[] {
  const reader = currentReader();
  const pieces = listParts(message).map((part) => {
    const text = printable(renderPart(part, reader));
    return typeof part === 'object' && 'command' in part ? text.replaceAll(' ', GLUE) : text;
  });
  return wrap(pieces.join(''), COLUMNS - indent).map((line) => line.replaceAll(GLUE, ' '));
}

/** Leaves out the details, unless they are wanted or have bad news. */
export function wantedLines(lines: readonly StatusLine[]): readonly StatusLine[] {
  const hasBadNews = ({ phrase }: StatusLine): boolean =>
    phrase.some((part) => isHighlight(part) && part.tone !== 'good');

  return lines.filter((line) => line.isDetail !== true || wantsDetails() || hasBadNews(line));
}

/**
 * Puts the labels in one column and wraps the phrases beside them. A highlight is coloured only if it starts the
 * phrase.
 */
export function labelledLines(lines: readonly StatusLine[], paint: Paint, margin = ''): readonly string[] {
  const width = margin.length + Math.max(0, ...lines.map(({ label }) => label?.length ?? 0)) + 2;
  return lines.flatMap(({ label, phrase }) => {
    const [first = '', ...rest] = paragraph(withoutTones(phrase), width);
    const [lead = ''] = phrase;
    const leadText = isHighlight(lead) ? forReader(lead.text) : null;
    const isHighlighted = leadText !== null && first.startsWith(leadText);
    const text = isHighlighted ? paintPhrase([lead, first.slice(leadText.length)], paint) : first;
    return [
      `${margin}${printable(label ?? '')}`.padEnd(width) + text,
      ...rest.map((line) => ' '.repeat(width) + line),
    ];
  });
}

/** Returns no lines at all for an empty section. */
export function labelledSection(
  title: string,
  lines: readonly StatusLine[],
  paint: Paint,
): readonly string[] {
  return lines.length === 0 ? [] : ['', `${title}:`, ...labelledLines(lines, paint, '  ')];
}

export const textOf = (lines: readonly string[]): string => `${lines.join('\n')}\n`;
