import { longestMs } from '../../backup/format/write-time.ts';
import { type Moment, momentAt } from '../history/changes.ts';
import type { ObjectKey } from '../kubernetes/keys.ts';
import { CLAIMS, DEFINITIONS, helmReleaseOf, isConfiguration, VOLUMES } from '../kubernetes/types.ts';
import type { Birth } from './lifetimes.ts';

/*
 * In an encrypted value, the mark for deletion looks like any edit. This file guesses which of the two a write was.
 * A wrong guess would bring back a value that was replaced, so two writes count as close only if they were for certain.
 */

/** A finalizer usually ends its work within this time. */
export const JUST_BEFORE_MS = 60_000;
/** Twice the time for which `helm uninstall` waits by default. */
const HELM_MS = 600_000;
const EARLIER_MAX = 20;
/** kube-apiserver accepts the names of a new definition with one write, and establishes it with another. */
const ESTABLISHED = { version: 3n, withinMs: 2_000 } as const;

/** The last write of a deleted object that cannot be read, or the first of a pod's last writes. */
export interface LastWrite extends Moment {
  /** `certain` if such an object always has a finalizer, so that a mark precedes its deletion. */
  readonly isMark: 'certain' | 'likely' | 'unlikely';
}

interface Write extends Moment {
  readonly key: string;
  /** Whether it is the first change of a key that no undo has put back. */
  readonly isFirst: boolean;
  /** A pod's writes shortly before this one. Its kubelet goes on writing after the mark. */
  readonly earlier: readonly Moment[];
}

export class HiddenMarks {
  /** All versions of a Helm release share an entry, because Helm marks only the one that it wrote last. */
  readonly #writes = new Map<string, Write>();

  noteChanged(object: ObjectKey, birth: Birth | null, version: bigint, now: Moment): void {
    const isFirst = version === 2n && birth?.isRepeated === false;
    const last = object.resource === 'pods' ? this.#writes.get(object.key) : undefined;
    const earlier = last === undefined ? [] : writesJustBefore(last, now).slice(-EARLIER_MAX);
    this.#writes.set(entryName(object), { ...momentAt(now), key: object.key, isFirst, earlier });
  }

  /**
   * Returns the write that may be the mark of an object that has just been deleted, if the log has shown it.
   * @param comesBack false if no undo needs the value before the mark
   */
  take(object: ObjectKey, now: Moment, comesBack: boolean): LastWrite | null {
    const name = entryName(object);
    const write = this.#writes.get(name);
    if (write?.key !== object.key) return null;

    this.#writes.delete(name);
    const [first = write] = comesBack ? writesJustBefore(write, now) : [];
    return { ...momentAt(first), isMark: judge(object, write, now) };
  }

  clear(): void {
    this.#writes.clear();
  }
}

/** The time counts too, because a definition that an undo has put back is established from its first version on. */
export function isEstablishing(
  object: ObjectKey,
  birth: Birth | null,
  version: bigint,
  now: Moment,
): boolean {
  if (object.resource !== DEFINITIONS || birth === null) return false;
  return version <= ESTABLISHED.version && longestMs(birth, now) <= ESTABLISHED.withinMs;
}

function writesJustBefore(last: Write, now: Moment): Moment[] {
  return [...last.earlier, momentAt(last)].filter((write) => longestMs(write, now) <= JUST_BEFORE_MS);
}

function entryName(object: ObjectKey): string {
  return helmReleaseOf(object) ?? object.key;
}

function judge(object: ObjectKey, write: Write, now: Moment): LastWrite['isMark'] {
  if (object.resource === CLAIMS || object.resource === VOLUMES) return 'certain';

  const beforeMs = longestMs(write, now);
  // Helm creates a version as pending, and its first change says that it is deployed.
  if (helmReleaseOf(object) !== null) return beforeMs <= HELM_MS && !write.isFirst ? 'likely' : 'unlikely';

  return beforeMs <= JUST_BEFORE_MS && !isConfiguration(object) ? 'likely' : 'unlikely';
}
