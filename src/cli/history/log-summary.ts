import { isFollowed } from '../../backup/follow/follower-names.ts';
import { timeOfRevision } from '../../backup/restore/ancestry.ts';
import { timeText, writeTimeText } from '../../backup/restore/restore-target.ts';
import { DAY_MS, formatDuration, MINUTE_MS } from '../../base/duration.ts';
import { readStoredFollowOptions } from '../../runtime/follower/follower-config.ts';
import { details, wantsDetails } from '../../runtime/log/details.ts';
import { type HistoryItem, historyUpTo, type Period } from '../../undo/history/changes.ts';
import type { FoundScope, History } from '../../undo/history/history.ts';
import { type EditMeans, withDetails } from '../../undo/summary/read-edits.ts';
import { type Conclusions, type Interval, Summary, type UnwatchedSpan } from '../../undo/summary/summary.ts';
import { knownCircumstances } from '../common/advised-options.ts';
import { textOf } from '../common/text-layout.ts';
import type { LogFlags } from './history-flags.ts';
import { type Break, breakJson, breakText, type Options } from './history-text.ts';
import { jsonArray } from './stream-output.ts';
import { SummaryCommands } from './summary-commands.ts';
import { conclusionsJson, groupJson } from './summary-json.ts';
import { conclusionLines, groupText } from './summary-text.ts';

interface Context
  extends Pick<History, 'archive' | 'signal'>,
    Pick<FoundScope, 'selection' | 'etcdPrefixes'> {
  readonly period: Period;
  readonly flags: LogFlags;
  readonly means: EditMeans;
  /** Is set once a selected key was written in the period. */
  readonly seen: { hasChanges: boolean };
}

type Row =
  | Break
  | (Interval & { readonly kind: 'interval' })
  | (Conclusions & { readonly kind: 'conclusions' });

const NO_SCHEDULER =
  'This etcd has no scheduler, so add --endpoints to an undo, and with TLS --cacert, --cert and --key.';
const INTERVALS_MS = [1, 5, 15, 60, 360].map((minutes) => minutes * MINUTE_MS);
/** The shortest interval is used that gives no more intervals than this. */
const INTERVALS_MAX = 30;
/** An interval's other groups share one line. */
const LINES_MAX = 4;

/** Yields the output of `backup log --summary`. */
export async function* summaryOf(
  items: AsyncIterable<HistoryItem>,
  context: Context,
): AsyncGenerator<string> {
  const { archive, period, flags, signal } = context;
  const { ancestry } = period;
  const first = ancestry.runs.find(({ last }) => last > period.after)?.after ?? period.after;
  const from = await timeOfRevision(
    archive,
    ancestry,
    (first > period.after ? first : period.after) + 1n,
    signal,
  );
  const to = await timeOfRevision(archive, ancestry, period.last, signal);
  const spanMs = from === null || to === null ? DAY_MS : to.atMs - from.atMs;
  const intervalMs = INTERVALS_MS.find((each) => spanMs <= each * INTERVALS_MAX) ?? DAY_MS;
  const rows = rowsOf(items, intervalMs, context);

  const target = await findFollowedEtcd(context);
  const commands = new SummaryCommands(flags, context.etcdPrefixes, {
    // A revision alone means the newest epoch, but a time in `--to` may have selected another.
    epoch: flags.epoch ?? (flags.to === 'head' ? undefined : ancestry.epoch.document.epoch),
    ...target,
  });
  if (flags.json === true) return yield* jsonArray(jsonOf(rows, intervalMs, commands));

  const lacksEndpoints = isFollowed(archive) && target === null;
  yield* linesOf(rows, intervalMs, { commands, etcdPrefixes: context.etcdPrefixes, lacksEndpoints });
}

/** Returns `null` unless the archive was opened with the directory of the follower that writes it. */
async function findFollowedEtcd({ archive }: Context): Promise<Options | null> {
  const { directory, isFollower } = knownCircumstances();
  if (directory === undefined || isFollower !== true || !isFollowed(archive)) return null;

  const { endpoints } = await readStoredFollowOptions(directory);
  return endpoints === null ? null : { endpoints: endpoints.join(','), config: directory };
}

async function* rowsOf(
  items: AsyncIterable<HistoryItem>,
  intervalMs: number,
  context: Context,
): AsyncGenerator<Row> {
  const { period, selection, etcdPrefixes, flags, seen } = context;
  const summary = new Summary(intervalMs, etcdPrefixes);
  await summary.recall(historyUpTo({ ...period, revision: period.after }, selection, context));
  for await (const item of items) {
    const ended = item.kind === 'changes' ? summary.add(item) : summary.endInterval();
    seen.hasChanges ||= ended !== null;
    if (ended !== null) yield { kind: 'interval', ...ended };
    if (item.kind === 'changes') continue;

    summary.cut();
    yield item;
  }

  const last = summary.endInterval();
  seen.hasChanges ||= last !== null;
  if (last !== null) yield { kind: 'interval', ...last };
  const conclusions = summary.finish(flags.prefix === undefined && flags.object === undefined);
  // While a deletion is under way, seconds cost volumes.
  const isUrgent = conclusions.accidents.some(({ underWay }) => underWay.length > 0);
  const edits = isUrgent ? conclusions.edits : await withDetails(conclusions.edits, context, context.means);
  yield { kind: 'conclusions', ...conclusions, edits };
}

async function* jsonOf(
  rows: AsyncIterable<Row>,
  intervalMs: number,
  commands: SummaryCommands,
): AsyncGenerator<object> {
  for await (const row of rows) {
    if (row.kind === 'interval') {
      const { kind, fromMs, unwatched } = row;
      const times = {
        fromMs,
        toMs: unwatched?.toMs ?? fromMs + intervalMs,
        ...(unwatched && { unwatched: true }),
      };
      for (const { group, ...counts } of row.tallies)
        yield { kind, ...times, ...groupJson(group), ...counts };
    } else if (row.kind === 'conclusions') yield* conclusionsJson(row, commands);
    else yield breakJson(row);
  }
}

function unwatchedText(fromMs: number, { toMs, first, last }: UnwatchedSpan): string {
  return (
    `-- Revisions ${first} to ${last} were written ${writeTimeText({ earliestMs: fromMs, atMs: toMs })},\n` +
    '-- and archived late. None is missing.\n'
  );
}

async function* linesOf(
  rows: AsyncIterable<Row>,
  intervalMs: number,
  options: {
    readonly commands: SummaryCommands;
    readonly etcdPrefixes: readonly string[];
    readonly lacksEndpoints: boolean;
  },
): AsyncGenerator<string> {
  const { commands, etcdPrefixes, lacksEndpoints } = options;
  yield* details([
    tableLine(`${formatDuration(intervalMs)} from`, ['created', 'changed', 'deleted'], 'keys'),
  ]);

  for await (const row of rows) {
    if (row.kind === 'interval') {
      if (wantsDetails()) yield* intervalLines(row, etcdPrefixes);
    } else if (row.kind === 'conclusions') {
      yield textOf([...details(['']), ...conclusionLines(row, commands, etcdPrefixes)]);
      if (lacksEndpoints && row.accidents.length + row.edits.length > 0) yield `\n${NO_SCHEDULER}\n`;
    } else yield breakText(row);
  }
}

function intervalLines({ tallies, unwatched, fromMs }: Interval, etcdPrefixes: readonly string[]): string[] {
  const shown = tallies.length > LINES_MAX + 1 ? LINES_MAX : tallies.length;
  const time = unwatched === undefined ? `${timeText(fromMs).slice(0, 16)}Z` : '';
  const lines = tallies
    .slice(0, shown)
    .map(({ group, created, changed, deleted }, at) =>
      tableLine(at === 0 ? time : '', [created, changed, deleted], groupText(group, etcdPrefixes)),
    );

  const rest = tallies.slice(shown);
  const sums = (['created', 'changed', 'deleted'] as const).map((change) =>
    rest.reduce((sum, each) => sum + each[change], 0),
  );
  if (rest.length > 0) lines.push(tableLine('', sums, `in ${rest.length} other places`));

  return unwatched === undefined ? lines : [unwatchedText(fromMs, unwatched), ...lines];
}

const tableLine = (time: string, counts: readonly (string | number)[], keys: string): string =>
  `${time.padEnd(17)}${counts.map((count) => String(count).padStart(9)).join('')}  ${keys}\n`;
