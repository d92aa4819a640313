import type { DrillSettings } from '../../protocol/api/drill-routes.ts';
import { OPTIONS, type SchedulerOptions } from '../../protocol/options/options.ts';

const TIMEOUTS = [
  'unreachableTimeoutMs',
  'reseedTimeoutMs',
  'volumeTimeoutMs',
  'prepareTimeoutMs',
  'autoReseedMaxLossMs',
  'archiveSegmentIntervalMs',
] as const;

/** Picks the options that a drill on a copy may know. Anybody who can read the status can read these. */
export function drillSettingsOf(options: SchedulerOptions): DrillSettings {
  const { heartbeatIntervalMs, electionTimeoutMs, quotaBytes, snapshotCount, archive } = options;
  const s3 = {
    s3Endpoint: options.archiveS3Endpoint ?? undefined,
    s3Region: options.archiveS3Region ?? undefined,
    s3PathStyle: options.archiveS3PathStyle === 'true' || undefined,
  };
  return {
    etcd: { heartbeatIntervalMs, electionTimeoutMs, quotaBytes, snapshotCount },
    timeouts: Object.fromEntries(TIMEOUTS.map((key) => [OPTIONS[key].name, options[key]])),
    archive: archive === null ? null : { archive, ...s3 },
  };
}
