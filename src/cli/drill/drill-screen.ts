import { statusLine } from '../../assessment/phrase.ts';
import { printable } from '../../base/printable-text.ts';
import { DRILLS } from '../../drills/catalog.ts';
import type { DrillPlace } from '../../protocol/api/drill-report.ts';
import type { DrillListener } from '../../runtime/drills/run-drills.ts';
import { wantsDetails } from '../../runtime/log/details.ts';
import type { ProgressStream } from '../backup/progress.ts';
import { paintFor } from '../common/colours.ts';
import { COLUMNS, labelledLines, paragraph, textOf } from '../common/text-layout.ts';
import { seconds } from './drill-report.ts';

/** Announces each drill, and shows its progress. On a terminal, the last line tells what the drill is waiting for. */
export interface DrillScreen extends DrillListener {
  /** Removes the last line. Call this before printing anything else. */
  clear(): void;
}

const TIME_COLUMNS = 9;
const WHERE: Readonly<Record<DrillPlace, string>> = {
  copy: 'on the drill cluster',
  live: 'on the RUNNING cluster',
};

export function createDrillScreen(
  stream: ProgressStream,
  place: DrillPlace,
  onReport: DrillListener['ended'],
): DrillScreen {
  const paint = paintFor(stream, process.env);
  const canRedraw = stream.isTTY === true && process.env['TERM'] !== 'dumb';
  const clear = (): void => {
    if (canRedraw) stream.write('\r\u001b[K');
  };
  const print = (lines: readonly string[]): void => {
    clear();
    stream.write(textOf(lines));
  };
  const timeOf = (sinceMs: number | null): string =>
    `${(sinceMs === null ? '' : seconds(sinceMs)).padStart(TIME_COLUMNS - 1)}  `;
  const announced = new Set<string>();
  return {
    clear,
    note: (text) => print(paragraph(text)),
    begins: (name) => {
      // What a live drill breaks is what the operator consents to.
      if (place === 'copy' && !wantsDetails()) return;

      const { breaks = '', risks = '' } = DRILLS.find((drill) => drill.name === name) ?? {};
      const about = announced.has(name) ? [] : [statusLine('breaks', breaks), statusLine('risks', risks)];
      announced.add(name);
      print(['', `${paint(name, 'bold')}, ${WHERE[place]}`, ...labelledLines(about, paint, '  ')]);
    },
    happened: (text, sinceMs) => {
      if (!wantsDetails()) return;
      print(paragraph(text, TIME_COLUMNS + 1).map((line, at) => timeOf(at === 0 ? sinceMs : null) + line));
    },
    waiting: (what, sinceMs) => {
      if (!canRedraw) return;
      const line = `${timeOf(sinceMs)}waiting for ${printable(what)}`.slice(
        0,
        (stream.columns || COLUMNS) - 1,
      );
      clear();
      stream.write(paint(line, 'dim'));
    },
    ended: (report, previous) => {
      clear();
      onReport(report, previous);
    },
  };
}
