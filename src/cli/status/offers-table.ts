import { printableAll } from '../../base/printable-text.ts';
import { countOf } from '../../base/quantities.ts';
import type { DebugOffers } from '../../protocol/api/offer-report.ts';
import type { Paint } from '../common/colours.ts';

/** The maximum number of recent offers to show per member. `--json` prints all offers. */
const SHOWN_MAX = 20;

/** For each member, shows the most common reasons for rejecting offers, followed by the most recent offers. */
export function renderOffers(answer: DebugOffers, paint: Paint): string {
  const { summary, offers } = printableAll(answer);
  if (summary.length === 0) return 'no member has needed an offer recently\n';
  return summary
    .map((entry) => {
      const slot = entry['pod-instance-name'];
      const judged = offers.filter((offer) => offer['pod-instance-name'] === slot);
      const shown = judged.slice(-SHOWN_MAX);
      const hidden = judged.length - shown.length;
      return [
        ...summaryLines(entry, paint),
        ...shown.flatMap((offer) => offerLines(offer, paint)),
        ...(hidden === 0 ? [] : [`  … and ${hidden} older offers (use --json to see them)`]),
      ]
        .map((line) => `${line}\n`)
        .join('');
    })
    .join('\n');
}

function summaryLines(entry: DebugOffers['summary'][number], paint: Paint): readonly string[] {
  const { looked, fitted, failed, since, last } = entry;
  const verdict = fitted === 0 ? paint('none fits', 'red') : paint(`${fitted} fit`, 'green');
  return [
    `${paint(entry['pod-instance-name'], 'bold')}: ${countOf(looked, 'offer')} ` +
      `from ${timeOf(since)} to ${timeOf(last)}, ${verdict}`,
    ...failed.map(({ requirement, offers }) => `  ${offers} of ${looked} offers do not fit: ${requirement}`),
  ];
}

function offerLines(entry: DebugOffers['offers'][number], paint: Paint): readonly string[] {
  const { outcome, offer, explanation, timestamp } = entry;
  const mark = outcome === 'pass' ? paint('pass', 'green') : paint('fail', 'red');
  const zone = offer.zone === null ? '' : ` in ${offer.zone}`;
  return [
    `  ${paint(timeOf(timestamp), 'dim')} ${mark} ${offer.hostname}${zone} ${paint(offer.id, 'dim')}`,
    `    ${explanation}`,
  ];
}

const timeOf = (timestamp: string): string => `${timestamp.slice(11, 19)}Z`;
