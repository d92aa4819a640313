import type { SourceChoice } from '../../protocol/record/recovery.ts';
import type { ArchivePoint } from '../../protocol/recovery/jobs.ts';

interface Approval {
  readonly by: string;
  /** The names of unreachable hosts that the operator declares to be switched off. */
  readonly hostsOff: readonly string[];
  /** Whether to accept data in which etcd authentication is disabled, although the cluster had it enabled. */
  readonly mayDropAuthentication: boolean;
}

/** Approves a recovery from a lost quorum. */
export interface RecoverCommand extends Approval {
  readonly kind: 'recover';
  /** The ID of the outage that the operator was shown, or `null` for the current outage. */
  readonly outage: string | null;
  /** `null` selects the best choice. */
  readonly source: SourceChoice | null;
}

/** Takes the cluster back to a point that the archive is known to contain. */
export interface RestoreCommand extends Approval {
  readonly kind: 'restore';
  readonly point: ArchivePoint;
  /** The epoch that the operator wants to replace. This keeps a repeated request from restoring twice. */
  readonly replaces: number;
}

export type RecoveryCommand =
  | RecoverCommand
  | RestoreCommand
  /** Destroys a volume of an earlier epoch that was kept for the operator. */
  | { readonly kind: 'discard-disk'; readonly seat: string; readonly by: string };
