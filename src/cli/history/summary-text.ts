import { whenText } from '../../backup/restore/restore-target.ts';
import { bytesText, printable } from '../../base/printable-text.ts';
import { countOf } from '../../base/quantities.ts';
import { countRows } from '../../base/wrap.ts';
import { details, wantsDetails } from '../../runtime/log/details.ts';
import { type Group, prefixOf } from '../../undo/causes/key-groups.ts';
import { findKind } from '../../undo/kubernetes/kinds.ts';
import { objectText } from '../../undo/kubernetes/names.ts';
import { type Accident, rootObjects } from '../../undo/summary/accidents.ts';
import type { Deletion } from '../../undo/summary/deletions.ts';
import type { Edit } from '../../undo/summary/edits.ts';
import type { Conclusions, ListedAccident } from '../../undo/summary/summary.ts';
import { SCREEN_COLUMNS } from '../common/text-layout.ts';
import { fieldsText } from './field-text.ts';
import { countKinds, namesByKind } from './object-lists.ts';
import type { SummaryCommands } from './summary-commands.ts';
import { PROTECT_FIRST, retainCommands } from './volume-patches.ts';

/* The end of a summary: the deletions, the edits and the creations. */

const UNDER_WAY = 'Deletions that are UNDER WAY at the end of this period, and can be stopped:';
const LATEST_EDITS = 'The latest edits. A command also reverts the later edits of its object:';
const NO_DELETION = 'The archive shows no deletion of these keys in this period.';
const PARTIAL = 'Not all of them could be remembered, so the counts and commands above may be PARTIAL.';
const LATE = 'Some were archived late, so deletions that belong together may be listed one by one.';
const BAD_WRITE = 'To revert a bad write, find it with backup log, and undo it with --overwrite.';
const OUTCOMES: Readonly<Record<NonNullable<Accident['outcome']>, string>> = {
  undone: 'undone already',
  recreated: 'created again',
  unknown: 'undone already, or created again',
};
const REVERSALS = { undone: OUTCOMES.undone, undo: 'back to an earlier value' };
const NAMES_IN_HEADING = 2;
const PLACES_IN_HEADING = 10;
const NAMES_PER_KIND = 30;
const FIELDS_MAX = 5;
/** The headings and the archive's end take the rest of a screen of 24 rows. */
const ENTRY_ROWS_MAX = 16;
/** The undo's preview names the objects of a longer list. */
const NAME_ROWS_MAX = 4;

/** The lines about one deletion or edit. */
type Entry = readonly string[];

export function conclusionLines(
  { accidents, unlisted, isPartial, edits }: Conclusions,
  commands: SummaryCommands,
  etcdPrefixes: readonly string[],
): string[] {
  const changes = edits.filter(({ change }) => change === 'changed');
  const creations = edits.filter(({ change }) => change === 'created');
  // A routine deletion is most likely the result of whatever else is listed.
  const hasSuspect = changes.length > 0 || accidents.some(({ isRoutine }) => !isRoutine);
  const entryOf = (accident: ListedAccident): Entry => {
    const command = isWorthUndoing(accident, hasSuspect) ? commands.forAccident(accident) : null;
    return indented(accidentLines(accident, command, etcdPrefixes));
  };

  const ended = accidents.filter(({ underWay }) => underWay.length === 0);
  const urgent = accidents.filter(({ underWay }) => underWay.length > 0).map(entryOf);
  const deletions = ended
    .filter(({ isRoutine }) => !(isRoutine && hasSuspect) || wantsDetails())
    .map(entryOf);
  const reverts = changes.map((edit) => indented(editLines(edit, commands.forEdit(edit))));
  const listsCreations = creations.length > 0 && (!hasSuspect || wantsDetails());
  const created = listsCreations ? [indented(creations.map(editText))] : [];

  const shown = selectForScreen(urgent, deletions, reverts, created);
  const shownDeletions = deletions.filter((entry) => shown.has(entry));
  const shownReverts = reverts.filter((entry) => shown.has(entry));

  const lateCount = accidents.filter(
    ({ earliestMs, isRoutine }) => earliestMs !== undefined && !isRoutine,
  ).length;
  const lines = [
    ...section(UNDER_WAY, urgent),
    ...listOf('deletion', 'The largest deletions:', shownDeletions, ended.length),
  ];
  if (unlisted > 0 && ended.length === shownDeletions.length)
    lines.push('', `To see ${countOf(unlisted, 'more deletion')}, select fewer keys or a shorter time.`);
  if (isPartial) lines.push(PARTIAL);
  if (lateCount > 1) lines.push(LATE);
  if (accidents.length === 0) lines.push('', NO_DELETION);

  lines.push(...listOf('edit', LATEST_EDITS, shownReverts, reverts.length));
  lines.push(...section('The latest creations:', created));
  if (!hasSuspect) lines.push('', BAD_WRITE);

  // Each part begins with an empty line, which the first does not need.
  return lines.slice(1);
}

/** Takes what fits beside the deletions that can be stopped. Without such, the first of each list is taken in any case. */
function selectForScreen(urgent: readonly Entry[], ...lists: readonly (readonly Entry[])[]): Set<Entry> {
  if (wantsDetails()) return new Set(lists.flat());

  const shown = new Set(urgent.length > 0 ? [] : lists.flatMap((list) => list.slice(0, 1)));
  for (const list of lists) {
    for (const entry of list) {
      const lines = [...urgent, ...new Set([...shown, entry])].flat();
      if (countRows(lines, SCREEN_COLUMNS) > ENTRY_ROWS_MAX) break;

      shown.add(entry);
    }
  }
  return shown;
}

/** Says before the entries how many are left out, so that a command stays the last line. */
function listOf(noun: string, heading: string, shown: readonly Entry[], total: number): string[] {
  const hidden = total - shown.length;
  if (hidden === 0) return section(heading, shown);

  const rest = `--verbose lists ${countOf(hidden, `more ${noun}`)}.`;
  return shown.length === 0 ? ['', rest] : ['', heading, `(${rest})`, ...shown.flat()];
}

const section = (heading: string, entries: readonly Entry[]): string[] =>
  entries.length === 0 ? [] : ['', heading, ...entries.flat()];

const indented = (lines: readonly string[]): Entry => ['', ...lines.map((line) => `  ${line}`)];

function editLines(edit: Edit, command: string | null): string[] {
  const lines = [editText(edit)];
  if (edit.changes !== undefined) lines.push(detailsText(edit));
  if (command !== null) lines.push(printable(command));
  return lines;
}

function isWorthUndoing(
  { underWay, returning, outcome, isRoutine, wasDrained }: ListedAccident,
  hasSuspect: boolean,
): boolean {
  if (underWay.length > 0) return true;
  return returning > 0 && outcome !== 'undone' && !wasDrained && !(isRoutine && hasSuspect);
}

function editText(edit: Edit): string {
  const { object, revision, reversal } = edit;
  const label = reversal === null ? '' : ` (${REVERSALS[reversal]})`;
  return `${printable(objectText(object))} ${whenText('at', edit)}, revision ${revision}${label}`;
}

function detailsText({ manager, changes }: Edit): string {
  if (!changes) return 'For its fields, see backup log --edits.';

  const fields = fieldsText(changes, false, FIELDS_MAX);
  return manager ? `${printable(manager)} changed ${fields}` : `changed ${fields}`;
}

function accidentLines(
  accident: ListedAccident,
  command: string | null,
  etcdPrefixes: readonly string[],
): string[] {
  const { keys, underWay, isRoutine } = accident;
  const { heading, names } = describe(accident, etcdPrefixes);
  const lines: string[] = [];

  if (underWay.length > 0)
    lines.push(
      `${countOf(underWay.length, 'key')} marked for deletion, and ${keys} deleted so far: ${heading}`,
    );
  else {
    const label = labelOf(accident);
    lines.push(`${countOf(keys, 'key')}: ${heading}${label === null ? '' : ` (${label})`}`);
  }
  if (!isRoutine) lines.push(...(names.length > NAME_ROWS_MAX ? details(names) : names));
  const began = whenText('at', { atMs: accident.fromMs, earliestMs: accident.earliestMs });
  lines.push(`${began}, just after revision ${accident.before}`);

  const isGuess = underWay.length > 0 && underWay.every(({ evidence }) => evidence !== 'read');
  if (isGuess)
    lines.push('This is a GUESS, because the value is encrypted. Ask kubectl whether it is terminating.');

  const patches = retainCommands(accident.volumes);
  if (patches.length > 0) lines.push(PROTECT_FIRST, ...patches);
  if (command === null) return lines;

  if (accident.isOfNodes) lines.push('Undo this only if the machine still runs:');
  return [...lines, printable(command)];
}

function labelOf({ isRoutine, outcome, wasDrained }: ListedAccident): string | null {
  if (isRoutine) return 'routine';
  if (outcome !== null) return OUTCOMES[outcome];
  return wasDrained ? 'cordoned first, so probably removed on purpose' : null;
}

/** Says what was deleted. If that is more than a heading can name, `names` has the lines that do. */
function describe(
  { deletions }: Accident,
  etcdPrefixes: readonly string[],
): { heading: string; names: string[] } {
  const isNamed = ({ roots, hasAllRoots }: Deletion): boolean =>
    hasAllRoots && roots.length > 0 && roots.every(({ object }) => object !== null);
  const objects = deletions.filter(isNamed).flatMap(rootObjects);
  const places = deletions
    .filter((deletion) => !isNamed(deletion))
    .map(({ group }) => `${group.kind === 'namespace' ? 'in ' : ''}${groupText(group, etcdPrefixes)}`);

  const isShort = objects.length <= NAMES_IN_HEADING;
  let parts = isShort ? objects.map((object) => printable(objectText(object))) : countKinds(objects);
  if (parts.length > NAMES_IN_HEADING) parts = [countOf(objects.length, 'object')];
  const distinct = [...new Set(places)];
  const where = distinct.length > PLACES_IN_HEADING ? [`in ${distinct.length} places`] : distinct;
  const heading = [...parts, ...where].join(', ');
  return { heading, names: isShort ? [] : namesByKind(objects, NAMES_PER_KIND) };
}

export function groupText(group: Group, etcdPrefixes: readonly string[]): string {
  if (group.kind === 'namespace') return `namespace ${printable(group.name)}`;
  const prefix = prefixOf(group);
  if (prefix.length === 0) return 'with no common prefix';

  const start = `${etcdPrefixes[0]}/`;
  const isBelow = etcdPrefixes.length === 1 && String(prefix).startsWith(start);
  const kind = isBelow ? findKind(String(prefix).slice(start.length, -1)) : null;
  return kind === null ? bytesText(prefix) : printable(kind.plural);
}
