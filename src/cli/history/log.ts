import type { WriteTime } from '../../backup/format/write-time.ts';
import {
  describeEarlierEpoch,
  describeFreshStart,
  findFreshStart,
} from '../../backup/restore/earlier-epochs.ts';
import { parseTarget, writeTimeText } from '../../backup/restore/restore-target.ts';
import { bytesText } from '../../base/printable-text.ts';
import { readingOf, withHistory } from '../../runtime/history/history.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import {
  type HistoryItem,
  historyOf,
  type Period,
  periodOf,
  type Reading,
} from '../../undo/history/changes.ts';
import { beginsEarlier, earlierPeriods } from '../../undo/history/earlier-periods.ts';
import { findScope, type GivenScope, type History } from '../../undo/history/history.ts';
import type { LoggedEdit } from '../../undo/summary/edit-log.ts';
import { type EditMeans, readEdits } from '../../undo/summary/read-edits.ts';
import { readBackups } from '../backup/read-backups.ts';
import { printNote } from '../common/output.ts';
import { DECRYPTION_ADVICE, readDecryption } from './decryption-flag.ts';
import { editJson, editLine } from './edit-text.ts';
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

type Item = HistoryItem | LoggedEdit | FreshStart;
type PeriodReader = (period: Period) => AsyncGenerator<HistoryItem | LoggedEdit>;

/** Runs `etcd-mesos backup log`. Its temporary files have no name, so a signal may simply end it. */
export async function printLog(given: GivenScope, flags: LogFlags): Promise<void> {
  const { signal } = new AbortController();
  const wish = { moments: momentsOf([flags.to, flags.from], flags) };

  const control = { workDir: flags.workDir, onProgress: (): void => {}, onNote: printNote, signal };
  const decryption = await readDecryption(flags);

  await readBackups(flags, wish, signal, (backups) => {
    const withFiles = <T>(use: (history: History) => Promise<T>): Promise<T> =>
      withHistory(backups, control, use);
    return printPeriod(readingOf(backups, signal), given, flags, { withFiles, decryption });
  });
}

async function printPeriod(
  reading: Reading,
  given: GivenScope,
  flags: LogFlags,
  means: EditMeans,
): Promise<void> {
  const [from, to] = [flags.from === undefined ? null : parseTarget(flags.from), parseTarget(flags.to)];
  await remarkOnEpochs(reading, [flags.to, flags.from], flags);

  const { archive, signal } = reading;
  const nowMs = createSystemClock().wallMs();
  const period = await periodOf({ ...reading, from, to, epoch: flags.epoch ?? null, nowMs });
  const { ancestry, last } = period;

  if (flags.summary === true) {
    const found = await findScope(given, reading, { ancestry, revision: last, needsPrefixes: true });
    const items = historyOf(period, found.selection, reading);
    await printAll(summaryOf(items, { ...reading, ...found, period, flags, means }));
  } else {
    const earlier = flags.epoch === undefined ? await earlierPeriods(period, from, nowMs, reading) : [];
    const print = async (itemsIn: PeriodReader): Promise<void> => {
      const items = itemsOf([...earlier, period], itemsIn);
      await printAll(flags.json === true ? jsonArray(jsonOf(items, flags)) : linesOf(items, reading, flags));
    };

    if (flags.edits === true)
      await means.withFiles((history) => print((each) => editsIn(each, given, history, means)));
    else await print((each) => changesIn(each, given, reading));
  }
  await remarkOnEnd(reading, { ancestry, revision: last });

  const hint = beginsEarlier(from, ancestry) ? await describeEarlierEpoch(archive, ancestry, signal) : null;
  if (hint !== null) remark(hint);
}

async function* changesIn(period: Period, given: GivenScope, reading: Reading): AsyncGenerator<HistoryItem> {
  const { ancestry, last: revision } = period;
  const { selection } = await findScope(given, reading, { ancestry, revision, needsPrefixes: false });
  yield* historyOf(period, selection, reading);
}

async function* editsIn(
  period: Period,
  given: GivenScope,
  history: History,
  means: EditMeans,
): ReturnType<PeriodReader> {
  const { ancestry, last: revision } = period;
  const found = await findScope(given, history, { ancestry, revision, needsPrefixes: true });
  const { decryption } = means;

  let hasEncrypted = false;
  const onEncrypted = (): void => {
    hasEncrypted = true;
  };
  yield* readEdits(period, { ...found, history, decryption, readsBackup: true, onEncrypted });

  if (!hasEncrypted) return;
  const advice = decryption === null ? DECRYPTION_ADVICE : `${decryption.file} lacks their keys.`;
  remark(`Some objects are encrypted, so edits may be missing. ${advice}`);
}

async function* itemsOf(periods: readonly Period[], itemsIn: PeriodReader): AsyncGenerator<Item> {
  let earlier: number | null = null;

  for (const period of periods) {
    const { ancestry } = period;
    const start = findFreshStart(ancestry);
    if (earlier !== null && start !== null) yield { kind: 'freshStart', ...start, earlier };

    for await (const item of itemsIn(period)) {
      // What came before this epoch's log has just been listed.
      if (earlier === null || item.kind !== 'gap' || !item.isBeforeLog) yield item;
    }
    earlier = ancestry.epoch.document.epoch;
  }
}

async function* jsonOf(items: AsyncIterable<Item>, { values }: LogFlags): AsyncGenerator<object> {
  for await (const item of items) {
    if (item.kind === 'edit') {
      yield editJson(item, values === true);
      continue;
    }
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
  { values, edits }: LogFlags,
): AsyncGenerator<string> {
  let isEmpty = true;
  /** Formatting a time is slow, and many revisions can share one. */
  let time: WriteTime & { readonly text: string } = { atMs: Number.NaN, text: '' };
  for await (const item of items) {
    if (item.kind === 'freshStart') {
      yield `-- ${describeFreshStart(archive, item)}\n-- To use a revision from above, add --epoch ${item.earlier}.\n`;
      continue;
    }
    if (item.kind === 'edit') {
      isEmpty = false;
      yield editLine(item, values === true);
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
  if (isEmpty) yield `The archive has no ${edits ? 'edits' : 'changes'} of these keys in this period.\n`;
}
