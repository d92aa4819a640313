import type { UndoClient } from '../../etcd/undo-port.ts';
import { pairsOf } from '../history/entry.ts';
import { countKey, type KeyCount } from '../key-counts.ts';
import type { Step } from '../kubernetes/misfits.ts';
import { storedObjectOf } from '../kubernetes/stored-objects.ts';
import type { PlannedWrites } from '../planned-writes.ts';
import type { Selected } from '../select.ts';
import { type Choices, isWrite, type Treatment, treatmentOf } from '../treatment.ts';
import { presentKeys } from './present-keys.ts';
import type { WantedKeys } from './wanted-keys.ts';

/** How the running cluster differs from the wanted keys. */
export interface Comparison {
  /** All keys but those of `steps`. */
  readonly treatments: Map<Treatment, KeyCount>;
  /** The keys that would come back without their lease. */
  readonly withoutLease: Map<'withoutLease', KeyCount>;
  /** The numbers of the writes that are not Kubernetes objects. */
  readonly plainWrites: number[];
  /** The writes of Kubernetes objects, which may yet prove not to fit. */
  readonly steps: Step[];
}

interface CompareOptions {
  readonly selected: Selected;
  readonly wanted: WantedKeys;
  readonly stopped: ReadonlySet<string>;
  readonly client: UndoClient;
  /** Gets every write that may be made. */
  readonly writes: PlannedWrites;
}

export async function compare({
  selected,
  wanted,
  stopped,
  client,
  writes,
}: CompareOptions): Promise<Comparison> {
  const { request, etcdPrefixes, whyOnlyMissing } = selected;
  const { signal } = selected.state;
  const { until, deletions } = wanted;
  const choices: Choices = { overwrite: request.overwrite, prune: request.prune, until, deletions, stopped };
  const comparison: Comparison = {
    treatments: new Map(),
    withoutLease: new Map(),
    plainWrites: [],
    steps: [],
  };
  const isAlive = leaseCheck(client, signal);

  for await (const { key, before, after } of pairsOf(
    wanted.past,
    presentKeys(client, wanted.selection, signal),
  )) {
    if (until?.existed(key) === null) continue;
    const hasEnded = before !== null && before.lease !== after?.lease && !(await isAlive(before.lease));
    const put = hasEnded ? { ...before, lease: 0n } : before;

    let treatment = treatmentOf({ key, before: put, after }, choices, etcdPrefixes);
    if (whyOnlyMissing !== null && after !== null && isWrite(treatment)) treatment = 'notArchived';
    const object = isWrite(treatment) ? storedObjectOf(put, etcdPrefixes) : null;
    if (object?.isTerminating === true) treatment = 'terminating';
    else if (isWrite(treatment) && hasEnded && !request.expired) treatment = 'leaseEnded';
    if (!isWrite(treatment)) {
      countKey(comparison.treatments, treatment, key);
      continue;
    }

    const write = await writes.add(key, after?.modRevision ?? 0n, put);
    if (hasEnded) countKey(comparison.withoutLease, 'withoutLease', key);
    wanted.onWrite(key, after === null);

    const found = storedObjectOf(after, etcdPrefixes);
    if ((object?.encryptionKey ?? found?.encryptionKey ?? null) !== null) {
      comparison.steps.push({ key: key.toString(), write, wanted: object, found });
    } else {
      comparison.plainWrites.push(write);
      countKey(comparison.treatments, treatment, key);
    }
  }
  return comparison;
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
