import { type Command, InvalidArgumentError } from 'commander';
import { isPinName, timeText } from '../../backup/restore/restore-target.ts';
import { findPin } from '../../backup/restore/single-backup.ts';
import type { LaterWrites } from '../../backup/upkeep/pins.ts';
import { pinBackup, unpinBackup, writesAfter } from '../../backup/upkeep/pins.ts';
import { countOf } from '../../base/quantities.ts';
import { findLastWriteMs } from '../../protocol/released-sentences.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import { confirm } from '../common/confirm.ts';
import { printResult } from '../common/output.ts';
import { type ArchiveFlags, addArchiveOptions } from './archive-flags.ts';

const never = new AbortController().signal;

export function registerPins(command: Command): void {
  addArchiveOptions(command.command('pin'))
    .description('Keep a full backup under a name, until it is unpinned')
    .argument('<name>', 'Name of the pin; `restore --to pin:<name>` restores the backup', parseName)
    .argument('<full>', 'Name of the full backup, as shown by `backup now` and `backup list`, or "latest"')
    .action(pin);
  addArchiveOptions(command.command('unpin'))
    .description('Let a pinned backup be pruned again, in both backup locations')
    .argument('<name>', 'Name of the pin', parseName)
    .option('--yes', 'Do not ask for confirmation')
    .addHelpText('after', '\nExit code: 1 if there is no such pin, or if the question is declined.')
    .action(unpin);
}

async function pin(name: string, wanted: string, flags: ArchiveFlags): Promise<void> {
  const { openArchiveToChange } = await import('../../runtime/archive/archive-place.ts');
  const archive = await openArchiveToChange(flags, { readOnly: false }, never);
  const request = { name, full: wanted === 'latest' ? null : wanted, atMs: createSystemClock().wallMs() };
  const pinned = await pinBackup(archive, request, never);
  const lacks = await writesAfter(archive, pinned, never);
  const { name: full, document } = pinned;
  const { epoch, revision, startedAtMs, reason } = document;
  const time = timeText(findLastWriteMs(reason) ?? startedAtMs);
  const text = `pin ${name} keeps full backup ${full}: revision ${revision ?? 'unknown'} of ${time}\n`;
  printResult(
    flags,
    { name, full, epoch, revision, startedAtMs, lacks },
    () => `${text}${describeLack(lacks)}\n`,
  );
}

function describeLack(lacks: LaterWrites | null): string {
  if (lacks === null) return 'the archive is damaged, so it is not known how many writes the pin lacks';
  const { writes, epochs } = lacks;
  if (writes === 0 && epochs === 0) return 'it has every write that is archived';
  const others = epochs === 0 ? '' : ` of its epoch, and all writes of ${countOf(epochs, 'later epoch')}`;
  return `it lacks ${countOf(writes, 'archived write')}${others}; to pin the present state, run \`backup now\` and pin that backup`;
}

async function unpin(name: string, flags: ArchiveFlags & { readonly yes?: true }): Promise<void> {
  const { openArchiveToChange } = await import('../../runtime/archive/archive-place.ts');
  const archive = await openArchiveToChange(flags, { readOnly: false }, never);
  const found = await findPin(archive, name, never);
  if (!(await confirm(`The next pruning may delete full backup ${found.full}. Remove pin ${name}?`, flags)))
    return;
  await unpinBackup(archive, name, never);
  printResult(flags, found, () => `pin ${name} is removed\n`);
}

function parseName(text: string): string {
  const name = text.replace(/^pin:/, '');
  if (isPinName(name)) return name;
  throw new InvalidArgumentError(
    'It must be up to 63 letters, digits, dots, dashes and underscores, and begin with a letter or a digit.',
  );
}
