import { SchedulerError } from '../scheduler-error.ts';

const OLDEST_SUPPORTED = { major: 1, minor: 9 };

/**
 * Throws a {@link SchedulerError} (`mesos-too-old`) if the master is too old for a new cluster. A missing or
 * unrecognizable version is accepted, because a custom build of Mesos may report anything.
 */
export function refuseOldMesos(version: string | undefined): void {
  const match = /^(\d+)\.(\d+)/.exec(version ?? '');
  if (match === null) return;
  const { major, minor } = OLDEST_SUPPORTED;
  const lead = Number(match[1]) - major || Number(match[2]) - minor;
  if (lead >= 0) return;
  throw new SchedulerError(
    'mesos-too-old',
    `the master runs Mesos ${version}, but a new cluster needs Mesos ${major}.${minor} or later`,
    { hint: 'Upgrade Mesos, or DC/OS to 2.0 or later. Nothing has been reserved or launched.' },
  );
}
