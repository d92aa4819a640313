import type { ArchiveAccess } from '../../archiving/archive-access.ts';
import { awaitNoWriter } from '../../archiving/living-writer.ts';
import { type Look, lookAt, ONLY_READS, type Place, placesIn } from '../../archiving/places.ts';
import { isFollowed } from '../../backup/follow/follower-names.ts';
import { backoffMs } from '../../base/backoff.ts';
import { joinMessages, option, sentences } from '../../base/message.ts';
import type { Clock, Ids, Logger } from '../../base/ports.ts';
import { type ClusterRecord, isUninstalling } from '../../protocol/record/cluster-record.ts';
import type { Authorities } from '../../protocol/tls/authority.ts';
import {
  keysToRestore,
  type Obstacle,
  objectionToFirstStart,
  placeToRestore,
  type SeenKeys,
} from '../../reconcile/places/without-record.ts';
import { BY_BOOTSTRAP_RESTORE, newRecovery } from '../../reconcile/recovery/new-recovery.ts';
import { tlsFromArchive } from '../../reconcile/tls/archived-state.ts';
import { newTlsRecord } from '../../reconcile/tls/wanted-state.ts';
import type { SchedulerConfig } from '../config.ts';
import type { RecoveryPorts } from '../recovery/recovery-ports.ts';
import { SchedulerError } from '../scheduler-error.ts';
import { lookAtKeys } from '../tls/tls-archiver.ts';
import type { FirstStart, OnWait } from './first-start.ts';
import { isUnconfirmed } from './seats-found-in-offers.ts';
import { outageAfterUninstall } from './uninstalled-outage.ts';

/* To start a cluster with existing data, the scheduler adds a pending recovery to the first cluster record. */

export interface InitialDataPorts {
  readonly clock: Clock;
  readonly ids: Ids;
  readonly log: Logger;
  readonly archive: ArchiveAccess | null;
  readonly authorities?: Authorities | undefined;
  readonly recovery: Pick<RecoveryPorts, 'initialSnapshot'>;
}

/** Applies `--initial-snapshot` to the record that a scheduler starts with. Rejects if the snapshot is unusable. */
export async function withInitialSnapshot(
  record: ClusterRecord,
  { config, ports }: { readonly config: SchedulerConfig; readonly ports: InitialDataPorts },
  signal: AbortSignal,
): Promise<ClusterRecord> {
  const { clock, ids, log } = ports;
  const { initialSnapshot: snapshot } = ports.recovery;
  const isOpen = record.recovery?.kind === 'initial-snapshot';
  if (config.uninstall !== null || isUninstalling(record)) return record;
  if (snapshot === null) {
    if (!isOpen) return record;
    if (config.bootstrap === 'new') return { ...record, recovery: null };
    throw new SchedulerError('option-frozen', '--initial-snapshot was removed before its data was restored', {
      hint: sentences`Set ${option('--initial-snapshot')} again, or start with ${option('--bootstrap', 'new')} to create an empty cluster.`,
    });
  }
  const { place } = snapshot;
  if (!isOpen && !isUnconfirmed(record)) {
    log.info('ignoring --initial-snapshot because the cluster already exists', { place });
    return record;
  }
  log.info('checking the data that the new cluster will start with', { place });
  await snapshot.check(signal);
  // Replace any pending recovery, because the operator may have pointed --initial-snapshot at a corrected file.
  const recovery = newRecovery({
    cluster: record.cluster,
    epoch: record.epoch.number,
    kind: 'initial-snapshot',
    by: '--initial-snapshot',
    freshId: ids.uuid(),
    wallMs: clock.wallMs(),
  });
  return { ...record, recovery };
}

/** Applies `--bootstrap=restore`. The returned record describes the archived cluster, with all its members lost. */
export async function startFromArchive(
  fresh: ClusterRecord,
  { config, ports }: { readonly config: SchedulerConfig; readonly ports: InitialDataPorts },
  onWait: OnWait,
  signal: AbortSignal,
): Promise<FirstStart> {
  const { archive: access, clock, ids, log } = ports;
  if (access === null)
    throw cannotRestore({
      message: '--archive is not set',
      hint: sentences`Set ${option('--archive')} to the archive of the lost cluster.`,
    });
  const { rehearsed } = access;
  if (rehearsed) await assertUnused(access, clock, signal);
  const looks = await lookAtAll(rehearsed ?? access, clock, signal);
  const found = looks.map(({ seen }) => seen);
  const source = objectionToFollowed(found) ?? placeToRestore(found);
  if ('message' in source) throw cannotRestore(source);
  // The new epoch's number must be new to every place, even to one whose last epoch restores nothing.
  const { number, clusterId } = looks
    .flatMap(({ seen }) => (seen.kind === 'holds' ? seen.epochs : []))
    .reduce((one, other) => (other.number > one.number ? other : one));
  const { owner, archiveId: id } = source;
  // Proxies of every release follow the highest epoch of their cluster, so a rehearsal must be another one (rule H8).
  const cluster = rehearsed ? fresh.cluster : owner;
  const keys = await archivedKeys(looks, source.name, { config, ports }, signal);
  if ('hint' in keys) throw cannotRestore(keys);
  const archives = looks.flatMap(({ archive }) => archive ?? []);
  if (rehearsed && keys.kind === 'holds')
    log.info('the order key opens the archived ca; the rehearsal signs with its own', {
      archived: keys.tls.signer?.id,
    });
  if (!rehearsed && access.takesOverEpoch !== number)
    await awaitNoWriter({ archives, epoch: number, onWait, clock, log }, signal);
  const recovery = newRecovery({
    cluster,
    epoch: number + 1,
    kind: 'quorum-loss',
    by: BY_BOOTSTRAP_RESTORE,
    freshId: ids.uuid(),
    wallMs: clock.wallMs(),
  });
  const record: ClusterRecord = {
    ...fresh,
    ...(keys.kind !== 'absent' && {
      // The real cluster could neither list nor revoke what a rehearsal signs with its CA (rule H8).
      tls: keys.kind === 'holds' && !rehearsed ? tlsFromArchive(keys.tls) : newTlsRecord(false),
    }),
    cluster,
    epoch: { ...fresh.epoch, number, source: { kind: 'adopted' }, phase: 'formed', clusterId },
    // If only the copy is left, the archive is created again with its ID, so that the copy goes on. A rehearsal gets
    // another ID, so that the real places refuse it even if it is restarted without its option.
    archive: {
      id: rehearsed ? ids.uuid() : id,
      place: access.location,
      made: !rehearsed && looks.some(({ seen, archive }) => seen.name === 'archive' && archive !== null),
    },
    recovery: { ...recovery, choice: 'archive' },
  };
  return {
    record: { ...record, outage: await outageAfterUninstall(record, looks, ports, signal) },
    text: `${rehearsed ? 'rehearsing the restore of' : 'restoring'} cluster ${owner} from epoch ${source.end.newestEpoch} in ${source.place}`,
  };
}

/** Reads the CA that a restore takes, or says why none may begin. @param source the name of the place that it restores */
export async function archivedKeys(
  looks: readonly Look[],
  source: string | null,
  { config, ports }: { readonly config: SchedulerConfig; readonly ports: InitialDataPorts },
  signal: AbortSignal,
): Promise<SeenKeys | Required<Obstacle>> {
  const found = new Map<string | null, SeenKeys>();
  for (const { seen, archive } of looks)
    if (archive !== null)
      found.set(seen.name, (await lookAtKeys(archive.store, ports.authorities?.packing, [], signal)).seen);
  // A place that lags may still have the CA of a cluster that has been opened since.
  const isOpen = config.spec.tls?.isRequired !== true && found.get(source)?.kind === 'absent';
  const keys = keysToRestore(isOpen ? [] : [...found.values()]);
  const isRefused = keys.kind === 'unreadable' && ports.archive?.restoresWithNewCa !== true;
  return isRefused ? { message: keys.problem, hint: ORDER_KEY_HINT } : keys;
}

const ORDER_KEY_HINT = joinMessages([
  sentences`It holds the cluster’s CA. Put the lost cluster’s order key into ${option('--order-key-file')}, in place of any key that this `,
  sentences`start has created, and start again. If that key is lost for good or the CA is damaged, add ${option('--restore-with-new-ca')}.`,
]);

export const FOLLOWED_HINT = sentences`Give the scheduler an empty backup location. To start with the follower’s data, name its archive in ${option('--initial-snapshot')}, without ${option('--bootstrap', 'restore')}.`;

/** A scheduler's epoch would end the backups of the follower's etcd (rule F4). With a record, the owner is compared. */
function objectionToFollowed(places: readonly Look['seen'][]): Required<Obstacle> | null {
  const followed = places.find((one) => one.kind === 'holds' && isFollowed(one));
  if (followed === undefined) return null;

  return { message: `${followed.place} is a follower’s archive`, hint: FOLLOWED_HINT };
}

function cannotRestore({ message, hint }: Required<Obstacle>): SchedulerError {
  return new SchedulerError('nothing-to-adopt', `--bootstrap=restore is set, but ${message}`, { hint });
}

export async function lookAtAll(
  access: ArchiveAccess,
  clock: Clock,
  signal: AbortSignal,
): Promise<readonly Look[]> {
  const looks = await Promise.all(
    placesIn(access, clock, null, ONLY_READS).map((place) => lookAt(place, { clock }, signal)),
  );
  signal.throwIfAborted();
  return looks;
}

async function assertUnused(access: ArchiveAccess, clock: Clock, signal: AbortSignal): Promise<void> {
  const { seen } = await lookAt(placesIn(access, clock, null)[0], { clock }, signal);
  if (seen.kind === 'absent') return;
  const why = seen.kind === 'holds' ? 'already holds an archive' : `cannot be used: ${seen.problem}`;
  const hint = sentences`Give ${option('--rehearse-into')} a new or an empty directory.`;
  throw cannotRestore({ message: `${seen.place} ${why}`, hint });
}

const RETRY_FIRST_MS = 1_000;
const RETRY_MAX_MS = 30_000;

/**
 * Resolves once every place is known to be empty. Rejects with a {@link SchedulerError} (`not-a-first-start`) if one is
 * not, and when `signal` aborts.
 */
export async function awaitEmptyPlaces(
  options: Pick<InitialDataPorts, 'clock' | 'log'> & {
    readonly access: ArchiveAccess;
    readonly onWait: OnWait;
    /** Called with the reason why the archive itself cannot be read, or with `null`. */
    readonly onProblem: (problem: string | null) => void;
  },
  signal: AbortSignal,
): Promise<void> {
  const { access, clock, log, onProblem, onWait } = options;
  const places = placesIn(access, clock, null);
  // A place that hangs fails only after a timeout, and is named from the start.
  const doubts = new Map(places.map((place) => [place, 'it has not answered yet']));
  const tell = (): void => {
    const named = [...doubts].map(
      ([{ name, access: own }, why]) =>
        `${own.location} (--archive${name === 'copy' ? '-copy' : ''}) is known to be empty: ${why}`,
    );
    const message = `no cluster is created until ${named.join('; and until ')}`;
    onWait(named.length === 0 ? null : { code: 'archive-unchecked', message });
  };
  const see = async (place: Place): Promise<Look['seen']> => {
    const { seen } = await lookAt(place, { clock }, signal);
    if (seen.kind === 'unreadable') doubts.set(place, seen.problem);
    else doubts.delete(place);
    tell();
    return seen;
  };
  tell();
  for (let tries = 1; ; tries += 1) {
    const found = await Promise.all(places.map(see));
    const objection = objectionToFollowed(found) ?? objectionToFirstStart(found);
    signal.throwIfAborted();
    if (objection === null) return onProblem(null);
    const { message, hint } = objection;
    if (hint !== undefined) throw new SchedulerError('not-a-first-start', message, { hint });
    onProblem(doubts.has(places[0]) ? message : null);
    log.warn('waiting for the archive to become readable before creating a cluster', { error: message });
    await clock.sleep(backoffMs(tries, RETRY_FIRST_MS, RETRY_MAX_MS), signal);
  }
}
