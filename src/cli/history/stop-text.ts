import { printable } from '../../base/printable-text.ts';
import { countOf } from '../../base/quantities.ts';
import type { PlannedStop } from '../../undo/ports.ts';
import { paragraph } from '../common/text-layout.ts';
import type { UndoFlags } from './history-flags.ts';
import { shownKey } from './object-lists.ts';
import { commandForKey } from './undo-commands.ts';

/* What an undo prints about its first phase, which stops the deletions that are under way. */

export const RELAPSE = 'The deletion was NOT seen to stay stopped until the end. Run this command again.';

export function stopPreviewLines(planned: PlannedStop, flags: UndoFlags): string[] {
  const { unmarkings } = planned;
  const lines = [
    ...paragraph(
      `A deletion is under way. To stop it, the mark for deletion is removed from ${countOf(unmarkings.length, 'object')}, ` +
        'and from each claim or volume that it still reaches. Missing keys come back after that, with a preview of their own.',
    ),
  ];

  for (const { object, doubtfulWrite } of unmarkings) {
    lines.push(`    ${shownKey(object.key, planned.etcdPrefixes)}`);
    if (doubtfulWrite === null) continue;

    const command = commandForKey(object.key, planned, flags, { to: doubtfulWrite, overwrite: true });
    lines.push('      a GUESS: it cannot be read, so it gets its earlier value. If it was only edited:');
    lines.push(`      ${printable(command)}`);
  }
  return [...lines, ''];
}

export function stoppedLines(keys: readonly string[], etcdPrefixes: readonly string[]): string[] {
  if (keys.length === 0) return ['The deletion had ended before a mark could be removed.', ''];

  const heading = `${countOf(keys.length, 'key')}: no longer marked, and the deletion has not gone on for some seconds`;
  return [heading, ...keys.map((key) => `    ${shownKey(key, etcdPrefixes)}`), ''];
}
