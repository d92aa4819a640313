import { command, hintFields, type Message, sentences } from '../../base/message.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import { UNCHECKED_WRITES } from '../../protocol/record/last-writes.ts';
import { type AppliedCommand, already, done, refused } from '../command-answers.ts';
import { mayHaveWrites } from '../seats/last-writes.ts';
import { HOW_TO_CANCEL, HOW_TO_CONFIRM, isDestroying, REASON, REMOVE_OPTION } from '../seats/uninstall.ts';

export interface UninstallRequest {
  /** `environment` means that the uninstall was requested through the scheduler's options. */
  readonly by: 'environment' | 'operator';
  /** Whether the operator has confirmed that the data may be destroyed. */
  readonly destroyData: boolean;
  /** Whether the operator also gives up the writes that no backup has. */
  readonly discardUnarchived?: boolean;
}

export function requestUninstall(
  record: ClusterRecord,
  { by, destroyData, discardUnarchived = false }: UninstallRequest,
  wallMs: number,
): AppliedCommand {
  const before = record.uninstall;
  const confirmed = destroyData || before?.confirmed === true;
  if (discardUnarchived && !confirmed) {
    const hint = sentences`To uninstall without waiting for the backups, run \`${command('uninstall --destroy-data --discard-unarchived')}\`.`;
    return { record, answer: refused('no confirmed uninstall is waiting', hint) };
  }

  const { lastWrites: awaited, ...known } = before ?? {};
  const isNew = confirmed && before?.confirmed !== true && mayHaveWrites(record);
  const lastWrites = isNew ? UNCHECKED_WRITES : awaited;
  // Remember whether the scheduler's options also request the uninstall. Otherwise, a scheduler restart would trigger
  // the uninstall again after an operator has cancelled it.
  const isByOptions = before?.by === 'environment' || record.cancelledUninstall !== null;
  const next: ClusterRecord = {
    ...record,
    uninstall: {
      askedAtMs: wallMs,
      skipped: [],
      ...known,
      by: isByOptions ? 'environment' : by,
      confirmed,
      ...(lastWrites !== undefined && !discardUnarchived && { lastWrites }),
    },
    cancelledUninstall: null,
  };
  const isDiscarding = discardUnarchived && lastWrites !== undefined;
  const answer = before?.confirmed === confirmed && !isDiscarding ? already : done;
  if (!confirmed) {
    const message =
      'the uninstall is waiting for you to confirm that the data may be destroyed. Until then, members keep running ' +
      'and all commands still work';
    return { record: next, answer: { ...answer(message), ...hintFields(HOW_TO_CONFIRM) } };
  }
  const message =
    'the service is being uninstalled: its members will be stopped and their data destroyed' +
    (isDiscarding ? ', including the writes that no backup has' : '');
  return { record: next, answer: { ...answer(message), ...hintFields(nextStep(next)) } };
}

export function refuseWhileUninstalling(record: ClusterRecord): AppliedCommand {
  return { record, answer: refused(REASON, nextStep(record)) };
}

const nextStep = (record: ClusterRecord): Message =>
  isDestroying(record)
    ? 'The uninstall can no longer be cancelled because data is being destroyed.'
    : HOW_TO_CANCEL;

export function cancelUninstall(record: ClusterRecord, by: string, wallMs: number): AppliedCommand {
  const { uninstall, archive } = record;
  if (uninstall === null) return { record, answer: already('there is no uninstall to cancel') };
  if (isDestroying(record)) {
    const kept =
      archive === null ? 'There is no archive of the data.' : `The archive in ${archive.place} is kept.`;
    return { record, answer: refused('it is too late to cancel: data is being destroyed', kept) };
  }
  const isByOptions = uninstall.by === 'environment';
  const hasStopped = uninstall.confirmed && uninstall.lastWrites?.state !== 'open';
  const message = hasStopped
    ? 'the uninstall is cancelled: no data was destroyed, and the members will serve again'
    : 'the uninstall is cancelled: nothing was stopped';
  return {
    record: { ...record, uninstall: null, cancelledUninstall: isByOptions ? { by, atMs: wallMs } : null },
    answer: { ...done(message), ...(isByOptions ? { hint: REMOVE_OPTION } : {}) },
  };
}

/**
 * Starts an uninstall at scheduler startup if the scheduler's options request one. Removing those options cancels the
 * uninstall, unless it has already been confirmed.
 * @param request the uninstall requested by the options, or `null` if there is none.
 */
export function withOptions(
  record: ClusterRecord,
  request: Pick<UninstallRequest, 'destroyData'> | null,
  wallMs: number,
): ClusterRecord {
  const { uninstall, cancelledUninstall } = record;
  if (request === null) {
    const isWithdrawn = uninstall?.by === 'environment' && !uninstall.confirmed;
    return { ...record, uninstall: isWithdrawn ? null : uninstall, cancelledUninstall: null };
  }
  if (cancelledUninstall !== null) return record;
  return requestUninstall(record, { by: 'environment', ...request }, wallMs).record;
}
