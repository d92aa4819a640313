import { type Group, prefixOf } from '../../undo/causes/key-groups.ts';
import type { ObjectKey } from '../../undo/kubernetes/keys.ts';
import { nameObject, objectArgument } from '../../undo/kubernetes/names.ts';
import { rootObjects } from '../../undo/summary/accidents.ts';
import type { Conclusions, ListedAccident, ListedDeletion } from '../../undo/summary/summary.ts';
import { fieldsJson } from './field-text.ts';
import { bytesField } from './stream-output.ts';
import type { SummaryCommands } from './summary-commands.ts';
import { retainCommands } from './volume-patches.ts';

export function groupJson(group: Group): object {
  if (group.kind === 'prefix') return bytesField('prefix', prefixOf(group));
  return { namespace: group.name, etcdPrefix: group.etcdPrefix };
}

/** The deletions of a burst have rows of their own too. */
export function* conclusionsJson(
  { listed, accidents, isPartial, edits }: Conclusions,
  commands: SummaryCommands,
): Generator<object> {
  const partial = isPartial || undefined;

  for (const deletion of listed) {
    const { fromMs, earliestMs, toMs, group } = deletion;
    yield {
      kind: 'deletion',
      fromMs,
      earliestMs,
      toMs,
      ...groupJson(group),
      ...extentJson(deletion),
      partial,
      command: commands.forDeletion(deletion),
    };
  }

  for (const burst of accidents.filter(({ deletions }) => deletions.length > 1)) {
    const { fromMs, toMs } = burst;
    const objects = burst.deletions.flatMap(rootObjects).map(argumentOf);
    yield {
      kind: 'burst',
      fromMs,
      toMs,
      objects,
      ...extentJson(burst),
      partial,
      command: commands.forAccident(burst),
    };
  }

  for (const edit of edits) {
    const { change, atMs, earliestMs, object } = edit;
    const revision = String(edit.revision);
    yield {
      kind: 'edit',
      change,
      atMs,
      earliestMs,
      revision,
      key: object.key,
      object: argumentOf(object),
      manager: edit.manager ?? undefined,
      ...fieldsJson(edit.changes ?? null, false),
      command: commands.forEdit(edit),
    };
  }
}

function extentJson(deletion: ListedDeletion | ListedAccident): object {
  return {
    deleted: deletion.keys,
    revisionBefore: String(deletion.before),
    lastRevision: String(deletion.last),
    routine: deletion.isRoutine,
    marked: deletion.underWay.map(({ object }) => object.key),
    protect: retainCommands(deletion.volumes),
  };
}

export function argumentOf(object: ObjectKey): string | null {
  const name = nameObject(object);
  return name && objectArgument(name);
}
