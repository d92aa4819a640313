import { printable } from '../../base/printable-text.ts';
import { countOf } from '../../base/quantities.ts';
import type { PreparedUndo } from '../../undo/ports.ts';
import type { OtherValue } from '../../undo/reading/other-values.ts';
import { paragraph } from '../common/text-layout.ts';
import type { UndoFlags } from './history-flags.ts';
import { shownKey } from './object-lists.ts';
import { bytesField } from './stream-output.ts';
import { commandForKey, commandWith } from './undo-commands.ts';

/* The part of a preview that names the keys for which the operator may have meant another value. */

const REASONS: Readonly<Record<OtherValue['why'], string>> = {
  changed: 'CHANGED between --to and the deletion. They come back with the OLDER value',
  created: 'created after --to and then deleted, and NOT put back. To get one of them',
  deletedTwice:
    'deleted again after they had got another value. They come back with the FIRST. For the later one',
  mayBeMarked:
    'a GUESS. They cannot be read and are left alone, but were written during the deletion. If one is marked for ' +
    'deletion, or is a Helm release that says "uninstalled"',
  guessedMark:
    'a GUESS. They cannot be read, and a recent write is taken for the mark for deletion, so they get the value ' +
    'before it. If it was an edit',
  guessedEdit:
    'a GUESS. They cannot be read, and their last write is taken for an edit, so they come back with it. If one is ' +
    'still marked for deletion',
  routine: 'NOT put back, because they had a lease, or such keys are created and deleted all the time',
};

export function otherValueLines(undo: PreparedUndo, flags: UndoFlags): string[] {
  const lines: string[] = [];

  for (const why of Object.keys(REASONS) as OtherValue['why'][]) {
    const named = undo.others.get(why);
    if (named === undefined) continue;

    lines.push('', ...paragraph(`${countOf(named.count, 'key')}: ${REASONS[why]}:`));
    for (const other of named.first) {
      lines.push(`    ${shownKey(other.key, undo.etcdPrefixes)}`);
      if (why !== 'routine' && why !== 'changed')
        lines.push(`      ${printable(commandFor(other, undo, flags))}`);
    }
    if (named.count > named.first.length) lines.push(`    and ${named.count - named.first.length} more`);

    if (why !== 'changed') continue;
    lines.push('To get each key as it was when it was deleted, run this instead:');
    lines.push(`  ${printable(commandWith(undo, flags, { 'before-deletion': true, prune: undefined }))}`);
  }

  if (undo.notCompared !== null) {
    const doubt = flags.beforeDeletion
      ? 'Keys may have got another value after this period, and been deleted again'
      : 'Keys may have changed between --to and their deletion';
    lines.push('', ...paragraph(`${doubt}: ${undo.notCompared}.`));
  }
  return lines;
}

export function otherValuesJson(undo: PreparedUndo, flags: UndoFlags): object[] {
  const named = [...undo.others.values()].flatMap(({ first }) => first);
  return named.map((other) => ({
    ...bytesField('key', other.key),
    reason: other.why,
    revision: String(other.revision),
    command: commandFor(other, undo, flags),
  }));
}

/** The undo that gives a key the other value, also after this undo has written it. */
function commandFor({ why, key, revision }: OtherValue, undo: PreparedUndo, flags: UndoFlags): string {
  const isWritten = why !== 'created' && why !== 'routine';
  return commandForKey(key, undo, flags, { to: revision, overwrite: isWritten || undefined });
}
