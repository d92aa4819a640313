import { longestMs } from '../../backup/format/write-time.ts';
import type { Moment } from '../history/changes.ts';
import { RecentMap } from '../history/recent-map.ts';
import type { GroupedKeys } from './key-groups.ts';

/*
 * Recognises steady deleters, such as CI runners, report writers and locks, without knowing their keys.
 *
 * An accident deletes what existed when it began. A steady deleter goes on to delete keys that were created after its
 * own earlier deletions. Only keys of one kind and of a similar age are compared, so that an old ConfigMap is not taken
 * for one of the short-lived ones beside it.
 */

/** The deletions of keys of one kind and of a similar age. */
interface Turnover {
  /** How often a key was deleted that is younger than the deletion counted before it. */
  generations: number;
  readonly firstRevision: bigint;
  countedRevision: bigint;
  lastDeleted: Moment;
}

/** How long a deleted key has lived. Whether that is routine may show only later in the log. */
export interface Lifetime {
  /** The logarithm of the age. */
  readonly ageClass: number;
  /** Each covers two age classes, and they overlap in this one. */
  readonly turnovers: readonly Turnover[];
}

const STEADY_GENERATIONS = 3;
/** A turnover has ended after this long without a deletion. */
const IDLE_MS = 60_000;
/** A lock takes the same key again and again. So does an undo that is practised, but its keys live longer. */
const LOCK_MS_MAX = 7_000;

export function isSteady(lifetime: Lifetime | null): boolean {
  return lifetime?.turnovers.some(isSteadyTurnover) === true;
}

function isSteadyTurnover({ generations }: Turnover): boolean {
  return generations >= STEADY_GENERATIONS;
}

export interface Birth extends Moment {
  /** Whether the key has been deleted before. */
  readonly isRepeated: boolean;
}

export class Lifetimes {
  readonly #births = new RecentMap<Birth | 'deleted'>();
  readonly #turnovers = new RecentMap<Turnover>();

  noteCreated(key: string, { revision, atMs, earliestMs }: Moment): void {
    this.#births.set(key, { revision, atMs, earliestMs, isRepeated: this.#births.get(key) !== undefined });
  }

  /** Returns `null` unless the log has shown the creation of a key that still exists. */
  birthOf(key: string): Birth | null {
    const birth = this.#births.get(key);
    return birth === undefined || birth === 'deleted' ? null : birth;
  }

  noteDeleted(key: string): void {
    this.#births.set(key, 'deleted');
  }

  /** Finds the turnovers to which a key belongs if it ends now. Returns `null` if its age says nothing. */
  measure(birth: Birth | null, { groupId, object }: GroupedKeys, now: Moment): Lifetime | null {
    if (birth === null) return null;
    const ageMs = Math.max(0, longestMs(birth, now));
    if (birth.isRepeated && ageMs > LOCK_MS_MAX) return null;

    const ageClass = Math.floor(Math.log2(1 + ageMs / 1000));
    const kind = `${groupId} ${object?.resource ?? ''}`;
    const turnovers = [ageClass, ageClass + 1].map((each) => this.#turnoverAt(`${kind} ${each}`, now));

    // However young it is, a key that has outlived all their generations is not one of them.
    const hasOutlived = turnovers.some(
      (each) => isSteadyTurnover(each) && birth.revision < each.firstRevision,
    );
    return hasOutlived ? null : { ageClass, turnovers };
  }

  /** Like {@link measure}, for a key that is deleted by itself. Only that is evidence of a steady deleter. */
  count(birth: Birth | null, keys: GroupedKeys, now: Moment): Lifetime | null {
    const lifetime = this.measure(birth, keys, now);
    if (birth === null || lifetime === null) return null;

    for (const turnover of lifetime.turnovers) {
      turnover.lastDeleted = now;
      if (birth.revision < turnover.countedRevision) continue;
      turnover.generations += 1;
      turnover.countedRevision = now.revision;
    }
    return lifetime;
  }

  #turnoverAt(id: string, now: Moment): Turnover {
    const known = this.#turnovers.get(id);
    const goesOn = known !== undefined && longestMs(known.lastDeleted, now) <= IDLE_MS;
    const turnover = goesOn
      ? known
      : {
          generations: 0,
          firstRevision: now.revision,
          countedRevision: now.revision,
          lastDeleted: now,
        };

    this.#turnovers.set(id, turnover);
    return turnover;
  }
}
