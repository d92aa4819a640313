import { awaitNoWriter } from '../../archiving/living-writer.ts';
import { option, sentences } from '../../base/message.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Spec } from '../../reconcile/observation.ts';
import { describeUnreadable } from '../../reconcile/places/sight.ts';
import { placeToRestore } from '../../reconcile/places/without-record.ts';
import { tlsFromArchive } from '../../reconcile/tls/archived-state.ts';
import { newTlsRecord } from '../../reconcile/tls/wanted-state.ts';
import type { SchedulerConfig } from '../config.ts';
import type { OnWait } from './first-start.ts';
import { archivedKeys, type InitialDataPorts, lookAtAll } from './initial-data.ts';

/**
 * Raises the epoch with which an adoption begins to the newest one in the cluster's backups. Mesos may show only disks
 * that a recovery has left behind, and their members would serve old revisions (invariant S7).
 */
export async function withArchivedEpoch(
  record: ClusterRecord,
  { config, ports }: { readonly config: SchedulerConfig; readonly ports: InitialDataPorts },
  onWait: OnWait,
  signal: AbortSignal,
): Promise<ClusterRecord> {
  const { archive: access, clock, log } = ports;
  if (access === null) return record;
  const looks = await lookAtAll(access, clock, signal);
  const problem = describeUnreadable(looks.map(({ seen }) => seen));
  if (problem !== null)
    log.warn('adopting without knowing whether the backups have a later epoch', { problem });
  const own = looks.filter(({ archive }) => archive?.owner === record.cluster);
  const numbers = own.map(({ seen }) => (seen.kind === 'holds' ? seen.end.newestEpoch : 0));
  const number = Math.max(0, ...numbers);
  if (number === 1 || number < record.epoch.number) return record;
  // That epoch may be running at another site, and a recovery here would end its backups (rule H8).
  if (config.bootstrap === 'restore' && access.takesOverEpoch !== number) {
    const archives = own.flatMap(({ archive }) => archive ?? []);
    await awaitNoWriter({ archives, epoch: number, onWait, clock, log }, signal);
  }
  return { ...record, epoch: { ...record.epoch, number } };
}

/** Reads the TLS state that applies if the adoption finds no member of the newest epoch. Older disks may lack a revocation. */
export async function tlsOfLostEpoch(
  { cluster, epoch }: ClusterRecord,
  input: { readonly config: SchedulerConfig; readonly ports: InitialDataPorts },
  signal: AbortSignal,
): Promise<Spec['tlsOfLostEpoch']> {
  const { archive: access, clock } = input.ports;
  const mayBeLost = epoch.phase === 'adopting' && input.config.bootstrap === 'restore';
  if (access === null || !mayBeLost) return undefined;
  const looks = await lookAtAll(access, clock, signal);
  const own = looks.filter(({ archive }) => archive?.owner === cluster);
  const unread = describeUnreadable(looks.map(({ seen }) => seen));
  if (own.length === 0 && unread !== null && access.restoresWithNewCa !== true)
    return { message: unread, hint: UNREAD_HINT };
  const source = placeToRestore(own.map(({ seen }) => seen));
  const keys = await archivedKeys(own, 'message' in source ? null : source.name, input, signal);
  if ('hint' in keys) return keys;
  if (keys.kind === 'absent') return undefined;
  return keys.kind === 'holds' ? tlsFromArchive(keys.tls) : newTlsRecord(false);
}

const UNREAD_HINT = sentences`It may hold the cluster’s CA. Start again when it can be read, or with ${option('--restore-with-new-ca')}.`;
