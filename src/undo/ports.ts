import type { RestorePlan } from '../backup/restore/restore-plan.ts';
import type { Clock } from '../base/ports.ts';
import type { UndoClient } from '../etcd/undo-port.ts';
import type { UndoNotice } from '../protocol/api/undo.ts';
import type { ArchiveView, TargetKind } from './archive-guard.ts';
import type { History } from './history/history.ts';
import type { Scope } from './history/selection.ts';
import type { VolumesAtStake } from './kubernetes/volumes-at-stake.ts';
import type { UndoPlan } from './plan.ts';
import type { Findings } from './read.ts';
import type { MemberSpace } from './refusals.ts';
import type { UndoPoint } from './request.ts';
import type { Unmarking } from './stop-deletion.ts';
import type { UndoResult } from './write.ts';

/* What an undo needs, and what it reports. */

interface ClusterView extends ArchiveView {
  readonly members: readonly MemberSpace[];
  /** Only a scheduler knows them. */
  readonly earlierClusterIds?: readonly string[] | undefined;
}

/** The cluster, its scheduler if it has one, and the person who runs the undo. */
export interface ClusterPorts {
  readonly client: UndoClient;
  readonly clock: Clock;
  readonly view: () => Promise<ClusterView>;
  audit(notice: Omit<UndoNotice, 'command'>, point: UndoPoint): Promise<void>;
  readonly protect: (volumes: VolumesAtStake) => void;
  previewStop(planned: PlannedStop): void;
  confirmStop(planned: PlannedStop): Promise<boolean>;
  onStopped(keys: readonly string[], etcdPrefixes: readonly string[]): void;
  preview(prepared: PreparedUndo): void;
  confirm(prepared: PreparedUndo): Promise<boolean>;
  readonly remark: (text: string) => void;
  readonly onProgress: (done: number, total: number) => void;
}

export interface UndoPorts extends ClusterPorts {
  readonly history: History;
  readonly target: TargetKind;
}

export interface SnapshotPorts extends ClusterPorts {
  /** Those of the configured archive's epochs. Empty if there is none that can be read. */
  archivedClusterIds(): Promise<readonly string[]>;
}

export interface PlannedStop {
  readonly scope: Scope;
  readonly point: RestorePlan;
  readonly etcdPrefixes: readonly string[];
  readonly unmarkings: readonly Unmarking[];
}

export interface PreparedUndo
  extends Pick<Findings, 'others' | 'notCompared' | 'unknownNames' | 'deletedLater'> {
  readonly scope: Scope;
  readonly etcdPrefixes: readonly string[];
  readonly point: UndoPoint;
  readonly plan: UndoPlan;
  /** Whether the archive will have the cluster's present keys, which are needed to take the undo back. */
  readonly isOwnArchive: boolean;
  /** Why every key that exists is left alone, whatever was asked for, or `null`. */
  readonly whyOnlyMissing: string | null;
}

export interface UndoReport extends PreparedUndo {
  /** `null` if no write was tried. */
  readonly done: DoneUndo | null;
  /** `null` if no deletion was under way. `hasLasted` is `null` in a dry run. */
  readonly stop: { readonly keys: readonly string[]; readonly hasLasted: boolean | null } | null;
}

export interface DoneUndo extends UndoResult {
  /** The cluster's revision before the first write. */
  readonly before: bigint;
  readonly written: number;
  /** The moments of the undo that takes this one back, or `null` if there is none. */
  readonly inverse: { readonly to: bigint; readonly until: bigint | undefined } | null;
  /** Why the undo has stopped half-way. */
  readonly failure: { readonly cause: unknown } | null;
}
