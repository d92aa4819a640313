import { whenText } from '../../backup/restore/restore-target.ts';
import { bytesText, printable } from '../../base/printable-text.ts';
import { countOf } from '../../base/quantities.ts';
import { type Group, prefixOf } from '../../undo/causes/key-groups.ts';
import { findKind } from '../../undo/kubernetes/kinds.ts';
import { objectText } from '../../undo/kubernetes/names.ts';
import { type Accident, rootObjects } from '../../undo/summary/accidents.ts';
import type { Deletion } from '../../undo/summary/deletions.ts';
import type { Edit } from '../../undo/summary/edits.ts';
import type { Conclusions, ListedAccident } from '../../undo/summary/summary.ts';
import { fieldsText } from './field-text.ts';
import { countKinds, namesByKind } from './object-lists.ts';
import type { SummaryCommands } from './summary-commands.ts';
import { PROTECT_FIRST, retainCommands } from './volume-patches.ts';

/* The end of a summary: the deletions, the edits and the creations. */

const UNDER_WAY = 'Deletions that are UNDER WAY at the end of this period, and can be stopped:';
const NO_DELETION = 'The archive shows no deletion of these keys in this period.';
const PARTIAL = 'Not all of them could be remembered, so the counts and commands above may be PARTIAL.';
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

export function conclusionLines(
  { accidents, unlisted, isPartial, edits }: Conclusions,
  commands: SummaryCommands,
  etcdPrefixes: readonly string[],
): string[] {
  const changes = edits.filter(({ change }) => change === 'changed');
  const creations = edits.filter(({ change }) => change === 'created');
  // A routine deletion is most likely the result of whatever else is listed.
  const hasSuspect = changes.length > 0 || accidents.some(({ isRoutine }) => !isRoutine);
  const lines: string[] = [];

  for (const [isUnderWay, group] of Map.groupBy(accidents, ({ underWay }) => underWay.length > 0)) {
    lines.push('', isUnderWay ? UNDER_WAY : 'The largest deletions:');
    for (const accident of group) {
      const command = isWorthUndoing(accident, hasSuspect) ? commands.forAccident(accident) : null;
      lines.push('', ...accidentLines(accident, command, etcdPrefixes).map((line) => `  ${line}`));
    }
  }
  if (unlisted > 0)
    lines.push('', `To see ${countOf(unlisted, 'more deletion')}, select fewer keys or a shorter time.`);
  if (isPartial) lines.push(PARTIAL);
  if (accidents.length === 0) lines.push('', NO_DELETION);
  if (!hasSuspect) lines.push('', BAD_WRITE);

  if (changes.length > 0)
    lines.push('', 'The latest edits. A command also reverts the later edits of its object:');
  for (const edit of changes) {
    const command = commands.forEdit(edit);
    lines.push('', `  ${editText(edit)}`);
    if (edit.changes !== undefined) lines.push(`  ${detailsText(edit)}`);
    if (command !== null) lines.push(`  ${printable(command)}`);
  }

  if (creations.length > 0)
    lines.push('', 'The latest creations:', '', ...creations.map((edit) => `  ${editText(edit)}`));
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
  if (!isRoutine) lines.push(...names);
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
