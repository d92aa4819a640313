import type { WriteTime } from '../../backup/format/write-time.ts';
import { type Ancestry, timeOfRevision } from '../../backup/restore/ancestry.ts';
import {
  describeEarlierEpoch,
  describeFreshStart,
  findFreshStart,
} from '../../backup/restore/earlier-epochs.ts';
import { parseTarget, timeText, writeTimeText } from '../../backup/restore/restore-target.ts';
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
import { type FoundScope, findScope, type GivenScope, type History } from '../../undo/history/history.ts';
import { newestIn, oneByOne } from '../../undo/history/newest-items.ts';
import type { LoggedEdit } from '../../undo/summary/edit-log.ts';
import { type EditMeans, isQuick, readEdits } from '../../undo/summary/read-edits.ts';
import { progressOn } from '../backup/progress.ts';
import { readBackups } from '../backup/read-backups.ts';
import { DECRYPTION_ADVICE, readDecryption } from './decryption-flag.ts';
import { editJson, editLine } from './edit-text.ts';
import type { LogFlags } from './history-flags.ts';
import { breakJson, breakText } from './history-text.ts';
import { summaryOf } from './log-summary.ts';
import {
  bytesField,
  controlOf,
  jsonArray,
  momentsOf,
  printAll,
  remark,
  remarkOnEnd,
  remarkOnEpochs,
} from './stream-output.ts';
import { remarkOnUnknownName } from './unknown-name.ts';

/** An epoch that inherited nothing has begun, and the items before this one are of the epoch `earlier`. */
interface FreshStart {
  readonly kind: 'freshStart';
  readonly epoch: number;
  readonly atMs: number;
  readonly earlier: number;
}

type Item = HistoryItem | LoggedEdit | FreshStart;
type PeriodReader = (period: Period) => AsyncGenerator<HistoryItem | LoggedEdit>;

interface Listing {
  readonly reading: Reading;
  readonly given: GivenScope;
  readonly flags: LogFlags;
  readonly means: EditMeans;
}

/** How many changes or edits have been listed. */
interface Tally {
  count: number;
}

/** What `--limit` reads first. Each read of edits begins with a full backup, so those should be few. */
const FIRST_REVISIONS = { changes: 4096n, edits: 500_000n } as const;

/** Runs `etcd-mesos backup log`. Its temporary files have no name, so a signal may simply end it. */
export async function printLog(given: GivenScope, flags: LogFlags): Promise<void> {
  const { signal } = new AbortController();
  const wish = { moments: momentsOf([flags.to, flags.from], flags) };

  const progress = progressOn(process.stderr, { isWanted: process.stderr.isTTY === true });
  const control = controlOf(flags, progress, signal);
  const decryption = await readDecryption(flags);

  await readBackups(flags, wish, signal, (backups) => {
    const withFiles = <T>(use: (history: History) => Promise<T>): Promise<T> =>
      withHistory(backups, control, use).finally(progress.end);
    return printPeriod(readingOf(backups, control), given, flags, { withFiles, decryption });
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
    await printSummary(period, { reading, given, flags, means });
  } else {
    const earlier = flags.epoch === undefined ? await earlierPeriods(period, from, nowMs, reading) : [];
    await printList(earlier, period, { reading, given, flags, means });
  }
  await remarkOnEnd(reading, { ancestry, revision: last });

  const hint = beginsEarlier(from, ancestry) ? await describeEarlierEpoch(archive, ancestry, signal) : null;
  if (hint !== null) remark(hint);
  else if (from?.kind === 'time') await remarkOnStart(reading, period, from.atMs);
}

async function printSummary(period: Period, { reading, given, flags, means }: Listing): Promise<void> {
  const { ancestry, last } = period;
  const found = await findScope(given, reading, { ancestry, revision: last, needsPrefixes: true });

  const seen = { hasChanges: false };
  const items = historyOf(period, found.selection, reading);
  const parts = summaryOf(items, { ...reading, ...found, period, flags, means, seen });
  await printAll(parts, () => reading.onLogProgress?.(null));

  if (!seen.hasChanges && isQuick(period, last)) await remarkOnUnknownName(period, found.scope, means);
}

/** Prints the changes or the edits. */
async function printList(earlier: readonly Period[], period: Period, listing: Listing): Promise<void> {
  const { reading, flags, means } = listing;
  const { decryption } = means;
  const scopeIn = rememberScopes(listing);
  const seen = { count: 0, hasEncrypted: false };

  const print = async (itemsIn: PeriodReader): Promise<void> => {
    const read = (periods: readonly Period[]): AsyncGenerator<Item> => itemsOf(periods, itemsIn);
    const { limit } = flags;
    const firstRevisions = flags.edits === true ? FIRST_REVISIONS.edits : FIRST_REVISIONS.changes;
    const counts = ({ kind }: Item): boolean => kind === 'changes' || kind === 'edit';

    const periods = [...earlier, period];
    const items =
      limit === undefined ? read(periods) : newestIn(periods, { limit, firstRevisions, counts, read });
    const parts = flags.json === true ? jsonArray(jsonOf(items, flags, seen)) : linesOf(items, listing, seen);
    await printAll(parts, () => reading.onLogProgress?.(null));
  };
  const changesIn: PeriodReader = async function* (each) {
    const items = historyOf(each, (await scopeIn(each)).selection, reading);
    yield* flags.limit === undefined ? items : oneByOne(items);
  };
  const editsIn = (history: History): PeriodReader =>
    async function* (each) {
      const onEncrypted = (): void => {
        seen.hasEncrypted = true;
      };
      yield* readEdits(each, {
        ...(await scopeIn(each)),
        history,
        decryption,
        readsBackup: true,
        onEncrypted,
      });
    };

  if (flags.edits === true) await means.withFiles((history) => print(editsIn(history)));
  else await print(changesIn);

  const advice = decryption === null ? DECRYPTION_ADVICE : `${decryption.file} lacks their keys.`;
  if (seen.hasEncrypted) remark(`Some objects are encrypted, so edits may be missing. ${advice}`);

  // A list of edits takes a full backup whenever it finds one.
  const mayReadBackup = flags.edits === true || isQuick(period, period.last);
  if (seen.count === 0 && earlier.length === 0 && mayReadBackup)
    await remarkOnUnknownName(period, (await scopeIn(period)).scope, means);
}

/** `--limit` reads several ends of one period. */
function rememberScopes({ reading, given, flags }: Listing): (period: Period) => Promise<FoundScope> {
  const scopes = new Map<Ancestry, FoundScope>();

  return async ({ ancestry, last: revision }) => {
    const needsPrefixes = flags.edits === true;
    const found =
      scopes.get(ancestry) ?? (await findScope(given, reading, { ancestry, revision, needsPrefixes }));
    scopes.set(ancestry, found);
    return found;
  };
}

async function remarkOnStart(
  { archive, signal }: Reading,
  { ancestry, after }: Period,
  fromMs: number,
): Promise<void> {
  const [run] = ancestry.runs;
  if (run === undefined || after > run.after) return;

  const first = await timeOfRevision(archive, ancestry, run.after + 1n, signal);
  const starts = [first?.atMs ?? [], ancestry.fulls.map(({ document }) => document.finishedAtMs)].flat();
  if (first !== null && starts.every((atMs) => atMs > fromMs))
    remark(
      `The archive does not reach back to ${timeText(fromMs)}. Its first change is of ${timeText(first.atMs)}.`,
    );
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

async function* jsonOf(
  items: AsyncIterable<Item>,
  { values }: LogFlags,
  listed: Tally,
): AsyncGenerator<object> {
  for await (const item of items) {
    if (item.kind === 'edit') {
      listed.count += 1;
      yield editJson(item, values === true);
      continue;
    }
    if (item.kind !== 'changes') {
      yield item.kind === 'freshStart' ? item : breakJson(item);
      continue;
    }
    for (const { change, key, value } of item.events) {
      listed.count += 1;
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
  { reading: { archive }, flags: { values, edits } }: Listing,
  listed: Tally,
): AsyncGenerator<string> {
  /** Formatting a time is slow, and many revisions can share one. */
  let time: WriteTime & { readonly text: string } = { atMs: Number.NaN, text: '' };
  for await (const item of items) {
    if (item.kind === 'freshStart') {
      yield `-- ${describeFreshStart(archive, item)}\n-- To use a revision from above, add --epoch ${item.earlier}.\n`;
      continue;
    }
    if (item.kind === 'edit') {
      listed.count += 1;
      yield editLine(item, values === true);
      continue;
    }
    if (item.kind !== 'changes') {
      yield breakText(item);
      continue;
    }
    for (const { change, key, value } of item.events) {
      listed.count += 1;
      const { atMs, earliestMs } = item;
      if (atMs !== time.atMs || earliestMs !== time.earliestMs)
        time = { atMs, earliestMs, text: writeTimeText(item) };
      const lead = `${time.text}  ${String(item.revision).padStart(10)}`;
      const shown = values === true && change !== 'deleted' ? `  ${bytesText(value)}` : '';
      yield `${lead}  ${change}  ${bytesText(key)}${shown}\n`;
    }
  }
  if (listed.count === 0)
    yield `The archive has no ${edits ? 'edits' : 'changes'} of these keys in this period.\n`;
}
