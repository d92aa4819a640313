import type { WriteTime } from '../../backup/format/write-time.ts';
import {
  describeEarlierEpoch,
  describeFreshStart,
  findFreshStart,
} from '../../backup/restore/earlier-epochs.ts';
import { parseTarget, writeTimeText } from '../../backup/restore/restore-target.ts';
import { bytesText } from '../../base/printable-text.ts';
import { readingOf } from '../../runtime/history/history.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import {
  type HistoryItem,
  historyOf,
  type Period,
  periodOf,
  type Reading,
} from '../../undo/history/changes.ts';
import { beginsEarlier, earlierPeriods } from '../../undo/history/earlier-periods.ts';
import { findScope, type GivenScope } from '../../undo/history/history.ts';
import { readBackups } from '../backup/read-backups.ts';
import type { LogFlags } from './history-flags.ts';
import { breakJson, breakText } from './history-text.ts';
import { summaryOf } from './log-summary.ts';
import {
  bytesField,
  jsonArray,
  momentsOf,
  printAll,
  remark,
  remarkOnEnd,
  remarkOnEpochs,
} from './stream-output.ts';

/** An epoch that inherited nothing has begun, and the items before this one are of the epoch `earlier`. */
interface FreshStart {
  readonly kind: 'freshStart';
  readonly epoch: number;
  readonly atMs: number;
  readonly earlier: number;
}

type Item = HistoryItem | FreshStart;

/** Runs `etcd-mesos backup log`. It needs no temporary files, so a signal may simply end it. */
export async function printLog(given: GivenScope, flags: LogFlags): Promise<void> {
  const { signal } = new AbortController();
  const wish = { moments: momentsOf([flags.to, flags.from], flags) };

  await readBackups(flags, wish, signal, (backups) => printPeriod(readingOf(backups, signal), given, flags));
}

async function printPeriod(reading: Reading, given: GivenScope, flags: LogFlags): Promise<void> {
  const [from, to] = [flags.from === undefined ? null : parseTarget(flags.from), parseTarget(flags.to)];
  await remarkOnEpochs(reading, [flags.to, flags.from], flags);

  const { archive, signal } = reading;
  const nowMs = createSystemClock().wallMs();
  const period = await periodOf({ ...reading, from, to, epoch: flags.epoch ?? null, nowMs });
  const { ancestry, last } = period;

  if (flags.summary === true) {
    const found = await findScope(given, reading, { ancestry, revision: last, needsPrefixes: true });
    const items = historyOf(period, found.selection, reading);
    await printAll(summaryOf(items, { ...reading, ...found, period, flags }));
  } else {
    const earlier = flags.epoch === undefined ? await earlierPeriods(period, from, nowMs, reading) : [];
    const items = itemsOf([...earlier, period], given, reading);
    await printAll(flags.json === true ? jsonArray(jsonOf(items, flags)) : linesOf(items, reading, flags));
  }
  await remarkOnEnd(reading, { ancestry, revision: last });

  const hint = beginsEarlier(from, ancestry) ? await describeEarlierEpoch(archive, ancestry, signal) : null;
  if (hint !== null) remark(hint);
}

async function* itemsOf(
  periods: readonly Period[],
  given: GivenScope,
  reading: Reading,
): AsyncGenerator<Item> {
  let earlier: number | null = null;

  for (const period of periods) {
    const { ancestry, last } = period;
    const { selection } = await findScope(given, reading, { ancestry, revision: last, needsPrefixes: false });

    const start = findFreshStart(ancestry);
    if (earlier !== null && start !== null) yield { kind: 'freshStart', ...start, earlier };

    for await (const item of historyOf(period, selection, reading)) {
      // What came before this epoch's log has just been listed.
      if (earlier === null || item.kind !== 'gap' || !item.isBeforeLog) yield item;
    }
    earlier = ancestry.epoch.document.epoch;
  }
}

async function* jsonOf(items: AsyncIterable<Item>, { values }: LogFlags): AsyncGenerator<object> {
  for await (const item of items) {
    if (item.kind !== 'changes') {
      yield item.kind === 'freshStart' ? item : breakJson(item);
      continue;
    }
    for (const { change, key, value } of item.events) {
      const shown = values === true && change !== 'deleted' ? bytesField('value', value) : {};
      yield {
        kind: change,
        revision: String(item.revision),
        atMs: item.atMs,
        earliestMs: item.earliestMs,
        ...bytesField('key', key),
        ...shown,
      };
    }
  }
}

async function* linesOf(
  items: AsyncIterable<Item>,
  { archive }: Reading,
  { values }: LogFlags,
): AsyncGenerator<string> {
  let isEmpty = true;
  /** Formatting a time is slow, and many revisions can share one. */
  let time: WriteTime & { readonly text: string } = { atMs: Number.NaN, text: '' };
  for await (const item of items) {
    if (item.kind === 'freshStart') {
      yield `-- ${describeFreshStart(archive, item)}\n-- To use a revision from above, add --epoch ${item.earlier}.\n`;
      continue;
    }
    if (item.kind !== 'changes') {
      yield breakText(item);
      continue;
    }
    for (const { change, key, value } of item.events) {
      isEmpty = false;
      const { atMs, earliestMs } = item;
      if (atMs !== time.atMs || earliestMs !== time.earliestMs)
        time = { atMs, earliestMs, text: writeTimeText(item) };
      const lead = `${time.text}  ${String(item.revision).padStart(10)}`;
      const shown = values === true && change !== 'deleted' ? `  ${bytesText(value)}` : '';
      yield `${lead}  ${change}  ${bytesText(key)}${shown}\n`;
    }
  }
  if (isEmpty) yield 'The archive has no changes of these keys in this period.\n';
}
