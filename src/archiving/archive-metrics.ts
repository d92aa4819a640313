import {
  ARCHIVE_STATES,
  COPY_STATES,
  gapsAfterFirstBackup,
  type PublishedArchive,
  type PublishedCopy,
} from '../protocol/api/archive-view.ts';
import { labelled, type MetricSeries, one, secondsOf } from '../protocol/api/metric-series.ts';
import type { PublishedView } from '../protocol/api/view.ts';

type Series = MetricSeries<Pick<PublishedView, 'archive'>>;

/** These have no samples unless the archive has a copy. */
const COPY_SERIES: readonly Series[] = [
  labelled(
    'gauge',
    'archive_copy_state',
    '1 for the current state of the second backup location, otherwise 0.',
    ['state'],
    ({ archive }) =>
      archive?.copy === undefined
        ? []
        : COPY_STATES.map((state) => [{ state }, Number(archive.copy?.state === state)]),
  ),
  copyGauge('revision', 'Revision up to which the second backup location is complete.', (copy) =>
    Number(copy.copiedRevision),
  ),
  copyGauge('lag_seconds', 'Age of the oldest revision waiting to be copied.', (copy) => copy.lagMs / 1000),
  copyGauge(
    'last_verification_timestamp_seconds',
    'Unix time of the last test restore of the second backup location, or 0.',
    (copy) => (copy.lastVerification?.atMs ?? 0) / 1000,
  ),
];

/** The metrics that a scheduler and a follower share. */
export const ARCHIVE_SERIES: readonly Series[] = [
  one('gauge', 'archive_configured', '1 if an archive is configured.', (view) =>
    Number(view.archive !== null),
  ),
  labelled(
    'gauge',
    'archive_state',
    '1 for the current archive state, otherwise 0.',
    ['state'],
    ({ archive }) =>
      archive === null ? [] : ARCHIVE_STATES.map((state) => [{ state }, Number(archive.state === state)]),
  ),
  archive('archived_revision', 'Revision up to which all changes have been archived.', (one) =>
    Number(one.archivedRevision),
  ),
  archive('seen_revision', 'The last revision that the archiver has received.', (one) =>
    Number(one.seenRevision),
  ),
  archive('lag_seconds', 'Age of the oldest revision waiting to be archived.', (one) => one.lagMs / 1000),
  archive('waiting_bytes', 'Unarchived data buffered in memory.', (one) => one.waitingBytes),
  archive('spooled_bytes', 'Unarchived data buffered on the local disk.', (one) => one.spooledBytes),
  archive(
    'last_full_timestamp_seconds',
    'Unix time at which the latest full backup started, or 0 if there is no full backup.',
    ({ lastFull }) => secondsOf(lastFull?.startedAtMs),
  ),
  archive(
    'last_full_size_bytes',
    'Size of the latest full backup.',
    ({ lastFull }) => lastFull?.sizeBytes ?? 0,
  ),
  archive(
    'last_proof_timestamp_seconds',
    'Unix time at which a HashKV result was last recorded, or 0 if none has been recorded.',
    ({ lastProof }) => secondsOf(lastProof?.atMs),
  ),
  archive(
    'last_verification_timestamp_seconds',
    'Unix time of the last archive verification (a test restore), or 0 if no verification has run.',
    ({ lastVerification }) => secondsOf(lastVerification?.atMs),
  ),
  archive(
    'last_verification_problems',
    'Problems found by the last archive verification.',
    ({ lastVerification }) => lastVerification?.problems.length ?? 0,
  ),
  archive(
    'gaps',
    'Number of recent gaps in the revision log. Only gaps found since the archiver started are counted.',
    (one) => gapsAfterFirstBackup(one).length,
  ),
  ...COPY_SERIES,
];

/** Defines an archive gauge, which is 0 if no archive is configured or the value is unknown. */
function archive(name: string, help: string, value: (archive: PublishedArchive) => number): Series {
  return one('gauge', `archive_${name}`, help, (view) => (view.archive === null ? 0 : value(view.archive)));
}

function copyGauge(name: string, help: string, value: (copy: PublishedCopy) => number): Series {
  return labelled('gauge', `archive_copy_${name}`, help, [], ({ archive }) =>
    archive?.copy === undefined ? [] : [[{}, value(archive.copy)]],
  );
}
