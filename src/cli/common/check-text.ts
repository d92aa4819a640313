import { highlight, statusLine } from '../../assessment/phrase.ts';
import { sentences } from '../../base/message.ts';
import { printable } from '../../base/printable-text.ts';
import type { SetupCheck } from '../../install/check/check-line.ts';
import type { Paint } from './colours.ts';
import { applyLines } from './reader.ts';
import { labelledLines, textOf } from './text-layout.ts';

const TONES = { passed: 'good', warning: 'warning', unknown: 'warning', failed: 'bad' } as const;

export function renderSetupCheck({ lines }: SetupCheck, paint: Paint): string {
  const rows = lines.map(({ topic, result, observed, advice }) =>
    statusLine(
      topic,
      highlight(result, TONES[result]),
      `: ${observed.replace(/\.$/, '')}.`,
      advice ? sentences` ${advice}` : '',
    ),
  );
  const text = [...labelledLines(rows, paint)];

  const applying = applyLines(lines.flatMap(({ advice }) => advice ?? []));
  if (applying.length > 0) text.push('', ...applying.map((line) => printable(line)));
  return textOf(text);
}
