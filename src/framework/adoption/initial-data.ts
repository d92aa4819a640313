import { loadEpoch } from '../../backup/log/archive.ts';
import type { Clock, Ids, Logger } from '../../base/ports.ts';
import { type ClusterRecord, isUninstalling } from '../../protocol/record/cluster-record.ts';
import type { Authorities } from '../../protocol/tls/authority.ts';
import { newRecovery } from '../../reconcile/recovery/new-recovery.ts';
import { tlsFromArchive } from '../../reconcile/tls/archived-state.ts';
import type { ArchiveAccess } from '../archiving/archive-access.ts';
import { archiveIn, openToRead } from '../archiving/archive-opening.ts';
import { chooseSource } from '../archiving/stand-in.ts';
import type { SchedulerConfig } from '../config.ts';
import type { RecoveryPorts } from '../recovery/recovery-ports.ts';
import { SchedulerError } from '../scheduler-error.ts';
import { readArchivedTls } from '../tls/tls-archiver.ts';
import type { FirstStart } from './first-start.ts';
import { BY_BOOTSTRAP_RESTORE, isUnconfirmed } from './seats-found-in-offers.ts';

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
      hint: 'Set --initial-snapshot again, or start with --bootstrap=new to create an empty cluster.',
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
  { archive: access, authorities, clock, ids }: InitialDataPorts,
  signal: AbortSignal,
): Promise<FirstStart> {
  if (access === null) throw nothingToRestore('--archive is not set');
  const { place } = access;
  const openFirst = async () => await archiveIn(await openToRead(access, clock, signal), signal);
  const input = { access, clock, record: null, openFirst, copiedRevision: 0n };
  const { archive, end, why } = await chooseSource(input, signal);
  if (archive === null) throw nothingToRestore(`${place} holds no archive`);
  const { newestEpoch: number, restorable } = end;
  const newest = restorable === null ? null : await loadEpoch(archive, number, signal);
  if (newest === null) throw nothingToRestore(`${place} holds no usable full backup`);
  const { owner: cluster, id } = archive;
  const recovery = newRecovery({
    cluster,
    epoch: number + 1,
    kind: 'quorum-loss',
    by: BY_BOOTSTRAP_RESTORE,
    freshId: ids.uuid(),
    wallMs: clock.wallMs(),
  });
  const { clusterId } = newest.document;
  const packing = authorities?.packing;
  const archived = packing && (await readArchivedTls(archive.store, packing, [], signal));
  const record: ClusterRecord = {
    ...fresh,
    ...(archived && { tls: tlsFromArchive(archived) }),
    cluster,
    epoch: { ...fresh.epoch, number, source: { kind: 'adopted' }, phase: 'formed', clusterId },
    // If only the copy is left, the archive is created again with its ID, so that the copy goes on.
    archive: { id, place, made: why === null },
    recovery: { ...recovery, choice: 'archive' },
  };
  return { record, text: `restoring cluster ${cluster} from epoch ${number} in ${archive.store.place}` };
}

function nothingToRestore(why: string): SchedulerError {
  return new SchedulerError('nothing-to-adopt', `--bootstrap=restore is set, but ${why}`, {
    hint: 'Set --archive to the archive of the lost cluster, or remove --bootstrap to create a new cluster.',
  });
}
