import { countKey, type KeyCount } from './key-counts.ts';
import { type Cause, isFailure, type Step } from './kubernetes/misfits.ts';
import type { StoredObject } from './kubernetes/stored-objects.ts';
import { type Stage, stagesOf } from './kubernetes/write-order.ts';
import type { Findings } from './read.ts';
import type { ChangedFields } from './reading/changed-fields.ts';
import type { RecreatedKey } from './reading/compare.ts';
import { findRemarks, type Remark } from './remarks.ts';
import type { Treatment } from './treatment.ts';

export interface UndoPlan {
  /** Every selected key. Of each treatment, the keys that are no objects come first. */
  readonly treatments: ReadonlyMap<Treatment, KeyCount>;
  /** Those of them that are Kubernetes' objects, unless they are as they were. */
  readonly objects: ReadonlyMap<Treatment, readonly StoredObject[]>;
  readonly fields: ChangedFields;
  readonly remarks: ReadonlyMap<Remark, KeyCount>;
  /** Every key that is `unsafe`. */
  readonly leftOut: ReadonlyMap<Step, Cause>;
  readonly recreated: readonly RecreatedKey[];
  readonly bringsBackNamespace: boolean;
  readonly count: number;
  /** The size of the keys and values that are written, at most. */
  readonly sizeBytes: number;
  /** The numbers of the writes that are not Kubernetes objects. */
  readonly plainWrites: readonly number[];
  readonly stages: readonly Stage[];
}

/** Decides what is written, and in which order. It is pure. */
export function planUndo(findings: Findings): UndoPlan {
  const { comparison, misfits, controlled, living, writes } = findings;
  const { steps, plainWrites } = comparison;
  const kept = steps.filter((step) => !misfits.has(step));
  const objects = sortObjects(findings);

  const treatments = new Map<Treatment, KeyCount>();
  for (const [treatment, { count, keys }] of comparison.treatments)
    treatments.set(treatment, { count, keys: [...keys] });
  for (const [treatment, all] of objects) for (const { key } of all) countKey(treatments, treatment, key);

  return {
    treatments,
    objects,
    fields: comparison.fields,
    remarks: new Map([...comparison.withoutLease, ...findRemarks(kept, living)]),
    leftOut: new Map([...misfits].filter(([, cause]) => isFailure(cause))),
    recreated: comparison.recreated.filter(({ object }) => object === null || !controlled.has(object)),
    bringsBackNamespace: kept.some(({ wanted, found }) => wanted?.isNamespace === true && found === null),
    count: plainWrites.length + kept.length,
    sizeBytes: writes.sizeBytes,
    plainWrites,
    stages: stagesOf(kept),
  };
}

function sortObjects({ comparison, misfits, controlled }: Findings): Map<Treatment, StoredObject[]> {
  const objects = new Map<Treatment, StoredObject[]>();
  const add = (treatment: Treatment, object: StoredObject): void => {
    const all = objects.get(treatment) ?? [];
    all.push(object);
    objects.set(treatment, all);
  };

  for (const { treatment, object } of comparison.unwritten)
    add(controlled.has(object) ? 'controlled' : treatment, object);
  for (const step of comparison.steps) {
    const object = step.wanted ?? step.found;
    if (object !== null) add(treatmentOfStep(step, misfits.get(step)), object);
  }
  return objects;
}

function treatmentOfStep({ wanted, found }: Step, cause: Cause | undefined): Treatment {
  if (cause?.kind === 'controlled' || cause?.kind === 'excepted') return cause.kind;
  if (cause !== undefined) return 'unsafe';
  if (wanted === null) return 'prune';
  return found === null ? 'bringBack' : 'revert';
}
