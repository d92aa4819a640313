import { ARCHIVE_SERIES } from '../archiving/archive-metrics.ts';
import type { FollowerStatus } from '../protocol/api/follower-status.ts';
import { FOLLOWER_ROLES } from '../protocol/api/follower-view.ts';
import { countByCode, labelled, type MetricSeries, one } from '../protocol/api/metric-series.ts';
import { isArchiving } from './follower-status.ts';

type Series = MetricSeries<FollowerStatus>;

/** What a follower has beside the archive's metrics. */
export const OWN_SERIES: readonly Series[] = [
  labelled('gauge', 'follower_role', '1 for the follower’s current role, otherwise 0.', ['role'], (status) =>
    FOLLOWER_ROLES.map((role) => [{ role }, Number(status.role === role)]),
  ),
  one(
    'gauge',
    'follower_archiving',
    '1 while this follower archives new revisions. Always 0 for a standby.',
    (status) => Number(isArchiving(status)),
  ),
  labelled(
    'gauge',
    'cluster_installed',
    'Always 1. Its labels name the cluster in alerts, by the archive’s location and ID.',
    ['framework', 'cluster_uuid'],
    ({ archive }) => [[{ framework: archive.place, cluster_uuid: archive.id ?? '' }, 1]],
  ),
  labelled('gauge', 'warnings', 'Active warnings, by code.', ['code'], ({ warnings }) =>
    countByCode(warnings),
  ),
  labelled('gauge', 'conditions', 'The other problems and the missing proofs, by code.', ['code'], (status) =>
    countByCode(status.conditions),
  ),
];

export const FOLLOWER_SERIES: readonly Series[] = [...OWN_SERIES, ...ARCHIVE_SERIES];
