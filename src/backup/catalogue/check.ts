import { isDamage } from '../errors.ts';
import { CATALOGUE_PREFIX, fullOf } from '../format/object-keys.ts';
import type { Archive } from '../log/archive.ts';
import type { Full } from '../log/full.ts';
import type { Pin } from '../log/stored-retention.ts';
import { planRemovals } from '../upkeep/retention.ts';
import { takenMs } from '../upkeep/retention-policy.ts';
import { type Catalogue, withoutFulls } from './catalogue.ts';
import { type FoundLoss, findLosses, type Listed, withFound } from './losses.ts';
import { withoutPruned } from './pruned.ts';
import { readCatalogue, type StoredCatalogue } from './stored-catalogue.ts';
import { failedOldTests } from './test-results.ts';

interface Problem {
  readonly object: string;
  readonly problem: string;
}

/** What a listing has found. */
interface Holdings {
  readonly fulls: readonly Full[];
  /** The names of the full backups whose damage is reported already. */
  readonly damaged?: readonly string[];
  readonly pins: readonly Pin[];
}

/** Returns the catalogue's own damage, and the tests that have failed. */
export function problemsIn(stored: StoredCatalogue, { fulls, pins }: Holdings): readonly Problem[] {
  const { catalogue, damage, earlierDamage } = stored;
  return [
    ...(damage === null ? [] : [{ object: CATALOGUE_PREFIX, problem: damage.message }]),
    ...earlierDamage.map(({ key, error }) => ({ object: key, problem: error.message })),
    ...failedOldTests(catalogue, fulls, pins),
  ];
}

/** Holds the catalogue against the location, and changes neither. */
export async function checkCatalogue(
  archive: Archive,
  holdings: Holdings,
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  const { fulls, damaged = [], pins } = holdings;
  const listed = {
    fulls: new Set([...fulls.map(({ name }) => name), ...damaged, ...pins.map(({ full }) => full)]),
    // A command has no second clock, so the newest backup stands in (rule H2).
    nowMs: Math.max(0, ...fulls.map(takenMs)),
  };
  const lossesIn = async ({ catalogue }: StoredCatalogue): Promise<readonly FoundLoss[]> =>
    (await findUnpassedLosses(archive, catalogue, listed, signal)).found;

  const before = await readCatalogue(archive, signal);
  let losses = await lossesIn(before);
  if (losses.length > 0) {
    // A pruning may have begun meanwhile.
    const after = await readCatalogue(archive, signal);
    const again = after.number === before.number ? losses : await lossesIn(after);
    losses = losses.filter(({ object }) => again.some((loss) => loss.object === object));
  }

  return [...losses.map(({ object, problem }) => ({ object, problem })), ...problemsIn(before, holdings)];
}

/**
 * Finds the losses, and strikes out instead what the stored retention has passed before it was missed. Release 0.9 prunes
 * without striking out.
 */
export async function findUnpassedLosses(
  archive: Archive,
  catalogue: Catalogue,
  listed: Listed & { readonly nowMs: number },
  signal: AbortSignal,
): Promise<{ readonly catalogue: Catalogue; readonly found: readonly FoundLoss[] }> {
  const found = await findLosses(archive, catalogue, listed, signal);
  const fresh = found.filter(({ object }) => catalogue.losses.every((known) => known.object !== object));
  if (fresh.length === 0) return { catalogue, found };

  const plan = await planRemovals(archive, {}, listed.nowMs, signal).catch((error: unknown) =>
    isDamage(error) ? null : Promise.reject(error),
  );
  if (plan?.retained === undefined) return { catalogue, found };

  const pruning = { fulls: [], logs: [], retained: plan.retained };
  const passed = withoutPruned({ ...catalogue, losses: withFound([], fresh) }, pruning).losses.filter(
    ({ isPassed }) => isPassed,
  );
  const objects = new Set(passed.map(({ object }) => object));
  const logs = catalogue.logs.filter(
    (log) => !passed.some(({ epoch, object }) => epoch === log.epoch && fullOf(object) === null),
  );

  return {
    catalogue: { ...withoutFulls(catalogue, objects), logs },
    found: found.filter(({ object }) => !objects.has(object)),
  };
}
