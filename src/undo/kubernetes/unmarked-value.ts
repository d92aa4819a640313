import { isProtobuf } from './api-types.ts';
import { retentionOwners } from './controlled-pods.ts';
import { type Edit, editValue, filter, remove, replace } from './edit-value.ts';
import { Fields, textOf } from './fields.ts';
import type { KubeObject } from './objects.ts';
import { DEFINITIONS } from './types.ts';

/*
 * Takes the mark for deletion out of a stored object, and leaves the rest as it is now. Writing an earlier value would
 * need a full backup, and would also revert the policy `Retain` that the operator has just given a volume.
 */

/** kube-apiserver adds these when it marks an object. */
const ADDED_FINALIZERS = ['foregroundDeletion', 'orphan', 'customresourcecleanup.apiextensions.k8s.io'];
/** Without it, the next deletion of the Namespace would leave all its objects behind. */
const NAMESPACE_FINALIZER = 'kubernetes';

const COMMON_EDITS: readonly Edit[] = [
  remove('metadata.deletionTimestamp'),
  remove('metadata.deletionGracePeriodSeconds'),
  filter('metadata.finalizers', (name) => !ADDED_FINALIZERS.includes(name.text)),
];

const NAMESPACE_EDITS: readonly Edit[] = [
  {
    path: ['spec', 'finalizers'],
    isList: true,
    change: (names) =>
      names.map(textOf).includes(NAMESPACE_FINALIZER) ? names : [...names, NAMESPACE_FINALIZER],
  },
  {
    path: ['status', 'phase'],
    isList: false,
    change: (phases) => (phases.map(textOf).includes('Terminating') ? ['Active'] : phases),
  },
  // All conditions of a Namespace describe its deletion.
  remove('status.conditions'),
];

const DEFINITION_EDITS: readonly Edit[] = [
  filter('status.conditions', (condition) => !condition.texts('type').includes('Terminating')),
];

/**
 * Returns `null` if the value shows no trace of a deletion.
 * @param object what `value` holds. It must be readable.
 */
export function unmarkedValue(object: KubeObject, value: Buffer): Buffer | null {
  const edits = [...COMMON_EDITS, ...retentionEdits(object)];
  if (object.isNamespace) edits.push(...NAMESPACE_EDITS);
  if (object.resource === DEFINITIONS) edits.push(...DEFINITION_EDITS);
  return editValue(value, edits);
}

/**
 * Frees a StatefulSet's claim from the set and its pod, so that it can be written before the set, and outlasts the pod.
 * The set's controller adds the owner again that its policy asks for. Returns `null` for any other value.
 */
export function disownedClaim(object: KubeObject, value: Buffer): Buffer | null {
  const edits = retentionEdits(object);
  return edits.length === 0 ? null : editValue(value, edits);
}

/**
 * Gives the past value of a Job or CronJob the status that it has now. That is its controller's only record of the work
 * that is done, which would otherwise be done again. Returns `null` for any other value.
 * @param object what `present` holds. It must be readable.
 */
export function withPresentStatus(object: KubeObject, past: Buffer, present: Buffer): Buffer | null {
  if (object.resource !== 'jobs' && object.resource !== 'cronjobs') return null;
  if (isProtobuf(past) !== isProtobuf(present)) return null;

  const status = Fields.ofValue(present).nodesAt('status');
  return editValue(past, [replace('status', status)]);
}

function retentionEdits(object: KubeObject): Edit[] {
  return retentionOwners(object).map(({ mark }) =>
    filter('metadata.ownerReferences', (owner) => owner.texts('uid')[0] !== mark),
  );
}
