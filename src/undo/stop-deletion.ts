import { laterOf } from '../backup/backend/revision-key.ts';
import type { UndoClient } from '../etcd/undo-port.ts';
import { type ArchiveGuard, awaitArchived, awaitRevision } from './archive-guard.ts';
import { PASS_PAUSE_MS } from './causes/marks.ts';
import type { Exceptions } from './exceptions.ts';
import { asEntry, bufferOf, type Entry } from './history/entry.ts';
import { type Selection, selectionOf } from './history/selection.ts';
import { isEphemeralClaim } from './kubernetes/controlled-pods.ts';
import { withNextGeneration } from './kubernetes/generations.ts';
import { namespaceKeyOf } from './kubernetes/keys.ts';
import { LivingObjects, type Reach, type StoredObject, storedObjectOf } from './kubernetes/stored-objects.ts';
import { CLAIMS, DEFINITIONS, isContainer, VOLUMES } from './kubernetes/types.ts';
import { unmarkedValue } from './kubernetes/unmarked-value.ts';
import { findVolumesAtStake, type VolumesAtStake } from './kubernetes/volumes-at-stake.ts';
import { presentKeys } from './reading/present-keys.ts';
import { readKeyAt } from './reading/recent-values.ts';
import { type KeyDeletion, type TracedKeys, type TraceOptions, tracePeriod } from './reading/traced-keys.ts';

/*
 * The first phase of an undo stops the deletions that are under way. Each second counts, so it reads no full backup.
 *
 * A pass of the namespace controller that has begun does not look at the Namespace again. It goes on to mark and delete,
 * and finally removes the Namespace's finalizer. So the marks are removed again and again, until all is quiet.
 */

export interface StopOptions extends TraceOptions {
  readonly client: UndoClient;
  readonly guard: ArchiveGuard;
  readonly reach: Reach | null;
  readonly exceptions: Exceptions;
  /** Is called as soon as an object is seen to be marked, before anything that could wait or refuse. */
  readonly protect: (volumes: VolumesAtStake) => void;
}

/** A write that removes a mark. */
export interface Unmarking {
  readonly object: StoredObject;
  readonly value: Buffer;
  /** For a value that cannot be read, the write that is taken for its mark. */
  readonly doubtfulWrite: bigint | null;
}

/** An object that may need an {@link Unmarking}. */
interface Suspect {
  readonly object: StoredObject;
  readonly entry: Entry;
}

/** In this order: a volume is erased with its claim, and a claim is deleted with its Namespace. */
const STOPPED_RESOURCES = ['namespaces', DEFINITIONS, VOLUMES, CLAIMS];
const POLL_MS = 250;
const STOP_MS_MAX = 180_000;

export class DeletionStop {
  /** The keys whose mark has been removed. */
  readonly stopped = new Set<string>();
  readonly #options: StopOptions;
  /** The `modRevision` at which each key was found to need no write. */
  readonly #cleared = new Map<string, bigint>();

  constructor(options: StopOptions) {
    this.#options = options;
  }

  /** Finds the objects whose deletion began in the period, and has not ended. Changes nothing. */
  async plan(): Promise<Unmarking[]> {
    const options = { ...this.#options, signal: this.#options.history.signal };
    const suspects = await this.#findSuspects();
    const isCertain = ({ key, isTerminating }: StoredObject): boolean =>
      isTerminating && this.#options.selection.has(Buffer.from(key));
    await protectVolumes(suspects.map(({ object }) => object).filter(isCertain), options);

    const unmarkings = await this.#examine(suspects);
    await protectVolumes(
      unmarkings.map(({ object }) => object).filter((object) => !isCertain(object)),
      options,
    );
    return unmarkings;
  }

  /** Removes marks until nothing has been marked or deleted for some seconds. Returns whether that has happened in time. */
  async run(): Promise<boolean> {
    const { client, guard, history } = this.#options;
    const { clock } = guard;
    const startMs = clock.monotonicMs();
    let quietFromMs = startMs;
    let quietFromRevision = await client.revision(history.signal);

    while (clock.monotonicMs() - startMs < STOP_MS_MAX) {
      if (await this.removeMarks()) quietFromMs = clock.monotonicMs();
      else if (clock.monotonicMs() - quietFromMs >= PASS_PAUSE_MS) {
        const revision = await client.revision(history.signal);
        if (!(await this.#hasGoneOn(quietFromRevision, revision))) return true;
        quietFromMs = clock.monotonicMs();
        quietFromRevision = revision;
      }

      await clock.sleep(POLL_MS, history.signal);
      history.signal.throwIfAborted();
    }
    return false;
  }

  /** Looks once, and removes the marks that it finds. Returns whether there were any. */
  async removeMarks(): Promise<boolean> {
    const { guard } = this.#options;
    const unmarkings = await this.#examine(await this.#findSuspects());
    if (unmarkings.length === 0) return false;

    await awaitArchived(lastWriteOf(unmarkings), guard, 'so a mark cannot be removed without a backup of it');
    for (const unmarking of unmarkings) await this.#write(unmarking);
    return true;
  }

  async #write({ object, value }: Unmarking): Promise<void> {
    const { client, history } = this.#options;
    const write = { key: Buffer.from(object.key), put: { value, lease: object.lease } };
    const answer = await client.writeIf([{ ...write, ifModRevision: object.modRevision }], history.signal);

    // The value is also there if an earlier attempt was applied, but its answer was lost.
    const [found] = answer.outcomes;
    if (found !== 'written' && !(found && value.equals(found.value))) return;
    this.stopped.add(object.key);

    // Nothing else would tell a later reader of the log that an encrypted object is no longer marked.
    const ifModRevision = found === 'written' ? answer.revision : found.modRevision;
    if (!object.isReadable && isContainer(object))
      await client.writeIf([{ ...write, ifModRevision }], history.signal);
  }

  async #findSuspects(): Promise<Suspect[]> {
    const { client, history, point, selection, exceptions, etcdPrefixes, reach } = this.#options;
    const has = (key: Buffer, modRevision: bigint): boolean =>
      (reach !== null || selection.has(key)) &&
      !exceptions.has(key) &&
      this.#cleared.get(key.toString()) !== modRevision;

    const suspects: Suspect[] = [];
    for (const resource of STOPPED_RESOURCES) {
      // Definitions are large, and one that has not been written since the point was not marked after it.
      const isRead = (key: Buffer, modRevision: bigint): boolean =>
        has(key, modRevision) && (resource !== DEFINITIONS || modRevision > point.revision);

      for (const etcdPrefix of etcdPrefixes) {
        const range = selectionOf({ kind: 'prefix', text: `${etcdPrefix}/${resource}/` });
        for await (const entry of presentKeys(client, { ...range, has: isRead }, history.signal)) {
          const object = storedObjectOf(entry, etcdPrefixes);
          if (object !== null && mayBeMarked(object, entry, point.revision)) suspects.push({ object, entry });
          else this.#cleared.set(entry.key.toString(), entry.modRevision);
        }
      }
    }
    return suspects;
  }

  /** Asks the log which of the suspects belong to the accident. */
  async #examine(suspects: readonly Suspect[]): Promise<Unmarking[]> {
    const { guard, point } = this.#options;
    const recent = suspects.filter(({ object }) => hasChangedSince(object, point.revision));
    // A claim that cannot be read counts as marked only together with its Namespace.
    const isWorthTracing =
      this.stopped.size > 0 || recent.some(({ object }) => object.isReadable || isContainer(object));
    if (recent.length === 0 || !isWorthTracing) return [];

    await awaitRevision(lastWriteOf(recent), guard);
    const traced = await this.#trace();

    const unmarkings: Unmarking[] = [];
    for (const { object, entry } of recent) {
      const deletion = traced.find(entry.key);
      const isOurs = deletion !== null && this.#isPartOfAccident(object, deletion);
      if (isOurs && (await this.#isInTerminatingNamespace(object, unmarkings))) continue;
      const value = isOurs ? await this.#valueWithoutMark({ object, entry }, deletion) : null;

      if (value !== null) unmarkings.push({ object, value, doubtfulWrite: deletion?.doubtfulWrite ?? null });
      else this.#cleared.set(object.key, object.modRevision);
    }
    return unmarkings;
  }

  #isPartOfAccident(object: StoredObject, { start, isOpenGuess }: KeyDeletion): boolean {
    const { point, selection, reach } = this.#options;
    const first = start.keys.object;
    if (start.revision <= point.revision) return false;
    if (!object.isReadable && !isOpenGuess && !this.stopped.has(first?.key ?? '')) return false;
    if (selection.has(Buffer.from(object.key))) return true;

    if (reach === 'owned') return first !== null && selection.has(Buffer.from(first.key));

    // The log does not show every owner. So a cascade leaves out only what is known to have begun elsewhere.
    if (first === null) return true;
    return selection.has(Buffer.from(first.key)) || !STOPPED_RESOURCES.includes(first.resource);
  }

  /** Unless its Namespace is stopped too, a claim would only be marked again, perhaps after the undo has ended. */
  async #isInTerminatingNamespace(claim: StoredObject, unmarkings: readonly Unmarking[]): Promise<boolean> {
    const { client, history, etcdPrefixes } = this.#options;
    if (claim.resource !== CLAIMS || claim.namespace === null) return false;

    const key = namespaceKeyOf(claim.etcdPrefix, claim.namespace);
    if (unmarkings.some(({ object }) => object.key === key.toString())) return false;

    const [entry = null] = (await client.get([key], history.signal)).map(asEntry);
    return storedObjectOf(entry, etcdPrefixes)?.isTerminating === true;
  }

  /** Returns `null` if the value is right as it is. */
  async #valueWithoutMark({ object, entry }: Suspect, { before }: KeyDeletion): Promise<Buffer | null> {
    if (object.isReadable) {
      // The object has existed all along, so its present generation is also its last archived one.
      const unmarked = unmarkedValue(object, entry.value);
      return unmarked && withNextGeneration(unmarked, 0n);
    }

    const { client, history, point } = this.#options;
    const { epoch } = point.ancestry.epoch.document;
    const past = await readKeyAt(entry.key, before, { client, history, epoch });
    return past === undefined || past.value.equals(entry.value) ? null : past.value;
  }

  /** Whether the stopped deletions have reached another key between two revisions. */
  async #hasGoneOn(after: bigint, last: bigint): Promise<boolean> {
    await awaitRevision(last, this.#options.guard);
    const traced = await this.#trace();
    return [...this.stopped].some((key) => (traced.find(Buffer.from(key))?.lastEffect ?? 0n) > after);
  }

  async #trace(): Promise<TracedKeys> {
    const selection = selectionOf({ kind: 'prefix', text: '' });
    return (await tracePeriod({ ...this.#options, selection })).keys;
  }
}

interface VolumeOptions extends Pick<StopOptions, 'client' | 'etcdPrefixes' | 'protect'> {
  readonly signal: AbortSignal;
}

/** Like {@link protectVolumes}, for the selected objects that show a mark. It needs no log. */
export async function protectSelectedVolumes(selection: Selection, options: VolumeOptions): Promise<void> {
  const { client, etcdPrefixes, signal } = options;
  const living = new LivingObjects(client, etcdPrefixes, signal);

  const marked: StoredObject[] = [];
  for (const path of etcdPrefixes.flatMap((each) =>
    STOPPED_RESOURCES.map((resource) => `${each}/${resource}`),
  )) {
    for await (const object of living.below(path, (key) => selection.has(key))) {
      if (object.isTerminating) marked.push(object);
    }
  }
  await protectVolumes(marked, options);
}

/** Reports the volumes that Kubernetes may erase if the deletion of these objects goes on. */
export async function protectVolumes(
  marked: readonly StoredObject[],
  { client, etcdPrefixes, protect, signal }: VolumeOptions,
): Promise<void> {
  if (marked.length === 0) return;
  const living = new LivingObjects(client, etcdPrefixes, signal);

  const storage: StoredObject[] = [];
  for (const path of etcdPrefixes.flatMap((each) => [`${each}/${CLAIMS}`, `${each}/${VOLUMES}`])) {
    for await (const object of living.below(path, () => true)) storage.push(object);
  }
  protect(findVolumesAtStake(marked, storage, () => true));
}

/** A client that shows the cluster as it would be after these writes. */
export function asIfUnmarked(client: UndoClient, unmarkings: readonly Unmarking[]): UndoClient {
  const values = new Map(unmarkings.map(({ object, value }) => [object.key, value]));
  return {
    ...client,
    get: async (...request) => {
      const found = await client.get(...request);
      return found.map((each) => ({
        ...each,
        value: values.get(bufferOf(each.key).toString()) ?? each.value,
      }));
    },
  };
}

/** Whether the object existed at the revision, and has been written since. */
function hasChangedSince({ createRevision, modRevision }: StoredObject, revision: bigint): boolean {
  return createRevision <= revision && revision < modRevision;
}

function mayBeMarked(object: StoredObject, { value }: Entry, since: bigint): boolean {
  // It ends with its pod, and would keep a new pod of the same name from starting.
  if (isEphemeralClaim(object)) return false;
  if (object.isTerminating) return true;
  if (object.encryptionKey === null || !hasChangedSince(object, since)) return false;

  // A Namespace may have lost its finalizer after an earlier attempt had removed its mark.
  return !object.isReadable || (object.isNamespace && unmarkedValue(object, value) !== null);
}

function lastWriteOf(all: readonly { readonly object: StoredObject }[]): bigint {
  return all.map(({ object }) => object.modRevision).reduce(laterOf);
}
