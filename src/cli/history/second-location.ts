import { findBackupPlaces } from '../../install/setup/configured-places.ts';
import { endDespiteHungFiles } from '../../runtime/machine/hung-files.ts';
import { lookAtPlaces } from '../../runtime/restore/backup-places.ts';
import { describeLead } from '../../runtime/restore/place-notes.ts';
import { printNote } from '../common/output.ts';
import type { HistoryFlags } from './history-flags.ts';

/**
 * Runs a command that reads the first backup location, and then names the second if that has more. An undo may be
 * urgent, so it does not begin by waiting for a location that it will not read.
 */
export async function besideSecondLocation<T>(flags: HistoryFlags, work: () => Promise<T>): Promise<T> {
  const leads = findLeads(flags).catch(() => []);

  try {
    return await work();
  } finally {
    for (const lead of await leads) printNote(`${lead}. To read that, name it with --archive`);
    endDespiteHungFiles();
  }
}

async function findLeads(flags: HistoryFlags): Promise<readonly string[]> {
  const places = await findBackupPlaces(flags, false);
  if (places.second === null) return [];

  const { open } = await lookAtPlaces(places, () => Promise.resolve(null), new AbortController().signal);
  const [first, second] = open;
  return first !== undefined && second !== undefined ? describeLead(second, first, 0) : [];
}
