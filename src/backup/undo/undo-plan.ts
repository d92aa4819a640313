import { bytesOf, decodeFields, encodeFields, uint64Of } from '../../etcd/protobuf.ts';
import type { ConditionalWrite, UndoClient } from '../../etcd/undo-port.ts';
import type { ChangedKeys } from '../history/changed-keys.ts';
import { changeOf, type Entry, type Pair, pairsOf } from '../history/entry.ts';
import { objectKeyOf } from '../history/kubernetes-keys.ts';
import { metaOf } from '../history/kubernetes-objects.ts';
import { RecordSpool } from '../history/record-spool.ts';
import type { Selection } from '../history/selection.ts';
import type { WorkFile } from '../restore/work-directory.ts';
import { presentKeys } from './present-keys.ts';
import { type ObjectToWrite, stagesOf } from './write-order.ts';

export const WRITES = ['bringBack', 'revert', 'prune'] as const;
export type WriteKind = (typeof WRITES)[number];

/** What an undo does with a key, or why it leaves the key alone. */
export type Treatment =
  | WriteKind
  /** The key is as it was. */
  | 'same'
  /** The key has another value now, and `overwrite` is not set. */
  | 'changed'
  /** The key was deleted and created again, and `overwrite` is not set. */
  | 'recreated'
  /** The key is newer, and `prune` is not set. */
  | 'newer'
  | 'leaseEnded'
  /** Kubernetes was already deleting the object at the chosen moment. */
  | 'terminating'
  /** The key was changed after the last change that is to be taken back. */
  | 'changedLater';

/** A number of keys, and the first of them. */
export interface KeyCount {
  count: number;
  readonly keys: Buffer[];
}
const EXAMPLES_MAX = 10;

export function countKey<K>(counts: Map<K, KeyCount>, kind: K, key: Uint8Array): void {
  const known = counts.get(kind) ?? { count: 0, keys: [] };
  known.count += 1;
  if (known.keys.length < EXAMPLES_MAX) known.keys.push(Buffer.from(key));
  counts.set(kind, known);
}

export interface UndoChoices {
  readonly overwrite: boolean;
  readonly prune: boolean;
  /** Whether keys whose lease has ended come back, without a lease. */
  readonly expired: boolean;
  /** Limits the undo to the keys that changed up to a revision, and have not changed since. */
  readonly until: { readonly revision: bigint; readonly existed: ChangedKeys } | null;
}

export interface UndoPlan {
  readonly treatments: ReadonlyMap<Treatment, KeyCount>;
  /** Objects that come back, but not whole or not in a known order, and keys that come back without their lease. */
  readonly remarks: ReadonlyMap<'volumeClaim' | 'encrypted' | 'withoutLease', KeyCount>;
  readonly bringsBackNamespace: boolean;
  readonly count: number;
  /** The size of the keys and values that are written. */
  readonly sizeBytes: number;
  /** The numbers of the writes, in stages. Controllers must see one stage before the next is written. */
  readonly stages: readonly (readonly number[])[];
  write(number: number): Promise<PlannedWrite>;
}
export interface PlannedWrite extends ConditionalWrite {
  readonly kind: WriteKind;
}

export interface UndoPlanOptions {
  readonly client: UndoClient;
  readonly past: AsyncIterable<Entry>;
  readonly selection: Selection;
  readonly choices: UndoChoices;
  /** Where Kubernetes keeps its objects. */
  readonly etcdPrefixes: readonly string[];
  /** An empty file, which holds the writes for as long as the plan is used. */
  readonly file: WorkFile;
  readonly signal: AbortSignal;
}

/** Compares the past keys with the running cluster. Changes nothing. */
export async function planUndo(options: UndoPlanOptions): Promise<UndoPlan> {
  const { client, past, selection, choices, etcdPrefixes, signal } = options;
  const treatments = new Map<Treatment, KeyCount>();
  const remarks = new Map<'volumeClaim' | 'encrypted' | 'withoutLease', KeyCount>();
  const writes = new RecordSpool(options.file);
  const objects: ObjectToWrite[] = [];
  const others: number[] = [];
  let bringsBackNamespace = false;
  const isAlive = leaseCheck(client, signal);
  for await (const { key, before, after } of pairsOf(past, presentKeys(client, selection, signal))) {
    if (choices.until?.existed(key) === null) continue;
    const object = before === null ? null : objectKeyOf(key, etcdPrefixes);
    const meta = before === null || object === null ? null : metaOf(before.value);
    const hasEnded = before !== null && before.lease !== after?.lease && !(await isAlive(before.lease));
    const wanted = hasEnded ? { ...before, lease: 0n } : before;
    let treatment = treatmentOf({ key, before: wanted, after }, choices);
    if (treatment === 'bringBack' || treatment === 'revert') {
      if (meta?.isTerminating === true) treatment = 'terminating';
      else if (hasEnded && !choices.expired) treatment = 'leaseEnded';
    }
    countKey(treatments, treatment, key);
    if (!WRITES.some((kind) => kind === treatment)) continue;
    const write = await writes.add(encodeWrite(key, after?.modRevision ?? 0n, wanted));
    if (hasEnded) countKey(remarks, 'withoutLease', key);
    if (object === null || before === null) {
      others.push(write);
      continue;
    }
    objects.push({ write, meta, isNamespace: object.isNamespace, createRevision: before.createRevision });
    bringsBackNamespace ||= object.isNamespace && after === null;
    if (meta === null) countKey(remarks, 'encrypted', key);
    if (object.resource === 'persistentvolumeclaims') countKey(remarks, 'volumeClaim', key);
  }
  const [first = [], ...later] = stagesOf(objects);
  return {
    ...{ treatments, remarks, count: writes.count, sizeBytes: writes.sizeBytes },
    bringsBackNamespace,
    stages: [others.concat(first), ...later],
    write: async (number) => decodeWrite(await writes.read(number)),
  };
}

function treatmentOf({ key, before, after }: Pair, { overwrite, prune, until }: UndoChoices): Treatment {
  if (changeOf({ before, after }) === null) return 'same';
  if (after === null) return until?.existed(key) === true ? 'changedLater' : 'bringBack';
  if (until !== null && after.modRevision > until.revision) return 'changedLater';
  if (before === null) return prune ? 'prune' : 'newer';
  if (overwrite) return 'revert';
  return after.createRevision === before.createRevision ? 'changed' : 'recreated';
}

const LEASES_REMEMBERED = 100_000;

/** Asks once for each lease whether it still exists. The ID 0, which means no lease, counts as alive. */
function leaseCheck(client: UndoClient, signal: AbortSignal): (id: bigint) => Promise<boolean> {
  const known = new Map<bigint, boolean>();
  return async (id) => {
    if (id === 0n) return true;
    if (known.size >= LEASES_REMEMBERED) known.clear();
    const isAlive = known.get(id) ?? (await client.hasLease(id, signal));
    known.set(id, isAlive);
    return isAlive;
  };
}

function encodeWrite(key: Buffer, ifModRevision: bigint, put: Entry | null): Buffer {
  return encodeFields([
    [1, key],
    [2, ifModRevision],
    ...(put === null
      ? []
      : ([
          [3, put.value],
          [4, put.lease],
        ] as const)),
  ]);
}

function decodeWrite(bytes: Buffer): PlannedWrite {
  const fields = decodeFields(bytes);
  const [[key = new Uint8Array()], [value]] = [bytesOf(fields, 1), bytesOf(fields, 3)];
  const ifModRevision = uint64Of(fields, 2);
  if (value === undefined) return { kind: 'prune', key, ifModRevision, put: null };
  return {
    kind: ifModRevision === 0n ? 'bringBack' : 'revert',
    key,
    ifModRevision,
    put: { value, lease: uint64Of(fields, 4) },
  };
}
