import type { UndoClient } from '../../etcd/undo-port.ts';
import { changeOf, type Entry, type Pair, pairsOf } from '../history/entry.ts';
import { namedBy } from '../history/selection.ts';
import { countKey, type KeyCount } from '../key-counts.ts';
import type { Decryption } from '../kubernetes/decryption.ts';
import { isReconciledAgain, withoutGeneration, withTemplateGeneration } from '../kubernetes/generations.ts';
import { readHelmRecord } from '../kubernetes/helm-releases.ts';
import type { Step } from '../kubernetes/misfits.ts';
import { hasOwner, isMarked } from '../kubernetes/objects.ts';
import { type Reach, type StoredObject, storedObjectOf } from '../kubernetes/stored-objects.ts';
import { helmReleaseOf } from '../kubernetes/types.ts';
import { disownedClaim, withPresentStatus } from '../kubernetes/unmarked-value.ts';
import type { PlannedWrites } from '../planned-writes.ts';
import type { Selected } from '../select.ts';
import { type Choices, isWrite, type Treatment, treatmentOf } from '../treatment.ts';
import { ChangedFields } from './changed-fields.ts';
import { NextGenerations } from './next-generations.ts';
import { presentKeys } from './present-keys.ts';
import type { WantedKeys } from './wanted-keys.ts';

/** A key that was created again after `--until`, which keeps `--overwrite` from it. */
export interface RecreatedKey {
  readonly key: Buffer;
  readonly object: StoredObject | null;
  /** The key has the wanted value at this revision. */
  readonly revision: bigint;
  readonly modRevision: bigint;
}

/** How the running cluster differs from the wanted keys. */
export interface Comparison {
  /** All keys but those of `steps` and `unwritten`. */
  readonly treatments: Map<Treatment, KeyCount>;
  /** The keys that would come back without their lease. */
  readonly withoutLease: Map<'withoutLease', KeyCount>;
  /** The numbers of the writes that are not Kubernetes objects. */
  readonly plainWrites: number[];
  /** The writes of Kubernetes objects, which may yet prove not to fit. */
  readonly steps: Step[];
  /** The objects that differ, but are left as they are. */
  readonly unwritten: { readonly treatment: Treatment; readonly object: StoredObject }[];
  readonly recreated: RecreatedKey[];
  /** The steps that `--except` leaves out. They are steps so that the objects that need them stay out too. */
  readonly excepted: Step[];
  readonly fields: ChangedFields;
}

interface CompareOptions {
  readonly selected: Selected;
  readonly wanted: WantedKeys;
  readonly stopped: ReadonlySet<string>;
  /** The releases that Helm was changing at the point. */
  readonly changingReleases: ReadonlySet<string>;
  readonly client: UndoClient;
  /** Gets every write that may be made. */
  readonly writes: PlannedWrites;
}

/** A key's two values, and the objects that they are if Kubernetes wrote either. */
interface Difference extends Pair {
  readonly wanted: StoredObject | null;
  readonly found: StoredObject | null;
}

export async function compare({
  selected,
  wanted,
  stopped,
  changingReleases,
  client,
  writes,
}: CompareOptions): Promise<Comparison> {
  const { request, scope, exceptions, state, etcdPrefixes, whyOnlyMissing } = selected;
  const { until, deletions } = wanted;
  const choices: Choices = { overwrite: request.overwrite, prune: request.prune, until, deletions, stopped };
  const decryption = request.decryption ?? null;
  const comparison: Comparison = {
    treatments: new Map(),
    withoutLease: new Map(),
    plainWrites: [],
    steps: [],
    unwritten: [],
    recreated: [],
    excepted: [],
    fields: new ChangedFields(decryption),
  };
  const isAlive = leaseCheck(client, state.signal);
  const isNamed = namedBy(scope);
  const generations = new NextGenerations(state, wanted.selection);

  for await (const { key, before, after } of pairsOf(
    wanted.past,
    presentKeys(client, wanted.selection, state.signal),
  )) {
    const isExcepted = exceptions.has(key);
    if (until?.existed(key) === null) continue;
    const hasEnded = before !== null && before.lease !== after?.lease && !(await isAlive(before.lease));
    const pair = { key, before: hasEnded ? { ...before, lease: 0n } : before, after };

    let treatment = treatmentOf(pair, choices, etcdPrefixes);
    const difference = treatment === 'same' ? null : readDifference(pair, etcdPrefixes);
    if (difference === null || isAsWanted(difference)) {
      countKey(comparison.treatments, 'same', key);
      continue;
    }

    if (isWrite(treatment)) {
      if (followsItsOwner(difference, selected.reach) && !isNamed(key)) treatment = 'controlled';
      else if (whyOnlyMissing !== null && after !== null) treatment = 'notArchived';
      else if (difference.wanted?.isTerminating === true) treatment = 'terminating';
      else if (writesUnfinished(difference, decryption)) treatment = 'helmUnfinished';
      else if (changesRecordOf(changingReleases, difference) && !isNamed(key)) treatment = 'helmUnfinished';
      else if (hasEnded && !request.expired) treatment = 'leaseEnded';
    }

    const object = difference.wanted ?? difference.found;
    if (isExcepted && (object === null || !isWrite(treatment))) treatment = 'excepted';
    if (object !== null && difference.before !== null && after !== null)
      comparison.fields.add(object, after, difference.before, isWrite(treatment));

    if (object === null) countKey(comparison.treatments, treatment, key, request.listsAll);
    else if (!isWrite(treatment)) comparison.unwritten.push({ treatment, object });

    if (treatment === 'changedLater' && after !== null && isRecreated(difference, request.overwrite)) {
      const deletion = deletions?.find(key);
      const revision = deletion?.isChanged ? deletion.before : state.revision;
      comparison.recreated.push({ key: Buffer.from(key), object, revision, modRevision: after.modRevision });
    }
    if (!isWrite(treatment)) continue;

    let put = difference.before;
    if (put !== null && difference.wanted?.isReadable) put = await generations.raise(put, after);
    const write = await writes.add(key, after?.modRevision ?? 0n, put);
    if (hasEnded && !isExcepted) countKey(comparison.withoutLease, 'withoutLease', key);
    if (object !== null) {
      const step = { key: object.key, write, wanted: difference.wanted, found: difference.found };
      comparison.steps.push(step);
      if (isExcepted) comparison.excepted.push(step);
    } else {
      comparison.plainWrites.push(write);
      wanted.onWrite(key, after === null);
    }
  }
  return comparison;
}

function readDifference({ key, before, after }: Pair, etcdPrefixes: readonly string[]): Difference {
  const then = storedObjectOf(before, etcdPrefixes);
  const found = storedObjectOf(after, etcdPrefixes);
  const isObject = (then?.encryptionKey ?? found?.encryptionKey ?? null) !== null;
  if (!isObject) return { key, before, after, wanted: null, found: null };

  const goesOn = after !== null && found?.isReadable && found.uid === then?.uid && !found.isTerminating;
  const continued = before && goesOn ? continuedValue(found, before.value, after.value) : null;
  const value = continued ?? (before && then && disownedClaim(then, before.value));
  if (before === null || value === null) return { key, before, after, wanted: then, found };

  const adjusted: Entry = { ...before, value };
  return { key, before: adjusted, after, wanted: storedObjectOf(adjusted, etcdPrefixes), found };
}

/** Returns `null` unless the past value has to take something over from the present one. */
function continuedValue(object: StoredObject, past: Buffer, present: Buffer): Buffer | null {
  return withPresentStatus(object, past, present) ?? withTemplateGeneration(object, past, present);
}

function isAsWanted({ before, after, wanted }: Difference): boolean {
  if (before && after && wanted && isReconciledAgain(wanted, before.value, after.value)) return true;

  const compared = (entry: Entry | null): Entry | null =>
    entry && wanted ? { ...entry, value: withoutGeneration(entry.value) } : entry;
  return changeOf({ before: compared(before), after: compared(after) }) === null;
}

/**
 * Whether an object that still exists is better left to its controller. The old status of a ReplicaSet would make its
 * Deployment end the pods that serve too early. An old EndpointSlice has the addresses of pods that are gone.
 */
function followsItsOwner({ wanted, found }: Difference, reach: Reach | null): boolean {
  if (found === null || found.uid !== wanted?.uid || isMarked(found)) return false;
  if (found.resource === 'endpointslices') return hasOwner(found) || !found.isReadable;
  return reach === 'owned' && hasOwner(found);
}

function writesUnfinished({ before, wanted }: Difference, decryption: Decryption | null): boolean {
  const record = before && wanted && readHelmRecord(wanted, before, decryption);
  return record !== null && record.operation !== null;
}

/** A release's present records fit each other. With only some of them taken back, Helm's history would be wrong. */
function changesRecordOf(releases: ReadonlySet<string>, { found }: Difference): boolean {
  return found !== null && releases.has(helmReleaseOf(found) ?? '');
}

/** What an earlier undo has put back counts only if the operator has asked to overwrite. */
function isRecreated({ before, after, wanted, found }: Difference, overwrite: boolean): boolean {
  if (before === null || before.createRevision === after?.createRevision) return false;
  return overwrite || !wanted?.uid || wanted.uid !== found?.uid;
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
