import { earliestOf } from '../../backup/format/write-time.ts';
import { type HistoryItem, type Moment, momentAt } from '../history/changes.ts';
import type { Entry } from '../history/entry.ts';
import type { KeyChange } from '../history/key-changes.ts';
import type { RecordSpool } from '../history/record-spool.ts';
import { narrowed, type Selection, testOfObjects } from '../history/selection.ts';
import {
  type Authorship,
  isOlder,
  isRenewedBySystem,
  isRepeated,
  isSystemManager,
  readAuthorship,
} from '../kubernetes/authorship.ts';
import { decodeObject, plainValueOf } from '../kubernetes/decode.ts';
import type { Decryption } from '../kubernetes/decryption.ts';
import { isJsonObject, type Json, type JsonObject, objectsAt } from '../kubernetes/exact-json.ts';
import { compareObjects, type FieldChange, type ObjectChanges } from '../kubernetes/field-changes.ts';
import { type HelmRecord, readHelmRecord } from '../kubernetes/helm-releases.ts';
import { type ObjectKey, objectKeyOf } from '../kubernetes/keys.ts';
import { controllerOf, managerOf } from '../kubernetes/managers.ts';
import { hasOwner, objectOf, readFrom } from '../kubernetes/objects.ts';
import { helmReleaseOf, NODES } from '../kubernetes/types.ts';
import { isEdit, isEditable, isMadeBySystem, SKEW_MS } from './edits.ts';
import { type ReleaseChange, ReleaseChanges } from './release-changes.ts';

/** A change that a person or a deployment tool has made. */
export interface LoggedEdit extends Moment {
  readonly kind: 'edit';
  readonly object: ObjectKey;
  /** `marked` is the deletion of an object that a finalizer still holds. */
  readonly change: 'created' | 'changed' | 'marked' | 'deleted';
  /** The program, or `null` if the value does not tell. */
  readonly manager: string | null;
  /** `null` unless the object was changed, and both of its values can be read. */
  readonly changes: ObjectChanges | null;
  /** Whether the value is an earlier one, as an undo writes it. Its `managedFields` then name an earlier program. */
  readonly isPutBack: boolean;
  /** Set if the object is Helm's record of a release. The edits of the release's objects follow. */
  readonly release?: ReleaseChange;
}

export interface EditLogOptions {
  readonly etcdPrefixes: readonly string[];
  readonly decryption: Decryption | null;
  /** Keeps each object's latest value, because the log has no value from before a write. */
  readonly values: Pick<RecordSpool, 'add' | 'read'>;
  /** Yields the selected keys at a revision, or nothing if they are not known. */
  readonly keysAt: (revision: bigint) => AsyncIterable<Entry>;
  /** Called for each write whose value cannot be decrypted. */
  readonly onEncrypted?: (() => void) | undefined;
}

interface Known {
  /** `null` if the value cannot be read. */
  readonly authorship: Authorship | null;
  readonly isMarked: boolean;
  readonly isOwned: boolean;
  /** Whether Kubernetes or an owner makes and deletes the object. */
  readonly isOfSystem: boolean;
  /** In `values`. Later writes may have changed the status. */
  readonly record: number;
}

type Finding = Pick<LoggedEdit, 'change'> &
  Partial<Pick<LoggedEdit, 'manager' | 'changes' | 'isPutBack' | 'release'>>;

export const MADE_IN_BULK: readonly string[] = ['pods', 'replicasets', 'controllerrevisions', 'jobs'];

/** Narrows a selection to the keys that can have edits, which few writes are of. */
export function editableIn(selection: Selection, etcdPrefixes: readonly string[]): Selection {
  const isWanted = (object: ObjectKey | null): boolean =>
    object !== null && (isEditable(object) || helmReleaseOf(object) !== null);
  return narrowed(
    selection,
    testOfObjects((key) => isWanted(objectKeyOf(key, etcdPrefixes)), ['any']),
  );
}

/**
 * Finds every edit in a log. Memory grows with the number of objects that clients have written, but not with their values.
 * With an index, it is not shown the writes that edit-marks.ts knows to make no difference here.
 */
export class EditLog {
  readonly #options: EditLogOptions;
  /** `null` stands for an object whose writes are no edits. */
  readonly #known = new Map<string, Known | null>();
  readonly #releases = new ReleaseChanges();

  constructor(options: EditLogOptions) {
    this.#options = options;
  }

  async *read(
    items: AsyncIterable<HistoryItem>,
  ): AsyncGenerator<LoggedEdit | Exclude<HistoryItem, { kind: 'changes' }>> {
    let isCurrent = false;

    for await (const item of items) {
      if (item.kind !== 'changes') {
        // A gap may hide any write.
        isCurrent &&= item.kind !== 'gap';
        yield item;
        continue;
      }

      for (const event of item.events) {
        if (!isCurrent) await this.#load(item.revision - 1n);
        isCurrent = true;

        const object = objectKeyOf(event.key, this.#options.etcdPrefixes);
        const found = object && (await this.#judge(object, event, item));
        if (object !== null && found !== null)
          yield {
            kind: 'edit',
            object,
            manager: null,
            changes: null,
            isPutBack: false,
            ...found,
            ...momentAt(item),
          };
      }
    }
  }

  async #load(revision: bigint): Promise<void> {
    this.#known.clear();
    this.#releases.clear();

    for await (const entry of this.#options.keysAt(revision)) {
      const object = objectKeyOf(entry.key, this.#options.etcdPrefixes);
      if (object === null) continue;

      const record = readHelmRecord(object, entry, this.#options.decryption);
      if (record === null) await this.#remember(object, plainValueOf(entry, this.#options.decryption));
      else this.#releases.note(record, 'changed');
    }
  }

  /** Returns `null` for a value that is no object, and for an object that only its owner is likely to write. */
  async #remember(key: ObjectKey, value: Buffer): Promise<Known | null> {
    const object = objectOf(key, value);
    const isOwned = hasOwner(object);
    if (object.encryptionKey === null || (isOwned && MADE_IN_BULK.includes(key.resource))) {
      this.#known.set(key.key, null);
      return null;
    }

    const authorship = object.isReadable ? readFrom(value, (stored) => readAuthorship(key, stored)) : null;
    const earlier = this.#known.get(key.key);
    const isSame = authorship && earlier?.authorship && isSameRequest(authorship, earlier.authorship);
    const record =
      isSame && object.isTerminating === earlier.isMarked
        ? earlier.record
        : await this.#options.values.add(value);

    const known = {
      authorship,
      isMarked: object.isTerminating,
      isOwned,
      isOfSystem: isOwned || isMadeBySystem(key, authorship),
      record,
    };
    this.#known.set(key.key, known);
    return known;
  }

  #judgeRelease(record: HelmRecord, event: KeyChange): Finding | null {
    if (record.status === null && event.change !== 'deleted') this.#options.onEncrypted?.();

    const release = this.#releases.note(record, event.change);
    return (
      release && {
        change: release.operation === 'uninstall' ? 'marked' : 'created',
        manager: 'helm',
        release,
      }
    );
  }

  async #judge(object: ObjectKey, event: KeyChange, now: Moment): Promise<Finding | null> {
    const record = readHelmRecord(object, event, this.#options.decryption);
    if (record !== null) return this.#judgeRelease(record, event);

    const earlier = this.#known.get(object.key);
    if (event.change === 'deleted') {
      this.#known.delete(object.key);
      // A pod that is not known most likely had an owner.
      const isListed = earlier === undefined ? object.resource !== 'pods' : earlier?.isOfSystem === false;
      return isListed ? { change: 'deleted' } : null;
    }

    const value = plainValueOf(event, this.#options.decryption);
    const later = await this.#remember(object, value);
    if (later === null) return null;
    if (later.authorship === null && value.toString('latin1', 0, 8) === 'k8s:enc:')
      this.#options.onEncrypted?.();

    if (event.change === 'created')
      return later.isOfSystem ? null : judgeCreation(event.key, value, later, now);
    if (later.isMarked) return earlier?.isMarked === false && !later.isOfSystem ? { change: 'marked' } : null;

    if (!earlier?.authorship || later.authorship === null)
      return !later.isOwned && isEdit(object, null, later.authorship, now) ? { change: 'changed' } : null;
    if (earlier.record === later.record) return null;
    // A write of the status can bring defaults along, such as the labels of a Job.
    const keepsGeneration = later.authorship.generation === earlier.authorship.generation;
    if (keepsGeneration && !earlier.isMarked && isRenewedBySystem(later.authorship, earlier.authorship))
      return null;

    const before = Buffer.from(await this.#options.values.read(earlier.record));
    return judgeChange(object, {
      key: event.key,
      before,
      after: value,
      now,
      isOwned: later.isOwned,
      isUnmarked: earlier.isMarked,
      looksOlder: isOlder(later.authorship, earlier.authorship),
    });
  }
}

/** Most writes change only the status, and their values need not be kept. */
function isSameRequest(one: Authorship, other: Authorship): boolean {
  return isRepeated(one, other) && one.generation === other.generation;
}

function judgeCreation(key: Buffer, value: Buffer, { authorship }: Known, now: Moment): Finding {
  const writtenMs = authorship?.writtenMs ?? 0;
  if (writtenMs > 0 && writtenMs < earliestOf(now) - SKEW_MS) return { change: 'created', isPutBack: true };

  const managers = objectsAt(decoded(key, value), 'metadata.managedFields').map(({ manager }) => manager);
  const manager = managers.find((each) => typeof each === 'string' && !isSystemManager(each));
  return { change: 'created', manager: typeof manager === 'string' ? manager : null };
}

interface Write {
  readonly key: Buffer;
  readonly before: Buffer;
  readonly after: Buffer;
  readonly now: Moment;
  readonly isOwned: boolean;
  readonly isUnmarked: boolean;
  readonly looksOlder: boolean;
}

function judgeChange({ resource }: ObjectKey, write: Write): Finding | null {
  const { key, before, after } = write;
  const changes = compareObjects({ key, value: before }, { key, value: after }, null);
  if (changes !== null && changes.fields.length === 0 && !changes.isPartial) return null;

  const fields = changes?.fields ?? [];
  // A program's entry goes with its last field, so a removal takes the times back as an undo does.
  const isRemoval = fields.length > 0 && fields.every((field) => field.after === undefined);
  if (write.isUnmarked || (write.looksOlder && !isRemoval))
    return write.isOwned ? null : { change: 'changed', changes, isPutBack: true };

  const written = decoded(key, after);
  const sinceMs = earliestOf(write.now) - SKEW_MS;
  const manager = write.looksOlder ? null : managerOf(fields, decoded(key, before), written, sinceMs);

  if (isSystemManager(manager)) return null;
  if (write.isOwned && (manager === null || manager === controllerOf(written))) return null;
  if (manager === null && isTraceless(resource, fields)) return null;
  return { change: 'changed', manager, changes };
}

/** The scheduler binds a pod, and a controller removes its last taint from a node, without a trace. */
function isTraceless(resource: string, fields: readonly FieldChange[]): boolean {
  if (resource === 'pods') return fields.some(({ path }) => path.at(-1) === 'nodeName');

  const removed = fields.flatMap(({ before, after }) => (after === undefined ? before : null));
  const isOwnTaint = (taint: Json | undefined): boolean =>
    isJsonObject(taint) && typeof taint['key'] === 'string' && taint['key'].startsWith('node.kubernetes.io/');
  return resource === NODES && removed.length > 0 && removed.every(isOwnTaint);
}

function decoded(key: Buffer, value: Buffer): JsonObject {
  const result = decodeObject({ key, value }, null);
  return 'object' in result ? result.object : {};
}
