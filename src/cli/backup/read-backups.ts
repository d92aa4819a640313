import { describeAlternative, describeChoice, describeLeads } from '../../backup/reading/backup-notes.ts';
import { describeLostEnd, findLostEnd } from '../../backup/reading/lost-end.ts';
import {
  type Backups,
  isFaultOfLocation,
  openBackups,
  type Wish,
} from '../../backup/reading/open-backups.ts';
import { findBackupSources } from '../../install/setup/backup-sources.ts';
import { endDespiteHungFiles } from '../../runtime/machine/hung-files.ts';
import { knownCircumstances } from '../common/advised-options.ts';
import { printNote } from '../common/output.ts';
import type { ArchiveFlags } from './archive-flags.ts';

/** Opens the backups for a command whose output is data, and says on stderr what it reads. */
export async function readBackups<T>(
  flags: ArchiveFlags,
  wish: Wish,
  signal: AbortSignal,
  use: (backups: Backups) => Promise<T>,
): Promise<T> {
  try {
    const sources = await findBackupSources(flags, knownCircumstances().sourceOf?.('archive') === 'cli');
    const backups = await openBackups(sources, wish, { onNote: printNote, signal });

    const { spool, positions } = backups.chosen;
    if (sources.locations.length > 1 || spool !== null) printNote(describeChoice(backups));
    for (const note of describeLeads(backups, positions[0]?.epoch ?? 0)) printNote(note);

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
