import { isUtf8 } from 'node:buffer';
import type { RestorePlan } from '../../backup/restore/restore-plan.ts';
import { timeText, writeTimeText } from '../../backup/restore/restore-target.ts';
import { printable } from '../../base/printable-text.ts';
import { quote } from '../../base/shell-quote.ts';
import { PLACE_OPTIONS, placeFlagsOf } from '../../protocol/stores/place-options.ts';
import { shownLocation } from '../../runtime/archive/snapshot-location.ts';
import type { HistoryItem } from '../../undo/history/changes.ts';
import type { ScopeArguments } from '../../undo/history/history.ts';
import type { SnapshotPoint } from '../../undo/history/snapshot.ts';
import { objectArgument } from '../../undo/kubernetes/names.ts';
import { configuredArchiveOptions, knownCircumstances, missingOptions } from '../common/advised-options.ts';
import { dcosMode } from '../common/dcos-mode.ts';
import type { HistoryFlags } from './history-flags.ts';

export function pointText(
  point: Pick<RestorePlan, 'ancestry' | 'revision' | 'atMs' | 'earliestMs'> | SnapshotPoint,
): string {
  if ('place' in point) return `revision ${point.revision} of the snapshot ${printable(point.place)}`;

  const { ancestry, revision, atMs, earliestMs } = point;
  const time = atMs === null ? '' : ` (${writeTimeText({ atMs, earliestMs })})`;
  return `revision ${revision} of epoch ${ancestry.epoch.document.epoch}${time}`;
}

type Word = string | Buffer | number | bigint;
/** `true` is a switch, a list repeats the option, and `undefined` leaves it out. */
export type Options = Readonly<Record<string, Word | readonly Word[] | true | undefined>>;

/** A shell takes it for a comment. */
const NO_COMMAND = '# No command can select this alone, because its name has a zero byte. Use a --prefix.';

/** A shell cuts an argument at a zero byte, and the rest may be the name of something else. */
export function canBeTyped(scope: ScopeArguments): boolean {
  const words = scope.kind === 'object' ? scope.names.map(objectArgument) : [scope.text];
  return !words.some((word) => word.includes('\0'));
}

/** Puts `--config` in the place of the options that the directory has supplied. */
function leaveToDirectory(options: Options): Options {
  const { location, sourceOf } = knownCircumstances();
  const supplied = Object.keys(options).filter((name) => sourceOf?.(nameInCode(name)) === 'config');
  if (supplied.length === 0 || location?.config === undefined) return options;

  const rest = Object.entries(options).filter(([name]) => !supplied.includes(name));
  return { ...Object.fromEntries(rest), config: location.config };
}

function nameInCode(option: string): string {
  const place = PLACE_OPTIONS.find(({ name }) => name === option);
  return place?.key ?? option.replaceAll(/-(.)/g, (_, letter: string) => letter.toUpperCase());
}

/** Returns a `backup undo` command line that reaches the same backup and cluster as this command. */
export function undoCommand(flags: HistoryFlags, scope: ScopeArguments, options: Options): string {
  if (!canBeTyped(scope)) return NO_COMMAND;

  const connection =
    options['endpoints'] === undefined ? missingOptions('backup undo', knownCircumstances()) : '';
  const program = dcosMode()?.programFor('backup undo') ?? 'etcd-mesos';
  const all = {
    ...leaveToDirectory({ ...options, ...sourceOptions(flags) }),
    ...(connection.startsWith(' --config ') && { config: undefined }),
  };
  return `${program} backup undo ${argumentsText(scope, all, connection)}`;
}

function sourceOptions(flags: HistoryFlags): Options {
  const { snapshot } = flags;
  // A URL may have a password or a signature.
  if (snapshot !== undefined)
    return { snapshot: shownLocation(snapshot) === snapshot ? snapshot : 'SNAPSHOT_URL' };

  const configured = configuredArchiveOptions(knownCircumstances());
  if (configured !== null) return configured;

  const archive = flags.archive === process.env['ETCD_MESOS_ARCHIVE'] ? undefined : flags.archive;
  return { archive, ...placeFlagsOf(flags) };
}

/** The selection comes first, so that a line that is cut off still shows what it selects. */
export function argumentsText(scope: ScopeArguments, options: Options, more = ''): string {
  if (scope.kind === 'object')
    return optionsText({ object: scope.names.map(objectArgument), ...options }) + more;

  const { kind, text } = scope;
  if (kind !== 'key') return optionsText({ [kind]: text, ...options }) + more;

  const rest = optionsText(options) + more;
  return String(text).startsWith('-') ? `${rest} -- ${wordOf(text)}` : `${wordOf(text)} ${rest}`.trimEnd();
}

function optionsText(options: Options): string {
  return Object.entries(options)
    .flatMap(([name, value]) => {
      if (value === undefined) return [];
      if (value === true) return `--${name}`;
      return [value]
        .flat()
        .map((word) => `--${name}${String(word).startsWith('-') ? '=' : ' '}${wordOf(word)}`);
    })
    .join(' ');
}

/** Quotes any bytes for a shell, in a form that is safe to print. */
function wordOf(value: Word): string {
  const text = String(value);
  const bytes = value instanceof Buffer ? value : Buffer.from(text);
  if (isUtf8(bytes) && printable(text) === text) return quote(text);
  const escaped = (byte: string): string => `\\${byte.charCodeAt(0).toString(8).padStart(3, '0')}`;
  return `$'${bytes.toString('latin1').replace(/[^\w/.:-]/g, escaped)}'`;
}

/** Something that interrupts the list of changes. */
export type Break = Exclude<HistoryItem, { readonly kind: 'changes' }>;

export function breakText(item: Break): string {
  if (item.kind === 'gap' && item.isBeforeLog)
    return `-- The archive's log begins after revision ${item.to}, so earlier changes are not listed.\n`;
  if (item.kind === 'gap')
    return `-- GAP: revisions ${item.from} to ${item.to} are not in the archive's log. Their changes are hidden.\n`;
  const { epoch, parent, revision, atMs } = item;
  const left = item.leavesWrites
    ? `-- The later writes of epoch ${parent} were discarded. To list them, add --epoch ${parent}.\n`
    : '';
  return `-- Epoch ${epoch} began at ${timeText(atMs)} with revision ${revision} of epoch ${parent}.\n${left}`;
}

export const breakJson = (item: Break): object =>
  item.kind === 'gap'
    ? { kind: item.kind, from: String(item.from), to: String(item.to) }
    : { ...item, revision: String(item.revision) };
