import { countKey, type KeyCount } from './key-counts.ts';
import { mayHaveGeneration } from './kubernetes/generations.ts';
import { keeperOf, type Step } from './kubernetes/misfits.ts';
import { ObjectIndex } from './kubernetes/object-index.ts';
import type { StoredObject } from './kubernetes/stored-objects.ts';
import { CLAIMS, NODES, STATEFUL_SETS, VOLUMES } from './kubernetes/types.ts';

/** What the operator should know about a key that is written. */
export type Remark =
  | 'withoutLease'
  | 'unmarked'
  | 'encrypted'
  /** An object that cannot be read, and whose status may claim that its generation was dealt with. */
  | 'oldGeneration'
  /** A claim whose volume may have been erased. */
  | 'volumeClaim'
  /** A volume whose claim comes back together with its owner. */
  | 'ownerWasGone'
  | 'nodePort'
  | 'loadBalancer'
  | 'node'
  /** A StatefulSet that gets another template. It waits for ever for a pod that the present one has broken. */
  | 'keepsBrokenPod'
  /** A Job or a pod that had not finished. */
  | 'runsAgain'
  /** A CronJob, which makes up for a run that it has missed. */
  | 'catchesUp';

/** @param living the objects of the cluster that the steps refer to */
export function findRemarks(
  steps: readonly Step[],
  living: ReadonlyMap<string, StoredObject>,
): Map<Remark, KeyCount> {
  const remarks = new Map<Remark, KeyCount>();
  const returning = new ObjectIndex(steps.flatMap(({ wanted, found }) => (found === null && wanted) || []));

  for (const { key, wanted, found } of steps) {
    if (wanted === null) continue;
    const note = (remark: Remark): void => countKey(remarks, remark, key, true);

    if (found?.isTerminating) note('unmarked');
    if (!wanted.isReadable) note('encrypted');
    if (!wanted.isReadable && mayHaveGeneration(wanted)) note('oldGeneration');
    if (wanted.resource === CLAIMS && found?.uid !== wanted.uid && mayHaveLostData(wanted, living))
      note('volumeClaim');
    if (needsReturningOwner(wanted, returning)) note('ownerWasGone');
    if (wanted.holds.some((value) => value.startsWith('node port') && !found?.holds.includes(value)))
      note('nodePort');
    if (wanted.resource === NODES) note('node');
    if (found !== null && mayChangeTemplate(wanted, found)) note('keepsBrokenPod');

    const goesOn =
      found !== null && found.uid === wanted.uid && found.effect === wanted.effect && !found.isTerminating;
    if (wanted.effect === null || (goesOn && wanted.isReadable)) continue;
    if (wanted.effect === 'loadBalancer') note('loadBalancer');
    else note(wanted.resource === 'cronjobs' ? 'catchesUp' : 'runsAgain');
  }
  return remarks;
}

function mayChangeTemplate(wanted: StoredObject, found: StoredObject): boolean {
  return (
    wanted.resource === STATEFUL_SETS && (!wanted.isReadable || wanted.templateSum !== found.templateSum)
  );
}

/** Only a volume that still exists with the policy `Retain` is known to have kept its data. */
function mayHaveLostData(claim: StoredObject, living: ReadonlyMap<string, StoredObject>): boolean {
  const bound = claim.references.find(({ role }) => role === 'volume');
  if (bound === undefined) return !claim.isReadable;

  const volume = living.get(`${claim.etcdPrefix}/${VOLUMES}/${bound.name}`);
  return volume === undefined || !volume.isReadable || keeperOf(volume) !== undefined;
}

function needsReturningOwner(volume: StoredObject, returning: ObjectIndex<StoredObject>): boolean {
  const keeper = keeperOf(volume);
  const claim = keeper && returning.find(volume, keeper);
  return claim?.references.some((each) => each.role === 'owner' && returning.find(claim, each)) === true;
}
