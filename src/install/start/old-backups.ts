import { SetupError } from '../setup/setup.ts';
import type { Sighting, Wanted } from './platform.ts';

/* A new cluster cannot use the locations in which an uninstalled one has left its backups. */

export function beginsAfterUninstall({ options }: Wanted, sighting: Sighting): boolean {
  const isUninstalled = sighting.state === 'answers' && sighting.view.uninstall?.done === true;
  return isUninstalled && options.archive !== null && options.bootstrap !== 'restore';
}

export const WAYS_PAST_BACKUPS =
  'To bring a cluster back from its backups, add --bootstrap=restore to your command. ' +
  'For an empty cluster, move the backups aside, or name other locations in options.json.';

export function backupsInTheWay(oldBackups: readonly string[]): SetupError | null {
  if (oldBackups.length === 0) return null;
  return new SetupError(
    'check-failed',
    `the cluster is uninstalled, and its backups are still in ${oldBackups.join(' and ')}`,
    {
      hint: `Nothing was changed. ${WAYS_PAST_BACKUPS}`,
    },
  );
}
