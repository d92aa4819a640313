import type { Recovery } from '../../protocol/record/recovery.ts';
import { tokenOf } from '../cluster/formation.ts';

/** `Recovery.by` of a recovery that this option has started. */
export const BY_BOOTSTRAP_RESTORE = '--bootstrap=restore';

export interface NewRecovery extends Pick<Recovery, 'kind' | 'by'> {
  readonly cluster: string;
  /** The number of the epoch that the recovery will start. */
  readonly epoch: number;
  readonly freshId: string;
  readonly wallMs: number;
}

/** Creates a recovery that has no old members, may use any source, and accepts any loss. */
export function newRecovery({ cluster, epoch, kind, by, freshId, wallMs }: NewRecovery): Recovery {
  return {
    id: `${epoch}-${freshId.slice(0, 8)}`,
    kind,
    by,
    openedAtMs: wallMs,
    choice: 'all',
    point: null,
    maxLossMs: null,
    mayDropAuthentication: false,
    members: [],
    rejected: [],
    attempt: 1,
    token: tokenOf(cluster, epoch, 1, freshId),
    step: 'read-logs',
    stepStartedAtMs: wallMs,
    waitedMs: 0,
    stalledMs: 0,
    failedSeats: [],
    times: [],
    builder: null,
    file: null,
    founders: [],
  };
}
