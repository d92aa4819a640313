import { COPY_STATES, type PublishedCopy } from '../../protocol/api/archive-view.ts';
import { labelled, type MetricSeries } from '../../protocol/api/metric-series.ts';
import type { PublishedView } from '../../protocol/api/view.ts';

type Series = MetricSeries<PublishedView>;

/** These have no samples unless the archive has a copy. */
export const COPY_SERIES: readonly Series[] = [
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
  gauge('revision', 'Revision up to which the second backup location is complete.', (copy) =>
    Number(copy.copiedRevision),
  ),
  gauge('lag_seconds', 'Age of the oldest revision waiting to be copied.', (copy) => copy.lagMs / 1000),
  gauge(
    'last_verification_timestamp_seconds',
    'Unix time of the last test restore of the second backup location, or 0.',
    (copy) => (copy.lastVerification?.atMs ?? 0) / 1000,
  ),
];

function gauge(name: string, help: string, value: (copy: PublishedCopy) => number): Series {
  return labelled('gauge', `archive_copy_${name}`, help, [], ({ archive }) =>
    archive?.copy === undefined ? [] : [[{}, value(archive.copy)]],
  );
}
