import { writeTimeText } from '../../backup/restore/restore-target.ts';
import { printable } from '../../base/printable-text.ts';
import { objectText } from '../../undo/kubernetes/names.ts';
import type { LoggedEdit } from '../../undo/summary/edit-log.ts';
import { fieldsJson, fieldsText } from './field-text.ts';
import { argumentOf } from './summary-json.ts';

/* The rows of `backup log --edits`. */

const FIELDS_MAX = 10;
const OBJECT_COLUMNS = 32;
const MANAGER_COLUMNS = 16;

export function editLine(edit: LoggedEdit, showsValues: boolean): string {
  const columns = [
    writeTimeText(edit),
    String(edit.revision).padStart(10),
    printable(objectText(edit.object)).padEnd(OBJECT_COLUMNS),
    printable(edit.manager ?? '-').padEnd(MANAGER_COLUMNS),
    whatText(edit, showsValues),
  ];
  return `${columns.join('  ')}\n`;
}

function whatText({ change, changes, isPutBack }: LoggedEdit, showsValues: boolean): string {
  if (change === 'created') return isPutBack ? 'put back' : 'created';
  if (change === 'marked') return 'marked for deletion';
  if (change === 'deleted') return 'deleted';
  if (changes === null) return 'changed; a value is encrypted, or is not in the archive';

  const fields = fieldsText(changes, showsValues, FIELDS_MAX);
  return isPutBack ? `back to an earlier value: ${fields}` : fields;
}

export function editJson(edit: LoggedEdit, showsValues: boolean): object {
  const { kind, change, atMs, earliestMs, object, manager, isPutBack } = edit;
  return {
    kind,
    change,
    atMs,
    earliestMs,
    revision: String(edit.revision),
    key: object.key,
    object: argumentOf(object),
    manager,
    putBack: isPutBack,
    ...fieldsJson(edit.changes, showsValues),
  };
}
