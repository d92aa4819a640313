import type { Thinning } from '../../protocol/options/thinning.ts';
import { fullKey, fullOf } from '../format/object-keys.ts';
import { keptByThinning } from '../upkeep/retention-policy.ts';
import { type Catalogue, type FullEntry, keyOfEntry, type Loss, withoutFulls } from './catalogue.ts';

/** What a pruning keeps, whether it is there or not. */
export interface Retained {
  /** For each epoch that keeps its log, the backup from which it does, or `null` for all. */
  readonly starts: ReadonlyMap<number, FullEntry | null>;
  /** A later epoch has begun after the plan was made. */
  readonly newestEpoch: number;
  /** The names of the full backups that stay. */
  readonly fulls: ReadonlySet<string>;
  readonly thinning: Thinning;
  readonly keepsOld: Catalogue['keepsOld'];
}

export interface Pruning {
  readonly fulls: readonly Pick<FullEntry, 'epoch' | 'name'>[];
  readonly logs: readonly { readonly epoch: number; readonly last: number }[];
  readonly retained: Retained;
}

/** Strikes out what a pruning deletes, and what it would delete if that were not lost. */
export function withoutPruned(catalogue: Catalogue, { fulls, logs, retained }: Pruning): Catalogue {
  const { starts, newestEpoch, thinning } = retained;
  const keepsLog = (epoch: number): boolean => epoch > newestEpoch || starts.has(epoch);
  // The backups of an idle cluster share a revision, and their names begin with their times.
  const isBeforeStart = (
    one: Pick<FullEntry, 'epoch' | 'revision'> & { readonly name?: string },
  ): boolean => {
    const start = starts.get(one.epoch);
    if (start == null) return !keepsLog(one.epoch);
    return one.revision === start.revision
      ? (one.name ?? start.name) < start.name
      : BigInt(one.revision) < BigInt(start.revision);
  };

  const nowMs = Math.max(...catalogue.fulls.map(({ atMs }) => atMs));
  const thinned = new Set(keptByThinning(catalogue.fulls, ({ atMs }) => atMs, thinning, nowMs));

  const left = withoutFulls(catalogue, new Set(fulls.map(({ epoch, name }) => fullKey(epoch, name))));
  const kept = left.fulls.filter(
    (full) => retained.fulls.has(full.name) || thinned.has(full) || !isBeforeStart(full),
  );
  const keptKeys = new Set(kept.map(keyOfEntry));
  const isPassed = (loss: Loss): boolean =>
    fullOf(loss.object) === null ? isBeforeStart(loss) : !keptKeys.has(loss.object);

  return {
    ...left,
    fulls: kept,
    logs: left.logs
      .filter(({ epoch }) => keepsLog(epoch))
      .map((log) => {
        const last = logs.find(({ epoch }) => epoch === log.epoch)?.last ?? 0;
        return { ...log, firstSegment: Math.max(log.firstSegment, last + 1) };
      }),
    losses: left.losses.map((loss) => (isPassed(loss) ? { ...loss, isPassed: true } : loss)),
    keepsOld: retained.keepsOld,
  };
}
