import { describeEarlierEpoch } from '../../backup/follow/follower-names.ts';
import type { WriteTime } from '../../backup/format/write-time.ts';
import { parseTarget, writeTimeText } from '../../backup/restore/restore-target.ts';
import { bytesText } from '../../base/printable-text.ts';
import { openReading } from '../../runtime/history/history.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import { type HistoryItem, historyOf, periodOf } from '../../undo/history/changes.ts';
import { findScope, type GivenScope } from '../../undo/history/history.ts';
import type { LogFlags } from './history-flags.ts';
import { breakJson, breakText } from './history-text.ts';
import { summaryOf } from './log-summary.ts';
import { besideSecondLocation } from './second-location.ts';
import { bytesField, jsonArray, printAll, remark, remarkOnEnd, remarkOnEpochs } from './stream-output.ts';

/** Runs `etcd-mesos backup log`. It needs no temporary files, so a signal may simply end it. */
export async function printLog(given: GivenScope, flags: LogFlags): Promise<void> {
  await besideSecondLocation(flags, () => printPeriod(given, flags));
}

async function printPeriod(given: GivenScope, flags: LogFlags): Promise<void> {
  const { signal } = new AbortController();
  const [from, to] = [flags.from === undefined ? null : parseTarget(flags.from), parseTarget(flags.to)];
  const reading = await openReading(flags, signal);
  await remarkOnEpochs(reading, [flags.to, flags.from], flags);

  const period = await periodOf({
    ...reading,
    from,
    to,
    epoch: flags.epoch ?? null,
    nowMs: createSystemClock().wallMs(),
  });
  const needsPrefixes = flags.summary === true;
  const found = await findScope(given, reading, {
    ancestry: period.ancestry,
    revision: period.last,
    needsPrefixes,
  });
  const items = historyOf(period, found.selection, reading);
  if (flags.summary === true) await printAll(summaryOf(items, { ...reading, ...found, period, flags }));
  else await printAll(flags.json === true ? jsonArray(jsonOf(items, flags)) : linesOf(items, flags));
  await remarkOnEnd(reading, { ancestry: period.ancestry, revision: period.last });

  const { epoch } = period.ancestry;
  const earlier = describeEarlierEpoch(reading.archive, epoch);
  const beginsEarlier = from === null || (from.kind === 'time' && from.atMs < epoch.document.createdAtMs);
  if (earlier !== null && beginsEarlier) remark(earlier);
}

async function* jsonOf(items: AsyncIterable<HistoryItem>, { values }: LogFlags): AsyncGenerator<object> {
  for await (const item of items) {
    if (item.kind !== 'changes') {
      yield breakJson(item);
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

async function* linesOf(items: AsyncIterable<HistoryItem>, { values }: LogFlags): AsyncGenerator<string> {
  let isEmpty = true;
  /** Formatting a time is slow, and many revisions can share one. */
  let time: WriteTime & { readonly text: string } = { atMs: Number.NaN, text: '' };
  for await (const item of items) {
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
