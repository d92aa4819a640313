import { crc32 } from 'node:zlib';
import type { EtcdEvent } from '../../backup/format/events.ts';
import type { IndexRules } from '../../backup/key-index/index-draft.ts';
import { bufferOf } from '../history/entry.ts';
import type { Keep, KeySieve, Sieve } from '../history/read-plans.ts';
import { readAuthorship } from '../kubernetes/authorship.ts';
import { type ObjectKey, objectKeyOf } from '../kubernetes/keys.ts';
import { findKind } from '../kubernetes/kinds.ts';
import { hasOwner, objectOf, readFrom } from '../kubernetes/objects.ts';
import { MADE_IN_BULK } from './edit-log.ts';
import { isEditable } from './edits.ts';

/*
 * The index does not say what an edit is. It gives each write a mark that is the same for values in which clients have
 * asked for the same. Of a row of such writes, `EditLog` needs only the first and the last.
 *
 * If `EditLog` comes to tell apart two values with one mark, change `markOf`, and raise `INDEX_VERSION`.
 */

const MARKS = { unknown: 0, deleted: 1, madeInBulk: 2, changedInBulk: 3, firstChecksum: 4 } as const;
const ROUTINE_KEY = /\/(?:(?:events|leases)\/[^/]+|masterleases)\/[^/]+$/;

export const INDEX_RULES: IndexRules = { isRoutine: (key) => ROUTINE_KEY.test(key), markOf };

function markOf(event: EtcdEvent): number {
  const key = guessObjectKey(bufferOf(event.key));
  if (key === null || !isEditable(key)) return MARKS.unknown;
  if (event.type === 'delete') return MARKS.deleted;

  const value = bufferOf(event.value);
  const object = objectOf(key, value);
  if (!object.isReadable) return MARKS.unknown;

  const isOwned = hasOwner(object);
  if (isOwned && MADE_IN_BULK.includes(key.resource))
    return event.version === 1n ? MARKS.madeInBulk : MARKS.changedInBulk;

  const authorship = readFrom(value, (stored) => readAuthorship(key, stored));
  if (authorship === null) return MARKS.unknown;

  const { content, byClients, generation } = authorship;
  return MARKS.firstChecksum + crc32(`${content} ${byClients} ${generation} ${object.isTerminating}`);
}

/** Nobody tells the index of `--etcd-prefix`. It takes the shortest that gives a kind, and a reader checks that. */
function guessObjectKey(key: Buffer): ObjectKey | null {
  for (let end = key.indexOf('/', 1); end >= 0; end = key.indexOf('/', end + 1)) {
    const object = objectKeyOf(key, [key.toString('utf8', 0, end)]);
    if (object !== null && findKind(object.resource) !== null) return object;
  }
  return null;
}

export function sieveOfEdits(etcdPrefixes: readonly string[]): Sieve {
  return (key, keep) => {
    const object = objectKeyOf(key, etcdPrefixes);
    if (object === null || object.etcdPrefix !== guessObjectKey(key)?.etcdPrefix)
      return { add: (revision) => keep(revision), end: () => undefined };

    return new EditSieve(keep, object.resource === 'pods');
  };
}

class EditSieve implements KeySieve {
  readonly #keep: Keep;
  readonly #isPod: boolean;
  #mark: number = MARKS.unknown;
  /** The latest write, if it has been passed over. */
  #passed: number | null = null;

  constructor(keep: Keep, isPod: boolean) {
    this.#keep = keep;
    this.#isPod = isPod;
  }

  add(revision: number, mark: number): void {
    const wasInBulk = isInBulk(this.#mark);
    const isRepeated = mark >= MARKS.firstChecksum && mark === this.#mark;

    if (wasInBulk && mark === MARKS.deleted) this.#passOverDeletion(revision);
    else if (isRepeated || mark === MARKS.madeInBulk || (wasInBulk && isInBulk(mark)))
      this.#passed = revision;
    else {
      this.end();
      this.#keep(revision);
    }
    this.#mark = mark;
  }

  end(): void {
    // A pod that is not known is taken to have an owner.
    const isNeeded = !(this.#isPod && isInBulk(this.#mark));
    if (this.#passed !== null && isNeeded) this.#keep(this.#passed);
    this.#passed = null;
  }

  /** The revision may be read for another key. Without an earlier value, the deletion would then pass for a person's. */
  #passOverDeletion(revision: number): void {
    if (this.#passed !== null && !this.#isPod) this.#keep(this.#passed, revision);
    this.#passed = null;
  }
}

const isInBulk = (mark: number): boolean => mark === MARKS.madeInBulk || mark === MARKS.changedInBulk;
