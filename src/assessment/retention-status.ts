import { formatPeriod } from '../base/duration.ts';
import { option, sentences } from '../base/message.ts';
import { countOf } from '../base/quantities.ts';
import type { PublishedRetention } from '../protocol/api/archive-view.ts';
import { formatThinning, isThinning } from '../protocol/options/thinning.ts';
import { highlight, type StatusLine, statusLine } from './phrase.ts';

export function describePeriod({
  keepMs,
  keepFulls,
}: Pick<PublishedRetention, 'keepMs' | 'keepFulls'>): string {
  return `${formatPeriod(keepMs)} and ${countOf(keepFulls, 'full backup')}`;
}

/** @param flag the option that sets this place's period */
export function retentionLines(
  label: string,
  retention: PublishedRetention | undefined,
  flag: '--archive-keep' | '--archive-copy-keep',
): readonly StatusLine[] {
  if (retention === undefined) return [];

  const { thinning, isPeriodUnknown } = retention;
  const thinned = isThinning(thinning) ? `, then thinned to ${formatThinning(thinning)}` : '';
  const kept = `${describePeriod(retention)}${thinned}`;
  if (!isPeriodUnknown) return [statusLine(label, kept)];

  return [
    statusLine(
      label,
      highlight(sentences`${kept}, because no period is stored. Set ${option(flag)}`, 'warning'),
    ),
  ];
}
