import { describeAlternative, describeChoice, describeLeads } from '../../backup/reading/backup-notes.ts';
import { describeLostEnd, findLostEnd } from '../../backup/reading/lost-end.ts';
import {
  type Backups,
  isFaultOfLocation,
  openBackups,
  type Wish,
} from '../../backup/reading/open-backups.ts';
import { assert } from '../../base/assert.ts';
import { findBackupSources, findServedSources } from '../../install/setup/backup-sources.ts';
import { endDespiteHungFiles } from '../../runtime/machine/hung-files.ts';
import type { HostSources } from '../../runtime/restore/restore-backups.ts';
import { knownCircumstances } from '../common/advised-options.ts';
import { printNote } from '../common/output.ts';
import type { ArchiveFlags } from './archive-flags.ts';

/** Lists where the running command looks. `archive` is absent if it knows only the scheduler. */
export async function findSources(flags: ArchiveFlags): Promise<HostSources> {
  const { sourceOf, reachScheduler } = knownCircumstances();
  if (flags.archive !== undefined)
    return await findBackupSources(flags, sourceOf?.('archive') === 'cli', reachScheduler);

  assert(reachScheduler !== undefined, 'a command without a scheduler needs --archive');
  return await findServedSources(await reachScheduler());
}

/** Says on stderr what is read, unless that is simply the first location. */
export function printChoice(backups: Backups): void {
  const { name, spool, isServed } = backups.chosen;
  if (name === 'second' || spool !== null || isServed) printNote(describeChoice(backups));
}

/** Opens the backups for a command whose output is data, and says on stderr what it reads. */
export async function readBackups<T>(
  flags: ArchiveFlags,
  wish: Wish,
  signal: AbortSignal,
  use: (backups: Backups) => Promise<T>,
): Promise<T> {
  try {
    const sources = await findSources(flags);
    const backups = await openBackups(sources, wish, { onNote: printNote, signal });

    printChoice(backups);
    for (const note of describeLeads(backups, backups.chosen.positions[0]?.epoch ?? 0)) printNote(note);

    const lostEnd = await findLostEnd(backups, sources.bookmarks, signal);
    for (const note of describeLostEnd(lostEnd)) printNote(note);

    return await use(backups).catch((error: unknown) => {
      if (isFaultOfLocation(error)) for (const note of describeAlternative(backups)) printNote(note);
      throw error;
    });
  } finally {
    endDespiteHungFiles();
  }
}
