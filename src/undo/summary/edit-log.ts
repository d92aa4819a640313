import { earliestOf } from '../../backup/format/write-time.ts';
import { type HistoryItem, type KeyChange, type Moment, momentAt } from '../history/changes.ts';
import type { Entry } from '../history/entry.ts';
import type { RecordSpool } from '../history/record-spool.ts';
import type { Selection } from '../history/selection.ts';
import {
  type Authorship,
  isOlder,
  isRepeated,
  isSystemManager,
  readAuthorship,
} from '../kubernetes/authorship.ts';
import { decodeObject, plainValueOf } from '../kubernetes/decode.ts';
import type { Decryption } from '../kubernetes/decryption.ts';
import { type JsonObject, objectsAt } from '../kubernetes/exact-json.ts';
import { compareObjects, type ObjectChanges } from '../kubernetes/field-changes.ts';
import { type ObjectKey, objectKeyOf } from '../kubernetes/keys.ts';
import { managerOf } from '../kubernetes/managers.ts';
import { hasOwner, objectOf, readFrom } from '../kubernetes/objects.ts';
import { isEdit, isEditable, isMadeBySystem, SKEW_MS } from './edits.ts';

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
}

export interface EditLogOptions {
  readonly etcdPrefixes: readonly string[];
  readonly decryption: Decryption | null;
  /** Keeps each object's latest value, because the log has no value from before a write. */
  readonly values: RecordSpool;
  /** Yields the selected keys at a revision, or nothing if they are not known. */
  readonly keysAt: (revision: bigint) => AsyncIterable<Entry>;
}

interface Known {
  /** `null` if the value cannot be read. */
  readonly authorship: Authorship | null;
  readonly isMarked: boolean;
  /** Whether Kubernetes has made the object, and nobody has changed it. */
  readonly isOfSystem: boolean;
  /** In `values`. Later writes may have changed the status. */
  readonly record: number;
}

type Finding = Pick<LoggedEdit, 'change'> & Partial<Pick<LoggedEdit, 'manager' | 'changes' | 'isPutBack'>>;

/** Narrows a selection to the keys that can have edits, which few writes are of. */
export function editableIn(selection: Selection, etcdPrefixes: readonly string[]): Selection {
  const isWanted = (object: ObjectKey | null): boolean => object !== null && isEditable(object);
  return { ...selection, has: (key) => selection.has(key) && isWanted(objectKeyOf(key, etcdPrefixes)) };
}

/** Finds every edit in a log. Memory grows with the number of objects that have no owner, but not with their values. */
export class EditLog {
  readonly #options: EditLogOptions;
  /** `null` stands for an object that has an owner. */
  readonly #known = new Map<string, Known | null>();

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
    for await (const entry of this.#options.keysAt(revision)) {
      const object = objectKeyOf(entry.key, this.#options.etcdPrefixes);
      if (object !== null) await this.#remember(object, plainValueOf(entry, this.#options.decryption));
    }
  }

  /** Returns `null` for an object that has an owner, or that Kubernetes has not written. */
  async #remember(key: ObjectKey, value: Buffer): Promise<Known | null> {
    const object = objectOf(key, value);
    if (hasOwner(object) || object.encryptionKey === null) {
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
      isOfSystem: isMadeBySystem(key, authorship),
      record,
    };
    this.#known.set(key.key, known);
    return known;
  }

  async #judge(object: ObjectKey, event: KeyChange, now: Moment): Promise<Finding | null> {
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
    if (event.change === 'created')
      return later.isOfSystem ? null : judgeCreation(event.key, value, later, now);
    if (later.isMarked) return earlier?.isMarked === false && !later.isOfSystem ? { change: 'marked' } : null;

    if (!earlier?.authorship || later.authorship === null)
      return isEdit(object, null, later.authorship, now) ? { change: 'changed' } : null;
    if (earlier.record === later.record) return null;

    const before = Buffer.from(await this.#options.values.read(earlier.record));
    const isPutBack = earlier.isMarked || isOlder(later.authorship, earlier.authorship);
    return judgeChange(object, { key: event.key, before, after: value, isPutBack });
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
  readonly isPutBack: boolean;
}

function judgeChange({ resource }: ObjectKey, { key, before, after, isPutBack }: Write): Finding | null {
  const changes = compareObjects({ key, value: before }, { key, value: after }, null);
  if (changes !== null && changes.fields.length === 0 && !changes.isPartial) return null;
  if (isPutBack) return { change: 'changed', changes, isPutBack };

  const manager = managerOf(changes?.fields ?? [], decoded(key, before), decoded(key, after));
  // The scheduler binds a pod without a trace.
  if (isSystemManager(manager) || (manager === null && resource === 'pods')) return null;
  return { change: 'changed', manager, changes };
}

function decoded(key: Buffer, value: Buffer): JsonObject {
  const result = decodeObject({ key, value }, null);
  return 'object' in result ? result.object : {};
}
