import { isFollowed } from '../../backup/follow/follower-names.ts';
import { timeOfRevision } from '../../backup/restore/ancestry.ts';
import { timeText } from '../../backup/restore/restore-target.ts';
import { DAY_MS, formatDuration, MINUTE_MS } from '../../base/duration.ts';
import { bytesText, printable } from '../../base/printable-text.ts';
import { countOf } from '../../base/quantities.ts';
import { readFollowOptions } from '../../runtime/follower/follower-config.ts';
import { type Group, prefixOf } from '../../undo/causes/key-groups.ts';
import { type HistoryItem, historyUpTo, type Period } from '../../undo/history/changes.ts';
import type { FoundScope, History } from '../../undo/history/history.ts';
import { isContainer } from '../../undo/kubernetes/types.ts';
import { type Interval, type ListedDeletion, Summary } from '../../undo/summary/summary.ts';
import { knownCircumstances } from '../common/advised-options.ts';
import type { LogFlags } from './history-flags.ts';
import { type Break, breakJson, breakText, type Options, undoCommand } from './history-text.ts';
import { bytesField, jsonArray } from './stream-output.ts';
import { PROTECT_FIRST, retainCommands } from './volume-patches.ts';

interface Context
  extends Pick<History, 'archive' | 'signal'>,
    Pick<FoundScope, 'selection' | 'etcdPrefixes'> {
  readonly period: Period;
  readonly flags: LogFlags;
}

interface UndoContext extends Context {
  /** The options with which an undo reaches an etcd that has no scheduler. */
  readonly target: Options | null;
}

interface DeletionRow extends ListedDeletion {
  readonly kind: 'deletion';
  readonly command: string | null;
}

type Row =
  | Break
  | (Interval & { readonly kind: 'interval' })
  | DeletionRow
  | { readonly kind: 'unlisted'; readonly deletions: number };

const UNDER_WAY = 'Deletions that are UNDER WAY at the end of this period, and can be stopped:';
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
  const fromMs = await timeOfRevision(
    archive,
    ancestry,
    (first > period.after ? first : period.after) + 1n,
    signal,
  );
  const toMs = await timeOfRevision(archive, ancestry, period.last, signal);
  const spanMs = fromMs === null || toMs === null ? DAY_MS : toMs - fromMs;
  const intervalMs = INTERVALS_MS.find((each) => spanMs <= each * INTERVALS_MAX) ?? DAY_MS;
  const target = await findFollowedEtcd(context);
  const rows = rowsOf(items, intervalMs, { ...context, target });

  if (flags.json === true) yield* jsonArray(jsonOf(rows, intervalMs));
  else yield* linesOf(rows, intervalMs, isFollowed(archive) && target === null);
}

/** Returns `null` unless the archive was opened with the directory of the follower that writes it. */
async function findFollowedEtcd({ archive }: Context): Promise<Options | null> {
  const { directory, isFollower } = knownCircumstances();
  if (directory === undefined || isFollower !== true || !isFollowed(archive)) return null;

  const { endpoints } = await readFollowOptions(directory);
  return { endpoints: endpoints.join(','), config: directory };
}

async function* rowsOf(
  items: AsyncIterable<HistoryItem>,
  intervalMs: number,
  context: UndoContext,
): AsyncGenerator<Row> {
  const { period, selection, etcdPrefixes, flags } = context;
  const summary = new Summary(intervalMs, etcdPrefixes);
  await summary.recall(historyUpTo({ ...period, revision: period.after }, selection, context));
  for await (const item of items) {
    const ended = item.kind === 'changes' ? summary.add(item) : summary.endInterval();
    if (ended !== null) yield { kind: 'interval', ...ended };
    if (item.kind === 'changes') continue;

    summary.cut();
    yield item;
  }

  const last = summary.endInterval();
  if (last !== null) yield { kind: 'interval', ...last };
  const { listed, unlisted } = summary.finish(flags.prefix === undefined);
  for (const deletion of listed)
    yield { kind: 'deletion', ...deletion, command: commandFor(deletion, context) };
  if (unlisted > 0) yield { kind: 'unlisted', deletions: unlisted };
}

/** Returns `null` if no prefix that can be typed selects the keys. */
function commandFor(
  deletion: ListedDeletion,
  { flags, period, etcdPrefixes, target }: UndoContext,
): string | null {
  const { group, origin, isRoutine, underWay } = deletion;
  const options = {
    cascade: deletion.hasDependents || undefined,
    to: deletion.before,
    // A Namespace or a definition that is terminating goes on to delete more.
    until: underWay.some(({ object }) => isContainer(object)) ? undefined : deletion.last,
    'before-deletion': !isRoutine || undefined,
    // A revision alone means the newest epoch, but a time in `--to` may have selected another.
    epoch: flags.epoch ?? (flags.to === 'head' ? undefined : period.ancestry.epoch.document.epoch),
    ...target,
  };

  const typedPrefix = flags.etcdPrefix === '' ? '/' : flags.etcdPrefix;
  if (group.kind === 'namespace') {
    const etcdPrefix = etcdPrefixes.length > 1 ? group.etcdPrefix || '/' : typedPrefix;
    return undoCommand(
      flags,
      { kind: 'namespace', text: group.name },
      { 'etcd-prefix': etcdPrefix, ...options },
    );
  }

  const keyOptions = { 'etcd-prefix': typedPrefix, ...options };
  if (origin !== null) return undoCommand(flags, { kind: 'key', text: origin }, keyOptions);

  const prefix = prefixOf(group);
  // No argument can contain a zero byte.
  if (prefix.length === 0 || prefix.includes(0)) return null;
  return undoCommand(flags, { kind: 'prefix', text: prefix }, keyOptions);
}

async function* jsonOf(rows: AsyncIterable<Row>, intervalMs: number): AsyncGenerator<object> {
  const groupJson = (group: Group): object =>
    group.kind === 'prefix'
      ? bytesField('prefix', prefixOf(group))
      : { namespace: group.name, etcdPrefix: group.etcdPrefix };
  for await (const row of rows) {
    if (row.kind === 'interval') {
      const { kind, fromMs } = row;
      for (const { group, ...counts } of row.tallies)
        yield { kind, fromMs, toMs: fromMs + intervalMs, ...groupJson(group), ...counts };
    } else if (row.kind === 'deletion') {
      const { kind, fromMs, toMs, keys, command } = row;
      const revisions = { revisionBefore: String(row.before), lastRevision: String(row.last) };
      yield {
        kind,
        fromMs,
        toMs,
        ...groupJson(row.group),
        deleted: keys,
        ...revisions,
        routine: row.isRoutine,
        marked: row.underWay.map(({ object }) => object.key),
        protect: retainCommands(row.volumes),
        command,
      };
    } else if (row.kind !== 'unlisted') yield breakJson(row);
  }
}

async function* linesOf(
  rows: AsyncIterable<Row>,
  intervalMs: number,
  lacksEndpoints: boolean,
): AsyncGenerator<string> {
  const line = (time: string, counts: readonly (string | number)[], keys: string): string =>
    `${time.padEnd(17)}${counts.map((count) => String(count).padStart(9)).join('')}  ${keys}\n`;
  yield line(`${formatDuration(intervalMs)} from`, ['created', 'changed', 'deleted'], 'keys');
  let hasAccident = false;
  let heading: string | null = null;
  for await (const row of rows) {
    if (row.kind === 'interval') {
      const shown = row.tallies.length > LINES_MAX + 1 ? LINES_MAX : row.tallies.length;
      const time = `${timeText(row.fromMs).slice(0, 16)}Z`;
      for (const [at, { group, created, changed, deleted }] of row.tallies.slice(0, shown).entries())
        yield line(at === 0 ? time : '', [created, changed, deleted], groupText(group));
      const rest = row.tallies.slice(shown);
      const sums = (['created', 'changed', 'deleted'] as const).map((change) =>
        rest.reduce((sum, each) => sum + each[change], 0),
      );
      if (rest.length > 0) yield line('', sums, `in ${rest.length} other places`);
    } else if (row.kind === 'deletion') {
      const section = row.underWay.length > 0 ? UNDER_WAY : 'The largest deletions:';
      if (section !== heading) yield `\n${section}\n`;
      heading = section;

      hasAccident ||= !row.isRoutine;
      yield deletionText(row, row.isRoutine && hasAccident ? null : row.command);
    } else if (row.kind === 'unlisted')
      yield `\nTo see ${countOf(row.deletions, 'more deletion')}, select fewer keys or a shorter time.\n`;
    else yield breakText(row);
  }
  if (heading === null) yield '\nThe archive shows no deletion of these keys in this period.\n';
  else if (lacksEndpoints) yield `\n${NO_SCHEDULER}\n`;
}

function deletionText(deletion: ListedDeletion, command: string | null): string {
  const { group, origin, keys, underWay } = deletion;
  const what = origin === null ? groupText(group) : `${printable(origin)} and its dependents`;
  const lines: string[] = [];

  if (underWay.length === 0)
    lines.push(`${countOf(keys, 'key')}: ${what}${deletion.isRoutine ? ' (routine)' : ''}`);
  else
    lines.push(`${countOf(underWay.length, 'key')} marked for deletion, and ${keys} deleted so far: ${what}`);
  lines.push(`at ${timeText(deletion.fromMs)}, just after revision ${deletion.before}`);

  const isGuess = underWay.length > 0 && underWay.every(({ evidence }) => evidence !== 'read');
  if (isGuess)
    lines.push('This is a GUESS, because the value is encrypted. Ask kubectl whether it is terminating.');

  const patches = retainCommands(deletion.volumes);
  if (patches.length > 0) lines.push(PROTECT_FIRST, ...patches);
  if (command !== null) lines.push(printable(command));

  return `\n${lines.map((line) => `  ${line}\n`).join('')}`;
}

function groupText(group: Group): string {
  if (group.kind === 'namespace') return `namespace ${printable(group.name)}`;
  const prefix = prefixOf(group);
  return prefix.length === 0 ? 'with no common prefix' : bytesText(prefix);
}
