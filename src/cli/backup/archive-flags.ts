import type { Command } from 'commander';
import { withAbsoluteTime } from '../../backup/restore/restore-target.ts';
import { ARCHIVE_OPTIONS } from '../../protocol/options/archive-options.ts';
import { PLACE_OPTIONS, prefixed } from '../../protocol/stores/place-options.ts';
import { URL_EXAMPLES } from '../../protocol/stores/store-kinds.ts';
import type { ArchiveLocation } from '../../runtime/archive/archive-place.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import { RowOption } from '../common/option-rows.ts';
import { integerParser } from '../common/option-values.ts';
import { SHARED_HEADINGS } from '../help/headings.ts';

export interface ArchiveFlags extends ArchiveLocation {
  readonly json?: true;
}

const OTHERWISE = 'what the configuration directory says';

/** Adds the options of commands that open an archive. */
export function addArchiveOptions(command: Command, { isOptional = false } = {}): Command {
  const about = `Directory or ${URL_EXAMPLES} of the archive; or set ETCD_MESOS_ARCHIVE`;
  const archive = new RowOption({ ...ARCHIVE_OPTIONS.archive, otherwise: OTHERWISE }, about).helpGroup(
    SHARED_HEADINGS.archive,
  );
  archive.isNeeded = !isOptional;
  return addAccessOptions(command.addOption(archive));
}

/** Adds the options that say how an archive is reached. */
export function addAccessOptions(command: Command): Command {
  return addPlaceOptions(command, 'archive').option('--json', 'Print the result as JSON');
}

export function addPlaceOptions(command: Command, place: 'archive' | 'copy'): Command {
  const isCopy = place === 'copy';
  for (const { key, name, scheme, ...texts } of PLACE_OPTIONS) {
    const spec = ARCHIVE_OPTIONS[prefixed(isCopy ? 'archiveCopy' : 'archive', key)];
    const about = texts[place].command ?? `Like --${name}, for the copy`;
    const heading = SHARED_HEADINGS[isCopy ? 'copy' : (scheme ?? 'archive')];
    command.addOption(
      new RowOption({ ...spec, otherwise: OTHERWISE }, about, isCopy ? `to-${name}` : name).helpGroup(
        heading,
      ),
    );
  }
  return command;
}

export const parseEpoch = integerParser(1, 99_999_999);

export const MOMENT =
  'A revision, a time such as 2026-03-01T09:30:00Z or "10m ago", "head" (the newest revision), a full backup’s name, or pin:<name>';
export const parseMoment = (text: string): string => withAbsoluteTime(text, createSystemClock().wallMs());

export const WORK_DIR =
  'Directory for temporary files (needs up to twice the size of a full backup); default: the system temp directory';
