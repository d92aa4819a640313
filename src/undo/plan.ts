import { countKey, type KeyCount } from './key-counts.ts';
import { type Cause, keeperOf, type Step } from './kubernetes/misfits.ts';
import { ObjectIndex } from './kubernetes/object-index.ts';
import { CLAIMS, VOLUMES } from './kubernetes/types.ts';
import { type Stage, stagesOf } from './kubernetes/write-order.ts';
import type { Findings } from './read.ts';
import type { Treatment } from './treatment.ts';

/** Objects that come back, but not whole or not in a known order, and keys that come back without their lease. */
export type Remark = 'unmarked' | 'volumeClaim' | 'ownerWasGone' | 'nodePort' | 'encrypted' | 'withoutLease';

export interface UndoPlan {
  readonly treatments: ReadonlyMap<Treatment, KeyCount>;
  readonly remarks: ReadonlyMap<Remark, KeyCount>;
  /** Every key that is `unsafe`. */
  readonly leftOut: ReadonlyMap<Step, Cause>;
  readonly bringsBackNamespace: boolean;
  readonly count: number;
  /** The size of the keys and values that are written. */
  readonly sizeBytes: number;
  /** The numbers of the writes that are not Kubernetes objects. */
  readonly plainWrites: readonly number[];
  readonly stages: readonly Stage[];
}

/** Decides what is written, and in which order. It is pure. */
export function planUndo({ comparison, misfits: leftOut, writes }: Findings): UndoPlan {
  const { steps, plainWrites } = comparison;
  const treatments = comparison.treatments;
  const remarks = new Map<Remark, KeyCount>(comparison.withoutLease);
  const kept = steps.filter((step) => !leftOut.has(step));
  for (const { key } of leftOut.keys()) countKey(treatments, 'unsafe', key);
  const returning = new ObjectIndex(kept.flatMap(({ wanted, found }) => (found === null && wanted) || []));
  for (const { key, wanted, found } of kept) {
    const keeper = wanted && keeperOf(wanted);
    const claim = keeper && returning.find(wanted, keeper);
    if (claim?.references.some((each) => each.role === 'owner' && returning.find(claim, each)))
      countKey(remarks, 'ownerWasGone', key);
    countKey(treatments, wanted === null ? 'prune' : found === null ? 'bringBack' : 'revert', key);
    if (wanted !== null && found?.isTerminating) countKey(remarks, 'unmarked', key);
    if (wanted?.isReadable === false) countKey(remarks, 'encrypted', key);
    if (wanted?.resource === CLAIMS) countKey(remarks, 'volumeClaim', key);
    const volume = wanted?.references.find(({ role }) => role === 'volume');
    if (wanted && volume) countKey(remarks, 'volumeClaim', `${wanted.etcdPrefix}/${VOLUMES}/${volume.name}`);
    if (wanted?.holds.some((value) => value.startsWith('node port') && !found?.holds.includes(value)))
      countKey(remarks, 'nodePort', key);
  }
  return {
    treatments,
    remarks,
    leftOut,
    plainWrites,
    stages: stagesOf(kept),
    count: plainWrites.length + kept.length,
    sizeBytes: writes.sizeBytes,
    bringsBackNamespace: kept.some(({ wanted, found }) => wanted?.isNamespace === true && found === null),
  };
}
