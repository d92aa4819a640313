import { readEtcdVersion } from '../../protocol/etcd-versions.ts';
import type { Gap } from '../format/documents.ts';
import { type Full, revisionOf } from '../log/full.ts';

/* The reasons for a full backup besides the schedule, each with the backup that settles it. */

/**
 * What may call for one full backup after another: a member that is slow to tell the TTLs, whatever removes parts of a
 * location, or an upgrade or uninstall whose backups fail their test.
 */
export type Cause = 'leases' | 'loss' | 'safeguard';

interface FullReason {
  /** A human-readable reason for the backup. */
  readonly reason: string;
  /** Whether to verify the backup with a test restore. */
  readonly verify: boolean;
  readonly cause?: Cause;
}

/** Gets one attempt. With a cause, it lapses unless the pass finds it due, so its host must repeat it. */
export interface FullRequest extends FullReason {
  readonly settle: (result: Full | Error) => void;
}

/** A condition that requires a full backup. Backups are retried until the condition is satisfied. */
export interface Need extends FullReason {
  /** Whether `full` satisfies this condition. `isLater` is true if `full` started after the condition arose. */
  readonly isMet: (full: Full, isLater: boolean) => boolean;
}

const REASON_CHARACTERS_MAX = 300;

/** Only a backup ends the report of one that has failed. */
export const REPEAT: Need = { reason: 'the last attempt has failed', verify: false, isMet: () => true };

/** The first backup of an epoch that a recovery has created. It can be taken once a member serves. */
export const AFTER_RESTORE: Need = { reason: 'the cluster was restored', verify: true, isMet: () => true };

export function reaching(revision: bigint, reason: string): Need {
  return { reason, verify: false, isMet: (full) => revisionOf(full) >= revision };
}

export function afterGap({ reason, from, to }: Gap): Need {
  const why =
    reason === 'begin'
      ? `the log begins after revision ${to}`
      : `revisions ${from} to ${to} are not in the log: ${reason}`;
  return reaching(BigInt(to), why);
}

/** The backup must have the leases which were used up to `revision`. */
export function forLeases(revision: bigint): Need {
  return { ...reaching(revision, 'the log lacks the TTLs of some leases'), cause: 'leases' };
}

/** The log does not record changes to users or roles. */
export function afterAuthChange(authRevision: bigint): Need {
  return {
    reason: `users or roles were changed (the auth revision is now ${authRevision})`,
    verify: false,
    isMet: ({ document }, isLater) =>
      document.authRevision === null ? isLater : BigInt(document.authRevision) >= authRevision,
  };
}

/** A cluster with authentication can be restored only from a backup that has it. */
export function withAuthentication(): Need {
  return { reason: 'etcd’s authentication is enabled', verify: false, isMet: (_full, isLater) => isLater };
}

/** After a downgrade, etcd cannot start from the data of a newer minor version. */
export function readableBy(etcdVersion: string): Need {
  const minorMax = readEtcdVersion(etcdVersion)?.minor ?? Number.POSITIVE_INFINITY;

  return {
    reason: `etcd ${etcdVersion} cannot start from the last full backup`,
    verify: true,
    isMet: ({ document }, isLater) =>
      isLater || (readEtcdVersion(document.etcdVersion)?.minor ?? 0) <= minorMax,
  };
}

export function afterDamage(problem: string): Need {
  const reason = `a verification found: ${problem}`.slice(0, REASON_CHARACTERS_MAX);
  return { reason, verify: true, isMet: (_full, isLater) => isLater };
}
