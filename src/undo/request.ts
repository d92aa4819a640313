import type { RestorePlan } from '../backup/restore/restore-plan.ts';
import type { GivenScope } from './history/history.ts';
import type { SnapshotPoint } from './history/snapshot.ts';
import type { Decryption } from './kubernetes/decryption.ts';

/** The moment whose keys come back. */
export type UndoPoint = RestorePlan | SnapshotPoint;

/** What the command line asks for. */
export interface UndoRequest {
  readonly scope: GivenScope;
  /** The keys or objects to leave out, and the namespace of those names that have none. */
  readonly except?: { readonly texts: readonly Buffer[]; readonly namespace: string | null };
  /** Whether the objects that depend on the selected ones are selected too. */
  readonly cascade: boolean;
  readonly to: string;
  readonly until: string | undefined;
  readonly epoch: number | undefined;
  /** Selects the keys whose deletion began between the two moments, each with the value that it had then. */
  readonly beforeDeletion: boolean;
  readonly overwrite: boolean;
  readonly prune: boolean;
  /** Whether keys whose lease has ended come back, without a lease. */
  readonly expired: boolean;
  /** The encryption keys that kube-apiserver is known to have. */
  readonly encryptionKeys: readonly string[];
  /** The cluster that may be written to although the backup is another's. */
  readonly otherClusterId?: string | undefined;
  /** Only for the preview. The stored bytes are written. */
  readonly decryption?: Decryption | null;
  readonly isDryRun: boolean;
  /** Whether the plan is to name every key, and not only the first ones. */
  readonly listsAll: boolean;
}
