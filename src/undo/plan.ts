import type { WorkFile } from '../backup/restore/work-directory.ts';
import { bytesOf, decodeFields, encodeFields, uint64Of } from '../etcd/protobuf.ts';
import type { ConditionalWrite, UndoClient } from '../etcd/undo-port.ts';
import type { ChangedKeys } from './history/changed-keys.ts';
import { changeOf, type Entry, type Pair, pairsOf } from './history/entry.ts';
import { RecordSpool } from './history/record-spool.ts';
import type { Selection } from './history/selection.ts';
import { type Cause, keeperOf, type Step } from './kubernetes/misfits.ts';
import { ObjectIndex } from './kubernetes/object-index.ts';
import { isMarked } from './kubernetes/objects.ts';
import { storedObjectOf } from './kubernetes/stored-objects.ts';
import { CLAIMS, VOLUMES } from './kubernetes/types.ts';
import { type Stage, stagesOf } from './kubernetes/write-order.ts';
import type { FitCheck } from './reading/fit-check.ts';
import { presentKeys } from './reading/present-keys.ts';
import type { TracedKeys } from './reading/traced-keys.ts';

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
  /** Kubernetes is deleting the object now, and neither `overwrite` nor `deletions` is set. */
  | 'marked'
  /** Kubernetes is deleting the pod now. Its kubelet would stop it even without the mark. */
  | 'markedPod'
  /** The key was changed after the last change that is to be taken back. */
  | 'changedLater'
  /** The key would be reverted or pruned, but `isOnlyMissing` is set. */
  | 'notArchived'
  /** The write would do harm, or Kubernetes would delete the object again. */
  | 'unsafe';

/** A number of keys, and the first of them. */
export interface KeyCount {
  count: number;
  readonly keys: Buffer[];
}
const EXAMPLES_MAX = 100;

export function countKey<K>(counts: Map<K, KeyCount>, kind: K, key: Uint8Array | string): void {
  const known = counts.get(kind) ?? { count: 0, keys: [] };
  known.count += 1;
  if (known.keys.length < EXAMPLES_MAX) known.keys.push(Buffer.from(key));
  counts.set(kind, known);
}

export interface UndoChoices {
  readonly overwrite: boolean;
  readonly prune: boolean;
  /** Whether every key that exists is left alone, whatever the other choices say. */
  readonly isOnlyMissing: boolean;
  /** Whether keys whose lease has ended come back, without a lease. */
  readonly expired: boolean;
  /** The encryption keys that kube-apiserver is known to have. */
  readonly encryptionKeys: readonly string[];
  /** Limits the undo to the keys that changed up to a revision, and have not changed since. */
  readonly until: { readonly revision: bigint; readonly existed: ChangedKeys } | null;
  /** Set if the past values are those that the keys had when their deletion began. */
  readonly deletions: Pick<TracedKeys, 'find'> | null;
  /** The keys whose mark this undo has removed already. */
  readonly stopped: ReadonlySet<string>;
}

/** Objects that come back, but not whole or not in a known order, and keys that come back without their lease. */
export type Remark = 'unmarked' | 'volumeClaim' | 'ownerWasGone' | 'nodePort' | 'encrypted' | 'withoutLease';

export interface UndoPlan {
  readonly treatments: ReadonlyMap<Treatment, KeyCount>;
  readonly remarks: ReadonlyMap<Remark, KeyCount>;
  /** Every key that is `unsafe`. */
  readonly leftOut: ReadonlyMap<Step, Cause>;
  readonly bringsBackNamespace: boolean;
  readonly count: number;
  /** The size of the keys and values that are written. */
  readonly sizeBytes: number;
  /** The numbers of the writes that are not Kubernetes objects. */
  readonly plainWrites: readonly number[];
  readonly stages: readonly Stage[];
  write(number: number): Promise<PlannedWrite>;
}
export interface PlannedWrite extends ConditionalWrite {
  readonly kind: WriteKind;
}

export interface UndoPlanOptions {
  readonly client: UndoClient;
  readonly fit: FitCheck;
  readonly past: AsyncIterable<Entry>;
  readonly selection: Selection;
  readonly choices: UndoChoices;
  /** Where Kubernetes keeps its objects. */
  readonly etcdPrefixes: readonly string[];
  /** Is called for each key that is to be written. */
  readonly onWrite: (key: Buffer, isMissing: boolean) => void;
  /** An empty file, which holds the writes for as long as the plan is used. */
  readonly file: WorkFile;
  readonly signal: AbortSignal;
}

/** Compares the past keys with the running cluster. Changes nothing. */
export async function planUndo(options: UndoPlanOptions): Promise<UndoPlan> {
  const { client, fit, past, selection, choices, etcdPrefixes, signal } = options;
  const treatments = new Map<Treatment, KeyCount>();
  const remarks = new Map<Remark, KeyCount>();
  const writes = new RecordSpool(options.file);
  const steps: Step[] = [];
  const plainWrites: number[] = [];
  const isAlive = leaseCheck(client, signal);
  for await (const { key, before, after } of pairsOf(past, presentKeys(client, selection, signal))) {
    if (choices.until?.existed(key) === null) continue;
    const hasEnded = before !== null && before.lease !== after?.lease && !(await isAlive(before.lease));
    const put = hasEnded ? { ...before, lease: 0n } : before;
    let treatment = treatmentOf({ key, before: put, after }, choices, etcdPrefixes);
    if (choices.isOnlyMissing && after !== null && isWrite(treatment)) treatment = 'notArchived';
    const wanted = isWrite(treatment) ? storedObjectOf(put, etcdPrefixes) : null;
    if (wanted?.isTerminating === true) treatment = 'terminating';
    else if (isWrite(treatment) && hasEnded && !choices.expired) treatment = 'leaseEnded';
    if (!isWrite(treatment)) {
      countKey(treatments, treatment, key);
      continue;
    }
    const write = await writes.add(encodeWrite(key, after?.modRevision ?? 0n, put));
    if (hasEnded) countKey(remarks, 'withoutLease', key);
    options.onWrite(key, after === null);
    const found = storedObjectOf(after, etcdPrefixes);
    if ((wanted?.encryptionKey ?? found?.encryptionKey ?? null) !== null) {
      steps.push({ key: key.toString(), write, wanted, found });
    } else {
      plainWrites.push(write);
      countKey(treatments, treatment, key);
    }
  }
  const lostKeys = await fit.lostKeys(steps, choices.encryptionKeys);
  const leftOut = steps.length === 0 ? lostKeys : (await fit.judge(steps, lostKeys)).misfits;
  const kept = steps.filter((step) => !leftOut.has(step));
  for (const { key } of leftOut.keys()) countKey(treatments, 'unsafe', key);
  const returning = new ObjectIndex(kept.flatMap(({ wanted, found }) => (found === null && wanted) || []));
  for (const { key, wanted, found } of kept) {
    const keeper = wanted && keeperOf(wanted);
    const claim = keeper && returning.find(wanted, keeper);
    if (claim?.references.some((each) => each.role === 'owner' && returning.find(claim, each)))
      countKey(remarks, 'ownerWasGone', key);
    countKey(treatments, wanted === null ? 'prune' : found === null ? 'bringBack' : 'revert', key);
    if (wanted !== null && found?.isTerminating) countKey(remarks, 'unmarked', key);
    if (wanted?.uid === null) countKey(remarks, 'encrypted', key);
    if (wanted?.resource === CLAIMS) countKey(remarks, 'volumeClaim', key);
    const volume = wanted?.references.find(({ role }) => role === 'volume');
    if (wanted && volume) countKey(remarks, 'volumeClaim', `${wanted.etcdPrefix}/${VOLUMES}/${volume.name}`);
    if (wanted?.holds.some((value) => value.startsWith('node port') && !found?.holds.includes(value)))
      countKey(remarks, 'nodePort', key);
  }
  return {
    ...{ treatments, remarks, leftOut, plainWrites, stages: stagesOf(kept) },
    ...{ count: plainWrites.length + kept.length, sizeBytes: writes.sizeBytes },
    bringsBackNamespace: kept.some(({ wanted, found }) => wanted?.isNamespace === true && found === null),
    write: async (number) => decodeWrite(await writes.read(number)),
  };
}

const isWrite = (treatment: Treatment): boolean => WRITES.some((kind) => kind === treatment);

function treatmentOf(pair: Pair, choices: UndoChoices, etcdPrefixes: readonly string[]): Treatment {
  const { key, before, after } = pair;
  const { overwrite, prune, until, deletions, stopped } = choices;
  if (changeOf(pair) === null) return 'same';
  if (after === null) return until?.existed(key) === true ? 'changedLater' : 'bringBack';

  const isLater = until !== null && after.modRevision > until.revision;
  if (before === null) {
    if (isLater) return 'changedLater';
    return prune ? 'prune' : 'newer';
  }

  const then = storedObjectOf(before, etcdPrefixes);
  const now = storedObjectOf(after, etcdPrefixes);
  const hasStayed = after.createRevision === before.createRevision;
  // An object that an earlier undo has put back is the same one.
  const isSame = hasStayed || (Boolean(then?.uid) && then?.uid === now?.uid);
  const wasStopped = hasStayed && stopped.has(key.toString());
  const isGuessed = hasStayed && now?.uid === null && deletions?.find(key)?.doubtfulWrite != null;
  const isBeingDeleted = isSame && then !== null && now !== null && !isMarked(then) && isMarked(now);

  if (!wasStopped && (isGuessed || isBeingDeleted)) {
    if (now?.resource === 'pods') return 'markedPod';
    if (deletions !== null) return 'revert';
    if (!isLater && !overwrite) return 'marked';
  }

  if (overwrite && !isLater) return 'revert';
  // Of a key that was only marked, nothing but the mark is to be undone.
  if (wasStopped || (hasStayed && deletions !== null)) return 'same';
  if (isLater) return 'changedLater';
  return isSame ? 'changed' : 'recreated';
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
