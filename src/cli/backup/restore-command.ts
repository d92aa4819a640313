import type { Command, Option } from 'commander';
import type { Position } from '../../backup/restore/epoch-ends.ts';
import type { RestoreTarget } from '../../backup/restore/restore-target.ts';
import { lineOf } from '../../base/shell-quote.ts';
import { dcosMode } from '../common/dcos-mode.ts';

const REPLACED: readonly string[] = ['to', 'epoch', 'raise-by'];
const OF_DATA_DIRECTORY = /^(data-dir|name|initial-.*|owner)$/;

/** Returns the `restore` that was typed, with this amount, and with a target that means `position` on every host. */
export function commandWithRaise(
  typed: Command,
  target: RestoreTarget,
  position: Position,
  raiseBy: bigint,
): string {
  return commandWith(
    typed,
    [...targetWords(typed, target, position), '--raise-by', String(raiseBy)],
    typed.options,
  );
}

/** Returns the `restore` that was typed, for a snapshot file in place of a member's data directory. */
export function commandForFile(typed: Command, target: RestoreTarget, position: Position): string {
  const options = typed.options.filter((option) => !OF_DATA_DIRECTORY.test(option.name()));
  return commandWith(
    typed,
    [...targetWords(typed, target, position), '--snapshot-file', 'restored.db'],
    options,
  );
}

function targetWords(
  typed: Command,
  target: RestoreTarget,
  { epoch, revision }: Position,
): readonly string[] {
  // Any other target also chooses the users and roles. A time is absolute by now.
  const to: string = target.kind === 'head' ? String(revision) : typed.getOptionValue('to');
  return ['--to', to, '--epoch', String(epoch)];
}

function commandWith(typed: Command, chosen: readonly string[], options: readonly Option[]): string {
  const kept = options.filter((option) => isGiven(typed, option) && !REPLACED.includes(option.name()));
  const words = kept.flatMap((option) => {
    const flag = `--${option.name()}`;
    return option.required ? [flag, String(typed.getOptionValue(option.attributeName()))] : [flag];
  });

  // A completed command could get `--archive`, and would then restore from that location only.
  const program = dcosMode()?.programFor('restore') ?? 'etcd-mesos';
  return `${program} restore ${lineOf([...chosen, ...words])}`;
}

/** Another host's shell may lack the variables that lead to the backups and open them. */
function isGiven(typed: Command, option: Option): boolean {
  const source = typed.getOptionValueSource(option.attributeName());
  const leading = typed.getOptionValue('config') === undefined ? 'archive' : 'config';
  const isAccess = option.short?.startsWith('--archive-') === true;
  return source === 'cli' || (source === 'env' && (isAccess || option.name() === leading));
}
