import { type Command, Option } from 'commander';
import { withAbsoluteTime } from '../../backup/restore/restore-target.ts';
import { archiveLocationKind } from '../../protocol/options/archive-options.ts';
import { PLACE_OPTIONS } from '../../protocol/stores/place-options.ts';
import { URL_EXAMPLES } from '../../protocol/stores/store-kinds.ts';
import type { ArchiveLocation } from '../../runtime/archive/archive-place.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import { integerParser, parserOf } from '../common/option-values.ts';
import { SHARED_HEADINGS } from '../help/headings.ts';

export interface ArchiveFlags extends ArchiveLocation {
  readonly json?: true;
}

/** Adds the options of commands that open an archive. */
export function addArchiveOptions(command: Command, { isOptional = false } = {}): Command {
  return addAccessOptions(
    command.addOption(
      new Option('--archive <location>', `Directory or ${URL_EXAMPLES} of the archive`)
        .helpGroup(SHARED_HEADINGS.archive)
        .env('ETCD_MESOS_ARCHIVE')
        .argParser(parserOf(archiveLocationKind))
        .makeOptionMandatory(!isOptional),
    ),
  );
}

/** Adds the options that say how an archive is reached. */
export function addAccessOptions(command: Command): Command {
  return addPlaceOptions(command, 'archive').option('--json', 'Print the result as JSON');
}

export function addPlaceOptions(command: Command, place: 'archive' | 'copy'): Command {
  for (const { name, scheme, kind, placeholder, namesServer, ...texts } of PLACE_OPTIONS) {
    const flag = `--${place === 'copy' ? 'to-' : ''}${name}${placeholder === undefined ? '' : ` <${placeholder}>`}`;
    const option = new Option(flag, texts[place].command ?? `Like --${name}, for the copy`);
    option.helpGroup(SHARED_HEADINGS[place === 'copy' ? 'copy' : (scheme ?? 'archive')]);
    command.addOption(option.required && namesServer !== true ? option.argParser(parserOf(kind)) : option);
  }
  return command;
}

export const parseEpoch = integerParser(1, 99_999_999);

export const MOMENT =
  'A revision, a time such as 2026-03-01T09:30:00Z or "10m ago", "head" (the newest revision), a full backup’s name, or pin:<name>';
export const parseMoment = (text: string): string => withAbsoluteTime(text, createSystemClock().wallMs());

export const WORK_DIR =
  'Directory for temporary files (needs up to twice the size of a full backup); default: the system temp directory';
