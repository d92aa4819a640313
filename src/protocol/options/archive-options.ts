import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from '../../base/duration.ts';
import { placeRows } from '../stores/place-options.ts';
import { SCHEMES, STORE_KINDS, URL_EXAMPLES } from '../stores/store-kinds.ts';
import {
  durationKind,
  integerKind,
  matching,
  type OptionKind,
  pathKind,
  sizeKind,
  switchKind,
  textKind,
} from './option-kinds.ts';
import { option } from './option-spec.ts';
import { NO_SCHEDULE, parseSchedule } from './schedule.ts';
import { thinningKind } from './thinning.ts';

const MIB = 1024 ** 2;
const GIB = 1024 ** 3;

export const archiveLocationKind: OptionKind<string> = {
  name: 'location',
  accepts: [
    'an absolute or relative directory path',
    ...Object.values(STORE_KINDS).map(({ title, example }) => `${title} location such as ${example}`),
  ].join(', or '),
  schema: pathKind.schema,
  parse: (text) => {
    const trimmed = text.trim();
    // A mistyped URL must not become the name of a directory.
    const meant = SCHEMES.find((scheme) => trimmed.toLowerCase().startsWith(`${scheme}:`));
    if (meant !== undefined) return STORE_KINDS[meant].pattern.test(trimmed) ? { value: trimmed } : null;
    if (/^\w+:\/\//.test(trimmed)) return null;
    const isElsewhere = /^[\w.-]+:\//.test(trimmed);
    return isElsewhere
      ? { problem: 'remote paths are not supported: mount the directory and use the local path' }
      : pathKind.parse(trimmed);
  },
  format: (value) => value,
};

const directoryKind: OptionKind<string> = {
  ...pathKind,
  parse: (text) =>
    /^\s*\w+:\//.test(text) ? { problem: 'only a local directory is possible' } : pathKind.parse(text),
};

/** A cron expression, which is validated but kept as a string. */
const scheduleKind: OptionKind<string> = {
  name: 'schedule',
  accepts:
    'a five-field cron expression in UTC (minute, hour, day of month, month, day of week), ' +
    `such as "17 3 * * *", or one of @hourly, @daily, @weekly, @monthly and ${NO_SCHEDULE}`,
  schema: matching(/^(none|@[a-z]+|\S+( +\S+){4})$/),
  parse: (text) => {
    const read = parseSchedule(text);
    return 'problem' in read ? read : { value: read.value === null ? NO_SCHEDULE : text.trim() };
  },
  format: (value) => value,
};

/** What a new archive keeps. The options have no defaults, because an absent one keeps what is stored (rule D2). */
export const DEFAULT_KEEP = { fulls: 7, ms: 30 * DAY_MS } as const;

export const ARCHIVE_OPTIONS = {
  archive: option({
    name: 'archive',
    group: 'usual',
    kind: archiveLocationKind,
    whenAbsent: 'a new cluster is refused, and an archive that was in use counts as unreadable',
    about:
      `Where backups are stored: a directory that all schedulers share, or ${URL_EXAMPLES}. ` +
      'Each cluster needs its own archive. With `none`, there are no backups. See docs/backup.md.',
  }),
  archiveGivenUp: option({
    name: 'archive-given-up',
    group: 'archive',
    kind: textKind(/^[A-Za-z0-9-]{1,100}$/, 'the ID of an archive'),
    whenAbsent: 'the scheduler refuses to replace a lost archive with a new one',
    about:
      'ID of an archive that is lost, or that another cluster has taken over by mistake. ' +
      'Setting this allows the scheduler to create a new archive. ' +
      'The warning about a second backup location that has lost its mount has an ID too.',
  }),
  rehearseInto: option({
    name: 'rehearse-into',
    group: 'start',
    kind: directoryKind,
    whenAbsent: 'a restored cluster takes over both backup locations',
    about:
      'Makes --bootstrap=restore a rehearsal: both backup locations are only read, ' +
      'and the restored cluster keeps its backups in this empty directory.',
  }),
  takeOverEpoch: option({
    name: 'take-over-epoch',
    group: 'archive',
    kind: integerKind(1, 99_999_999),
    whenAbsent: 'a restore first watches the backups, and asks if their cluster still writes',
    about:
      'Lets --bootstrap=restore take the backups from the cluster of this epoch at once, even if that still runs.',
  }),
  restoreWithNewCa: option({
    name: 'restore-with-new-ca',
    group: 'start',
    kind: switchKind,
    initial: 'false',
    about:
      'Lets --bootstrap=restore make a new CA if the order key does not open the archived one. ' +
      'Clients without a proxy then need new certificates.',
  }),
  ...placeRows('archive'),
  archiveSegmentIntervalMs: option({
    name: 'archive-segment-interval',
    group: 'archive',
    kind: durationKind(0, MINUTE_MS),
    otherwise: '25ms for a directory, 1s for S3',
    about:
      'How long revisions are buffered before they are archived. Buffered revisions are lost if the ' +
      'scheduler and all members are lost at once. Use 0 to write each revision immediately ' +
      '(directory archives only).',
  }),
  archiveFullSchedule: option({
    name: 'archive-full-schedule',
    group: 'backups',
    kind: scheduleKind,
    initial: '17 3 * * *',
    about: 'Schedule for regular full backups. Additional full backups are taken as needed.',
  }),
  archiveFullAfterBytes: option({
    name: 'archive-full-after',
    group: 'backups',
    kind: sizeKind('B', MIB, 1024 * GIB),
    initial: GIB,
    about:
      'Take a full backup whenever the revision log has grown by this size, to keep restores fast. ' +
      'The default is capped at half of the database quota.',
  }),
  archiveProofIntervalMs: option({
    name: 'archive-proof-interval',
    group: 'archive',
    kind: durationKind(SECOND_MS, DAY_MS),
    initial: 5 * MINUTE_MS,
    about:
      'How often to record a hash of a member’s data. The hashes are used to verify restores. ' +
      'Keep this interval shorter than the compaction interval.',
  }),
  archiveVerifySchedule: option({
    name: 'archive-verify-schedule',
    group: 'backups',
    kind: scheduleKind,
    initial: '47 4 * * 0',
    about:
      'Schedule for test restores. The archive is restored in --state-dir and checked against hashes ' +
      'from the members.',
  }),
  archiveSpoolBytes: option({
    name: 'archive-spool-size',
    group: 'archive',
    kind: sizeKind('B', MIB, 1024 * GIB),
    initial: GIB,
    about:
      'Maximum disk space in --state-dir for buffering revisions while the archive is unavailable. ' +
      'If the buffer fills up, archiving pauses. Revisions that etcd compacts during the pause are not archived.',
  }),
  archiveKeepFulls: option({
    name: 'archive-keep-fulls',
    group: 'backups',
    kind: integerKind(1, 10_000),
    whenAbsent: `the number that the archive has, or ${DEFAULT_KEEP.fulls} for a new one`,
    about: 'Minimum number of full backups to keep, along with the revision log that follows them.',
  }),
  archiveKeepMs: option({
    name: 'archive-keep',
    group: 'backups',
    kind: durationKind(HOUR_MS),
    whenAbsent: `the period that the archive has, or ${DEFAULT_KEEP.ms / DAY_MS} days for a new one`,
    about:
      'How far back you can restore. Older backups are deleted, ' +
      'but at least --archive-keep-fulls full backups are kept.',
  }),
  archiveKeepThinned: option({
    name: 'archive-keep-thinned',
    group: 'backups',
    kind: thinningKind,
    whenAbsent: 'the rule that the archive has, if any',
    about:
      'Beyond --archive-keep, keeps the first full backup of so many days, weeks and months, such as ' +
      'daily=60,weekly=26,monthly=12. The rule is stored in both backup locations, and only `backup prune` shortens it.',
  }),
  archiveCopy: option({
    name: 'archive-copy',
    group: 'copy',
    kind: archiveLocationKind,
    whenAbsent: 'there is no second backup location, and one that was in use counts as unreadable',
    about:
      `A second backup location, a directory or ${URL_EXAMPLES}, to which the archive is copied continuously. ` +
      'A recovery reads it if the archive is lost. Only `none` ends the copying.',
  }),
  ...placeRows('archiveCopy'),
  archiveCopyKeepMs: option({
    name: 'archive-copy-keep',
    group: 'copy',
    kind: durationKind(HOUR_MS),
    whenAbsent: 'the period that it has, and at least that of the archive',
    about: 'How far back you can restore from the second backup location.',
  }),
} as const;

export type ArchiveOptionKey = keyof typeof ARCHIVE_OPTIONS;
