import { writeTimeText } from '../../backup/restore/restore-target.ts';
import { printable } from '../../base/printable-text.ts';
import { lineOf } from '../../base/shell-quote.ts';
import { objectText } from '../../undo/kubernetes/names.ts';
import type { LoggedEdit } from '../../undo/summary/edit-log.ts';
import type { ReleaseChange } from '../../undo/summary/release-changes.ts';
import { fieldsJson, fieldsText } from './field-text.ts';
import { argumentOf } from './summary-json.ts';

/* The rows of `backup log --edits`. */

const FIELDS_MAX = 10;
const OBJECT_COLUMNS = 32;
const MANAGER_COLUMNS = 16;

export function editLine(edit: LoggedEdit, showsValues: boolean): string {
  const { object, release } = edit;
  const name = release === undefined ? objectText(object) : `release ${object.namespace}/${release.name}`;
  const columns = [
    writeTimeText(edit),
    String(edit.revision).padStart(10),
    printable(name).padEnd(OBJECT_COLUMNS),
    printable(edit.manager ?? '-').padEnd(MANAGER_COLUMNS),
    release === undefined ? whatText(edit, showsValues) : releaseText(release, rollbackCommand(edit)),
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

function releaseText({ operation, version, previous }: ReleaseChange, rollback: string | null): string {
  const what = `${operation ?? 'encrypted record'}, version ${version}`;
  if (rollback === null) return what;

  const condition = operation === null ? `, unless version ${previous} had failed` : '';
  return `${what}. To go back${condition}: ${printable(rollback)}`;
}

function rollbackCommand({ object, release }: LoggedEdit): string | null {
  if (release?.previous == null || object.namespace === null) return null;

  // Helm looks for its records in Secrets unless it is told otherwise.
  const driver = object.resource === 'configmaps' ? 'HELM_DRIVER=configmap ' : '';
  const words = ['helm', 'rollback', release.name, String(release.previous), '--namespace', object.namespace];
  return driver + lineOf(words);
}

export function editJson(edit: LoggedEdit, showsValues: boolean): object {
  const { kind, change, atMs, earliestMs, object, manager, isPutBack, release } = edit;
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
    ...(release && { release, command: rollbackCommand(edit) }),
    ...fieldsJson(edit.changes, showsValues),
  };
}
