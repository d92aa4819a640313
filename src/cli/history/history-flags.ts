import type { ObjectName } from '../../undo/kubernetes/names.ts';
import type { ArchiveFlags } from '../backup/archive-flags.ts';
import type { ConnectionFlags } from '../common/scheduler-flags.ts';
import type { EndpointFlags } from './endpoint-flags.ts';

export interface HistoryFlags extends ArchiveFlags {
  /** If this is set, `archive` is not used, and may be absent. */
  readonly snapshot?: string;
  readonly prefix?: Buffer | true;
  readonly namespace?: string;
  readonly object?: readonly ObjectName[];
  readonly etcdPrefix?: string;
  readonly epoch?: number;
  readonly workDir?: string;
  readonly values?: true;
  readonly encryptionProviderConfig?: string;
}
export interface LogFlags extends HistoryFlags {
  readonly from?: string;
  readonly to: string;
  readonly summary?: true;
  readonly edits?: true;
  readonly limit?: number;
}
export interface DiffFlags extends HistoryFlags {
  readonly all?: true;
}
export const FORMATS = ['simple', 'json', 'fields', 'protobuf'] as const;
export interface FormatFlags extends Pick<HistoryFlags, 'json' | 'values'> {
  readonly writeOut: (typeof FORMATS)[number];
  readonly printValueOnly?: true;
  readonly hex?: true;
}
export const OBJECT_FORMATS = ['yaml', 'json'] as const;
export type ObjectFormatName = (typeof OBJECT_FORMATS)[number];
export interface ObjectFlags {
  readonly output?: ObjectFormatName;
  readonly export?: true;
  readonly showManagedFields?: true;
}
export interface GetFlags extends HistoryFlags, FormatFlags, ObjectFlags {
  readonly at: string;
}
export interface UndoFlags extends HistoryFlags, ConnectionFlags, EndpointFlags {
  /** If this is absent, the latest deletion decides. */
  readonly to?: string;
  readonly except?: readonly Buffer[];
  readonly until?: string;
  readonly beforeDeletion?: true;
  readonly cascade?: true;
  readonly apiserverHasKey?: readonly string[];
  readonly intoOtherCluster?: string;
  readonly overwrite?: true;
  readonly prune?: true;
  readonly includeExpired?: true;
  readonly list?: true;
  readonly dryRun?: true;
  readonly yes?: true;
}
