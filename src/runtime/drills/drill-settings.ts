import type { DrillSettings } from '../../protocol/api/drill-routes.ts';
import { OPTIONS, type SchedulerOptions } from '../../protocol/options/options.ts';
import { DEFAULT_SILENCE_MS, DEFAULT_UNREACHABLE_MS } from '../../protocol/options/recovery-options.ts';
import { PUBLIC_PLACE_OPTIONS, placeValuesOf } from '../../protocol/stores/place-options.ts';

const TIMEOUTS = [
  'reseedTimeoutMs',
  'volumeTimeoutMs',
  'prepareTimeoutMs',
  'autoReseedMaxLossMs',
  'archiveSegmentIntervalMs',
] as const;

/** Picks the options that a drill on a copy may know. Anybody who can read the status can read these. */
export function drillSettingsOf(options: SchedulerOptions): DrillSettings {
  const { heartbeatIntervalMs, electionTimeoutMs, quotaBytes, snapshotCount, archive } = options;
  const values = placeValuesOf(options, 'archive');
  const known = PUBLIC_PLACE_OPTIONS.map(({ key }) => [key, values[key]] as const);
  return {
    etcd: { heartbeatIntervalMs, electionTimeoutMs, quotaBytes, snapshotCount },
    timeouts: {
      'unreachable-timeout': options.unreachableTimeoutMs ?? DEFAULT_UNREACHABLE_MS,
      'dead-host': options.unreachableTimeoutMs ?? DEFAULT_SILENCE_MS,
      ...Object.fromEntries(TIMEOUTS.map((key) => [OPTIONS[key].name, options[key]])),
    },
    archive: archive === null ? null : { archive, ...Object.fromEntries(known) },
  };
}
