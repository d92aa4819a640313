import assert from 'node:assert/strict';
import { rm } from 'node:fs/promises';
import path from 'node:path';
import { buffer } from 'node:stream/consumers';
import { ONLY_READS, placesIn } from '../../archiving/places.ts';
import { isFollowed } from '../../backup/follow/follower-names.ts';
import { describeError } from '../../base/errors.ts';
import { option, sentences } from '../../base/message.ts';
import type { Clock } from '../../base/ports.ts';
import { lacksFirstArchive } from '../../framework/adoption/first-start.ts';
import { findOurs } from '../../framework/adoption/found-seats.ts';
import { FOLLOWED_HINT } from '../../framework/adoption/initial-data.ts';
import { NONE } from '../../protocol/options/declined.ts';
import {
  describeOmission,
  findForgotten,
  type Locations,
  NO_LOCATIONS,
} from '../../protocol/options/forgotten-locations.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import {
  isCopyKeyUnchosen,
  isKeyUnchosen,
  newArchiveRefusal,
  UNCHOSEN_COPY_KEY,
} from '../../protocol/options/unchosen.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { PlaceName } from '../../protocol/record/recovery.ts';
import { parseRecord } from '../../protocol/record/stored-record.ts';
import type { PlacePrefix } from '../../protocol/stores/place-options.ts';
import { type ArchiveLocation, openArchiveStore } from '../../runtime/archive/archive-place.ts';
import { assertMayCreateKeyFiles, findAbsentKeyFiles } from '../../runtime/archive/new-archive-key.ts';
import { archiveAccessOf } from '../../runtime/archive/scheduler-archive.ts';
import { placeOf } from '../../runtime/archive/scheduler-places.ts';
import { createSystemIds } from '../../runtime/machine/ids.ts';
import { nearestExisting } from '../../runtime/machine/make-directory.ts';
import { mayBeginArchive } from '../../runtime/scheduler/admission.ts';
import { ownUserName } from '../../runtime/scheduler/scheduler-config.ts';
import { readUsedLocations } from '../../runtime/state/location-log.ts';
import { openStateToRead } from '../../runtime/state/scheduler-state.ts';
import { type Judged, judged } from './check-line.ts';
import { type SeenMesos, SILENT } from './check-master.ts';

const PROOF = Buffer.from('proof');

/** Also proves that the scheduler could write its state. It takes no lock, because a scheduler may be running. */
export async function readRecord(options: SchedulerOptions): Promise<ClusterRecord | null> {
  const state = await openStateToRead(options, SILENT);
  try {
    await state.proveWritable();
    const bytes = await state.recordBytes();
    const record = bytes && parseRecord(bytes);
    if (record === null || record.framework.name === options.frameworkName) return record;
    throw new Error(`the state belongs to the framework ${record.framework.name}`);
  } finally {
    await state.close();
  }
}

export async function readStoredLocations(options: SchedulerOptions): Promise<Locations> {
  const state = await openStateToRead(options, SILENT);
  try {
    const bytes = await state.recordBytes();
    return await readUsedLocations(bytes && parseRecord(bytes), state);
  } finally {
    await state.close();
  }
}

/** Returns no line unless the options have forgotten the location. */
export function judgeOmission(key: PlacePrefix, forgotten: Locations): readonly Judged[] {
  const location = forgotten[key];
  if (location === null) return [];

  const { problem, advice } = describeOmission(key, location);
  return [judged('failed', problem, advice)];
}

export function judgeState({ zkState, stateDir }: SchedulerOptions, record: ClusterRecord | null): Judged {
  const holds = `${zkState ?? stateDir} holds ${record ? `the cluster ${record.cluster}` : 'no cluster yet'}`;
  return judged('passed', `${holds}, and can be written${zkState === null ? asUser() : ''}`);
}

/** The scheduler may run as another user. */
const asUser = (): string => ` by the user ${ownUserName()}`;

/** Reads first, and writes nothing to a place that holds another cluster's archive. */
export async function checkPlace(
  name: PlaceName,
  options: SchedulerOptions,
  known: { readonly mesos: Promise<SeenMesos>; readonly record: Promise<ClusterRecord | null> },
  clock: Clock,
  signal: AbortSignal,
): Promise<readonly Judged[]> {
  const of = name === 'copy' ? 'archiveCopy' : 'archive';
  const given = options[of];
  if (given === null) return await checkAbsence(of, options);

  const record = await known.record.catch(() => null);
  const newKeyFiles = mayBeginArchive(options, record) ? await findAbsentKeyFiles(options) : [];
  await assertMayCreateKeyFiles(newKeyFiles, options, clock);
  if (newKeyFiles.length > 0)
    return [
      await judgeWritable(
        placeOf(given, options, of),
        `${given} would get a new archive and a new key`,
        signal,
      ),
    ];

  const access = await archiveAccessOf(options, clock);
  assert(access !== null, 'a second location needs a first');
  const recordOf = record && access.rehearsed === undefined ? () => Promise.resolve(record) : null;
  const places = placesIn(access.rehearsed ?? access, clock, recordOf, ONLY_READS);
  const place = places[name === 'copy' ? 1 : 0];
  const [archive, takeover] = [await place?.open(signal), await place?.takeover(signal)];
  if (takeover) return [judged('failed', takeover.text, 'See docs/lost-site.md.')];
  if (archive && isFollowed(archive))
    return [judged('failed', `${given} is a follower’s archive`, FOLLOWED_HINT)];
  const holds = `${given} holds ${archive ? `the archive of the cluster ${archive.owner}` : 'no archive yet'}`;
  if (access.rehearsed)
    return [judged(archive ? 'passed' : 'warning', `${holds}. A rehearsal only reads it`)];
  const isFirst =
    name === 'archive' && !archive && record !== null && lacksFirstArchive(record, options.archiveGivenUp);
  if (isFirst && isKeyUnchosen(options)) throw newArchiveRefusal(given);
  if (name === 'copy' && !archive && record !== null && isCopyKeyUnchosen(options))
    return [judged('warning', `${holds}, and ${UNCHOSEN_COPY_KEY.message}`, UNCHOSEN_COPY_KEY.hint)];
  const own = name === 'archive' && record?.archive?.made === true ? record.archive : null;
  if (!archive && own !== null && own.id !== options.archiveGivenUp)
    return [judged('failed', `${given} lacks this cluster’s archive`, `Mount or name ${own.place}.`)];
  if (archive && !record && options.bootstrap !== 'restore') {
    // The state may be on another host. The labels in Mesos name the cluster too.
    const seats = await known.mesos.then(
      ({ facts }) => findOurs(facts, options.frameworkName).seats,
      () => null,
    );
    if (seats === null) return [judged('unknown', `${holds}, which may not be this one`)];
    if (seats.every(({ owner }) => owner.cluster !== archive.owner))
      return [
        judged(
          'failed',
          `${holds}, which is not this one`,
          sentences`Use an empty location, or recover that cluster with ${option('--bootstrap', 'restore')}.`,
        ),
      ];
  }
  return [await judgeWritable(placeOf(given, options, of), holds, signal)];
}

async function checkAbsence(key: PlacePrefix, options: SchedulerOptions): Promise<readonly Judged[]> {
  // A state that cannot be read has its own line.
  const used = await readStoredLocations(options).catch(() => NO_LOCATIONS);

  const omission = judgeOmission(key, findForgotten(options, used));
  return omission.length > 0 || key === 'archiveCopy' ? omission : [judgeNoBackups(options)];
}

function judgeNoBackups({ declined }: SchedulerOptions): Judged {
  if (declined.includes('archive'))
    return judged('warning', sentences`no backups are made, as ${option('--archive', NONE)} asks`);

  const advice = sentences`Set ${option('--archive')} and ${option('--archive-key-file')}.`;
  return judged('warning', 'no backups are made', advice);
}

/** @param holds what was read at the location */
export async function judgeWritable(
  location: ArchiveLocation,
  holds: string,
  signal: AbortSignal,
): Promise<Judged> {
  const leftover = await proveWritable(location, signal);
  const observed = `${holds}, and was written and read back${path.isAbsolute(location.archive) ? asUser() : ''}`;
  if (leftover === null) return judged('passed', observed);
  return judged(
    'warning',
    `${observed}, but ${leftover}`,
    'Allow deletions, or old backups and this test’s objects stay.',
  );
}

/**
 * Opens a store of its own within the place, so that no reader of the archive sees the test, and nothing of the archive
 * is tidied. Resolves with the reason if the test's object could not be deleted.
 */
async function proveWritable(place: ArchiveLocation, signal: AbortSignal): Promise<string | null> {
  const isDirectory = path.isAbsolute(place.archive);
  const within = isDirectory ? await nearestExisting(place.archive) : place.archive.replace(/\/+$/, '');
  const archive = `${within}/.probe-${createSystemIds().uuid()}`;
  try {
    const store = await openArchiveStore({ ...place, archive }, { readOnly: false }, signal);
    await store.put('proof', PROOF, { ifAbsent: true, signal });
    const isSame = PROOF.equals(await buffer(store.read('proof', { signal })));
    const leftover = await store.remove('proof', signal).then(() => null, describeError);
    if (!isSame) throw new Error(`${place.archive} returns other bytes than were written`);
    return leftover;
  } finally {
    if (isDirectory) await rm(archive, { recursive: true }).catch(() => undefined);
  }
}
