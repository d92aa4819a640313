import type { Command } from 'commander';
import { type ArchiveSurvey, surveyArchive } from '../../backup/upkeep/survey.ts';
import { describeError } from '../../base/errors.ts';
import { printable } from '../../base/printable-text.ts';
import { findBackupPlaces } from '../../install/setup/configured-places.ts';
import { endDespiteHungFiles } from '../../runtime/machine/hung-files.ts';
import { lookAtPlaces, type Sight } from '../../runtime/restore/backup-places.ts';
import { describeLead, describeLeftOut } from '../../runtime/restore/place-notes.ts';
import type { Paint } from '../common/colours.ts';
import { printResult } from '../common/output.ts';
import type { ArchiveFlags } from './archive-flags.ts';
import { renderSurvey } from './backup-table.ts';

export interface ListFlags extends ArchiveFlags {
  readonly all?: true;
}

/** Runs `etcd-mesos backup list`. It fails if the first location does, but shows the other places before that. */
export async function listBackups(flags: ListFlags, command: Command): Promise<void> {
  const { signal } = new AbortController();
  const places = await findBackupPlaces(flags, command.getOptionValueSource('archive') === 'cli');
  const older = flags.all === true ? 'all' : [];

  const looking = lookAtPlaces(places, (archive) => surveyArchive(archive, signal, older), signal);
  const sight = await looking.finally(endDespiteHungFiles);

  const [first, second] = sight.open;
  const lead = first !== undefined && second !== undefined ? describeLead(second, first, 0) : [];
  const notes = [...lead, ...describeLeftOut(sight)];

  const hasResult = sight.open.length > 0 || notes.length > 0;
  if (hasResult) printResult(flags, toJson(sight, notes), (paint) => render(sight, notes, paint));

  const failure = sight.failed.find(({ name }) => name === 'first');
  if (failure !== undefined) throw failure.error;
}

/** The first location's fields stay at the top, where scripts expect them. */
function toJson({ open, failed }: Sight<ArchiveSurvey>, notes: readonly string[]): object {
  const locations: Partial<Record<'first' | 'second', object>> = {};
  for (const { name, found } of open) locations[name] = found;
  for (const { name, place, error } of failed) locations[name] = { place, problem: describeError(error) };

  return { ...locations.first, copy: locations.second, notes: notes.length > 0 ? notes : undefined };
}

function render({ open }: Sight<ArchiveSurvey>, notes: readonly string[], paint: Paint): string {
  const sections = open.map(({ name, found }) => renderSurvey(found, paint, name));
  const warnings = notes.map((note) => `${paint(`warning: ${printable(note)}`, 'yellow')}\n`);

  return [...sections, ...warnings].join('\n');
}
