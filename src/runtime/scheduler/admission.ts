import type { Clock, Logger } from '../../base/ports.ts';
import type { Admission } from '../../framework/adoption/first-start.ts';
import { SHARED_USER } from '../../protocol/member-user.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { isPackageApp } from '../../protocol/options/package-app.ts';
import {
  assertNothingUnchosen,
  isKeyUnchosen,
  newArchiveRefusal,
  unchosenForCluster,
} from '../../protocol/options/unchosen.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import { parseRecord } from '../../protocol/record/stored-record.ts';
import { lookForArchive } from '../archive/archive-presence.ts';
import { createKeyFiles, findAbsentKeyFiles } from '../archive/new-archive-key.ts';
import { placeOf } from '../archive/scheduler-places.ts';
import type { SchedulerState } from '../state/scheduler-state.ts';
import { ownUserName } from './scheduler-config.ts';

/** @param etcdVersion that of the members, if it is known */
export function createAdmission(
  options: SchedulerOptions,
  etcdVersion: string | null,
  clock: Clock,
): Admission {
  return {
    assertNewCluster() {
      const sharesUser = isPackageApp(process.env) && ownUserName() === SHARED_USER;
      assertNothingUnchosen(unchosenForCluster(options, { sharesUser, etcdVersion }));
    },
    async assertFirstArchive() {
      if (options.archive === null || !isKeyUnchosen(options)) return;

      const place = placeOf(options.archive, options);
      if ((await lookForArchive(place, clock)) === 'absent') throw newArchiveRefusal(place.archive);
    },
  };
}

/** Creates the named key files if this scheduler is about to begin an archive. Otherwise their absence is an error later. */
export async function prepareArchiveKeys(
  options: SchedulerOptions,
  parts: {
    readonly state: SchedulerState;
    readonly admission: Admission;
    readonly sandbox: string | undefined;
    readonly clock: Clock;
    readonly log: Logger;
  },
  signal: AbortSignal,
): Promise<void> {
  const { state, admission, sandbox } = parts;
  // A task's next launch may be on another agent, so its keys must have been delivered.
  if (sandbox !== undefined) return;
  if (!mayBeginArchive(options, null)) return;

  const files = await findAbsentKeyFiles(options);
  if (files.length === 0) return;

  await state.connected(signal);
  const stored = await state.store.load();
  if (stored === null && options.bootstrap !== 'adopt') admission.assertNewCluster();

  if (mayBeginArchive(options, stored && parseRecord(stored.bytes)))
    await createKeyFiles(files, options, parts);
}

export function mayBeginArchive(options: SchedulerOptions, record: ClusterRecord | null): boolean {
  if (options.bootstrap === 'restore' || options.rehearseInto !== null || options.uninstall === 'true')
    return false;

  // The location of a known archive may only look empty, as a mount point does.
  const known = record?.archive ?? null;
  return known === null || known.id === options.archiveGivenUp;
}
