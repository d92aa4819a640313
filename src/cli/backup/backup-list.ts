import { describeFailure, describeLeads } from '../../backup/reading/backup-notes.ts';
import type { FailedLocation, Located } from '../../backup/reading/locations.ts';
import { describeLostEnd, findLostEnd } from '../../backup/reading/lost-end.ts';
import { type Backups, openBackups, reportSource, type Wish } from '../../backup/reading/open-backups.ts';
import { type ArchiveSurvey, surveyArchive } from '../../backup/upkeep/survey.ts';
import { CodedError, describeError } from '../../base/errors.ts';
import { printable } from '../../base/printable-text.ts';
import { endDespiteHungFiles } from '../../runtime/machine/hung-files.ts';
import type { Paint } from '../common/colours.ts';
import { printNote, printResult } from '../common/output.ts';
import type { ArchiveFlags } from './archive-flags.ts';
import { renderSurvey } from './backup-table.ts';
import { findSources, printChoice } from './read-backups.ts';

export interface ListFlags extends ArchiveFlags {
  readonly all?: true;
}

interface Listing {
  readonly surveys: readonly (Pick<Located, 'name'> & { readonly survey: ArchiveSurvey })[];
  readonly failed: readonly FailedLocation[];
}

const NEWEST: Wish = { moments: [{ target: { kind: 'head' } }], prefersFirst: true };

/** Runs `etcd-mesos backup list`. It fails only if no location can be listed. */
export async function listBackups(flags: ListFlags): Promise<void> {
  const { signal } = new AbortController();
  const sources = await findSources(flags);
  const notes: string[] = [];
  const onNote = (note: string): void => void notes.push(note);

  try {
    const backups = await openBackups(sources, NEWEST, { onNote, signal });
    const listing = await surveyLocations(backups, flags, onNote, signal);
    const lostEnd = await findLostEnd(backups, sources.bookmarks, signal);
    notes.push(...describeLeads(backups, 0), ...describeLostEnd(lostEnd));

    printChoice(backups);

    const json = {
      ...toJson(listing),
      source: reportSource(backups.chosen),
      notes: notes.length > 0 ? notes : undefined,
    };
    printResult(flags, json, (paint) => render(listing, notes, paint));
  } catch (error) {
    for (const note of notes) printNote(note);
    throw error;
  } finally {
    endDespiteHungFiles();
  }
}

/** The chosen location is shown as the other commands read it, with the spool. */
async function surveyLocations(
  { chosen, all, failed }: Backups,
  flags: ListFlags,
  onNote: (note: string) => void,
  signal: AbortSignal,
): Promise<Listing> {
  const surveys: Listing['surveys'][number][] = [];
  const unlisted: FailedLocation[] = [];

  for (const { name, place, archive } of all.filter(({ spool }) => spool === null)) {
    try {
      const shown = name === chosen.name ? chosen.archive : archive;
      surveys.push({ name, survey: await surveyArchive(shown, signal, flags.all === true ? 'all' : []) });
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      unlisted.push({ name, place, error });
    }
  }

  const [failure] = unlisted;
  if (failure !== undefined && surveys.length === 0) throw failure.error;

  for (const location of unlisted) onNote(describeFailure(location));
  return { surveys, failed: [...failed, ...unlisted] };
}

/** The first location's fields stay at the top, where scripts expect them. */
function toJson({ surveys, failed }: Listing): object {
  const locations: Partial<Record<Located['name'], object>> = {};
  for (const { name, survey } of surveys) locations[name] = survey;
  for (const { name, place, error } of failed) locations[name] = { place, problem: describeError(error) };

  return { ...locations.first, copy: locations.second };
}

function render({ surveys }: Listing, notes: readonly string[], paint: Paint): string {
  const sections = surveys.map(({ name, survey }) => renderSurvey(survey, paint, name));
  const warnings = notes.map((note) => `${paint(`warning: ${printable(note)}`, 'yellow')}\n`);

  return [...sections, ...warnings].join('\n');
}
