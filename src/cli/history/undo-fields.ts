import { countOf } from '../../base/quantities.ts';
import type { PreparedUndo } from '../../undo/ports.ts';
import type { Treatment } from '../../undo/treatment.ts';
import { fieldLines, fieldsJson } from './field-text.ts';
import type { UndoFlags } from './history-flags.ts';
import { shownKey } from './object-lists.ts';

/* The part of a preview that names the fields in which objects differ from their past values. */

const OBJECTS_MAX = 20;
const LINES_MAX = 20;
const LEFT: readonly Treatment[] = ['changed', 'recreated', 'changedLater', 'notArchived'];

export function changedFieldLines(undo: PreparedUndo, flags: UndoFlags): string[] {
  return [
    ...sectionLines('These fields will be REVERTED, from now to then:', ['revert'], undo, flags),
    ...sectionLines('These fields are left as they are, and differ from now to then:', LEFT, undo, flags),
  ];
}

function sectionLines(
  heading: string,
  treatments: readonly Treatment[],
  { plan, etcdPrefixes }: PreparedUndo,
  { list, values }: UndoFlags,
): string[] {
  const { byKey, notCompared } = plan.fields;
  const keys = treatments.flatMap((treatment) => plan.objects.get(treatment) ?? []).map(({ key }) => key);
  const differing = keys
    .flatMap((key) => {
      const changes = byKey.get(key);
      return changes === undefined ? [] : [{ key, fields: fieldLines(changes, values === true) }];
    })
    .filter(({ fields }) => fields.length > 0);

  const shown = list ? differing : differing.slice(0, OBJECTS_MAX);
  const lines = shown.flatMap(({ key, fields }) => [
    `    ${shownKey(key, etcdPrefixes)}`,
    ...(list ? fields : shortened(fields)).map((line) => `      ${line}`),
  ]);

  const hidden = differing.length - shown.length;
  if (hidden > 0) lines.push(`    and those of ${countOf(hidden, 'more object')} (see --list)`);
  const unread = keys.filter((key) => notCompared.has(key)).length;
  if (unread > 0) lines.push(`    and ${countOf(unread, 'more object')}, not compared (see backup diff)`);
  return lines.length === 0 ? [] : ['', heading, ...lines];
}

function shortened(lines: readonly string[]): readonly string[] {
  if (lines.length <= LINES_MAX) return lines;
  return [...lines.slice(0, LINES_MAX), `and ${countOf(lines.length - LINES_MAX, 'more line')} (see --list)`];
}

/** The members of an object's row in `--json`. */
export function changedFieldsJson(key: string, { plan }: PreparedUndo, showsValues: boolean): object {
  if (plan.fields.notCompared.has(key)) return { fieldsArePartial: true };
  return fieldsJson(plan.fields.byKey.get(key) ?? null, showsValues);
}
