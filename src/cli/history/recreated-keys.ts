import { laterOf } from '../../backup/backend/revision-key.ts';
import { printable } from '../../base/printable-text.ts';
import { countOf } from '../../base/quantities.ts';
import { nameObject, type ObjectName } from '../../undo/kubernetes/names.ts';
import { hasOwner } from '../../undo/kubernetes/objects.ts';
import { isContainer, ROUTINE } from '../../undo/kubernetes/types.ts';
import type { PreparedUndo } from '../../undo/ports.ts';
import type { RecreatedKey } from '../../undo/reading/compare.ts';
import { NAMES_MAX } from '../../undo/summary/accidents.ts';
import { paragraph } from '../common/text-layout.ts';
import type { UndoFlags } from './history-flags.ts';
import { commandForKey, commandForScope, commandWith } from './undo-commands.ts';

/* The part of a preview that says how to revert the keys that were created again after `--until`. */

const COMMANDS_MAX = 10;

export function recreatedLines(undo: PreparedUndo, flags: UndoFlags): string[] {
  const keys = undo.plan.recreated.filter(({ object }) => object === null || !isMadeByController(object));
  if (keys.length === 0 || undo.whyOnlyMissing !== null) return [];

  let advice = 'To revert them:';
  let commands = revertCommands(keys, undo, flags);
  if (commands.length > COMMANDS_MAX || keys.length > NAMES_MAX) {
    const until = keys.map(({ modRevision }) => modRevision).reduce(laterOf);
    advice = 'A longer period reverts them. It may include other changes, so read its preview:';
    commands = [commandWith(undo, flags, { until, overwrite: true })];
  }

  const text = `${countOf(keys.length, 'key')}: created again after --until, so --overwrite does not reach them. ${advice}`;
  return ['', ...paragraph(text), ...commands.map((command) => `  ${printable(command)}`)];
}

function isMadeByController(object: NonNullable<RecreatedKey['object']>): boolean {
  return hasOwner(object) || (ROUTINE.has(object.resource) && object.resource !== 'jobs');
}

/** `--prune` removes what the new objects own, such as a Service's new address, which would hold them in place. */
export function revertCommands(
  keys: readonly RecreatedKey[],
  undo: PreparedUndo,
  flags: UndoFlags,
): string[] {
  const commands: string[] = [];
  for (const [to, group] of Map.groupBy(keys, ({ revision }) => revision)) {
    const names = group.flatMap((key) => nameForPruning(key, undo) ?? []);
    if (names.length > 0)
      commands.push(
        commandForScope({ kind: 'object', names }, undo, flags, { to, overwrite: true, prune: true }),
      );

    const others = group.filter((key) => nameForPruning(key, undo) === null).slice(0, COMMANDS_MAX + 1);
    for (const { key } of others) commands.push(commandForKey(key, undo, flags, { to, overwrite: true }));
    if (commands.length > COMMANDS_MAX) break;
  }
  return commands;
}

/** Returns `null` where `--prune` could remove data, or a name would be ambiguous. */
function nameForPruning({ object }: RecreatedKey, { etcdPrefixes }: PreparedUndo): ObjectName | null {
  if (object === null || isContainer(object) || etcdPrefixes.length > 1) return null;
  return nameObject(object);
}
