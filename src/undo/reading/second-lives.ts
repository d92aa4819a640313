import { hash } from 'node:crypto';
import { isDataError } from '../../backup/recovery/unusable-source.ts';
import { withHoles } from '../../backup/restore/ancestry.ts';
import { historyOf } from '../history/changes.ts';
import { findRevisionAfter } from '../history/logged-revisions.ts';
import type { Selection } from '../history/selection.ts';
import { withoutGeneration } from '../kubernetes/generations.ts';
import { type ObjectKey, objectKeyOf } from '../kubernetes/keys.ts';
import { isMarked, objectOf } from '../kubernetes/objects.ts';
import { gapProblem, limitProblem, type TracedPeriod, type TraceOptions } from './traced-keys.ts';

/** The last value that a key had after it was created again. */
interface SecondLife {
  readonly revision: bigint;
  readonly digest: string;
}

interface SecondLives {
  readonly lives: ReadonlyMap<string, SecondLife>;
  /** Why keys may be missing from `lives`, or `null`. */
  readonly problem: string | null;
}

export function digestOf(object: ObjectKey | null, value: Buffer): string {
  return hash('sha256', object === null ? value : withoutGeneration(value), 'base64');
}

/**
 * Finds the keys that were created again after their deletion, by their bytes in Latin-1. An old command must not
 * bring back an old value over a second accident.
 * @param selection keys that existed at the start of the period
 * @param revisionsMax how far to read beyond the period
 */
export async function findSecondLives(
  { history, etcdPrefixes }: TraceOptions,
  period: TracedPeriod,
  selection: Selection,
  revisionsMax: bigint,
): Promise<SecondLives> {
  const span = { after: period.after, last: findRevisionAfter(period.ancestry, period.last, revisionsMax) };
  const lives = new Map<string, SecondLife>();
  if (span.last <= span.after) return { lives, problem: null };

  let problem: string | null = null;
  try {
    const ancestry = await withHoles(history.archive, period.ancestry, span, history.signal);
    for await (const item of historyOf({ ...span, ancestry }, selection, history)) {
      if (item.kind === 'gap') problem ??= gapProblem(item);
      if (item.kind !== 'changes') continue;

      for (const { key, change, value } of item.events) {
        const name = key.toString('latin1');
        if (change === 'deleted' || (change === 'changed' && !lives.has(name))) continue;

        const object = objectKeyOf(key, etcdPrefixes);
        if (object !== null && isMarked(objectOf(object, value))) continue;
        lives.set(name, { revision: item.revision, digest: digestOf(object, value) });
      }
    }
  } catch (error) {
    // The period itself has been read whole, and damage after it must not prevent its undo.
    if (!isDataError(error)) throw error;
    problem ??= error.message;
  }

  if (span.last < period.ancestry.head) problem ??= limitProblem(span.last);
  return { lives, problem };
}
