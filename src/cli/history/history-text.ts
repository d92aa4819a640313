import { isUtf8 } from 'node:buffer';
import type { RestorePlan } from '../../backup/restore/restore-plan.ts';
import { timeText, writeTimeText } from '../../backup/restore/restore-target.ts';
import { printable } from '../../base/printable-text.ts';
import { quote } from '../../base/shell-quote.ts';
import { placeFlagsOf } from '../../protocol/stores/place-options.ts';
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

export type Options = Readonly<Record<string, string | Buffer | number | bigint | true | undefined>>;

/** Returns a `backup undo` command line that reaches the same backup and cluster as this command. */
export function undoCommand(flags: HistoryFlags, scope: ScopeArguments, options: Options): string {
  const connection =
    options['endpoints'] === undefined ? missingOptions('backup undo', knownCircumstances()) : '';
  const program = dcosMode()?.programFor('backup undo') ?? 'etcd-mesos';
  const all = {
    ...options,
    ...sourceOptions(flags),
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

export function argumentsText(scope: ScopeArguments, options: Options, more = ''): string {
  if (scope.kind === 'object') {
    const objects = scope.names.map((name) => optionsText({ object: objectArgument(name) }));
    return `${objects.join(' ')} ${optionsText(options)}${more}`;
  }

  const { kind, text } = scope;
  if (kind !== 'key') return optionsText({ [kind]: text, ...options }) + more;
  return `${optionsText(options)}${more}${String(text).startsWith('-') ? ' --' : ''} ${wordOf(text)}`;
}

/** Formats options for a shell. `true` is a switch, and `undefined` leaves the option out. */
function optionsText(options: Options): string {
  return Object.entries(options)
    .flatMap(([name, value]) => {
      if (value === undefined) return [];
      if (value === true) return `--${name}`;
      return `--${name}${String(value).startsWith('-') ? '=' : ' '}${wordOf(value)}`;
    })
    .join(' ');
}

/** Quotes any bytes for a shell, in a form that is safe to print. */
function wordOf(value: string | Buffer | number | bigint): string {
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
