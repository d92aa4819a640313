import { isPodController } from './controlled-pods.ts';
import type { ObjectIndex } from './object-index.ts';
import type { StoredObject } from './stored-objects.ts';
import { isContainer, NODES } from './types.ts';

/*
 * Kubernetes notices that an object is deleted, but not that it is exchanged for another one of the same name. A pod
 * would go on with an owner that does not exist, or on the volume of the claim that was there before.
 */

/** The owners of an object, then theirs, and so on. */
export function findOwners(object: StoredObject, index: ObjectIndex<StoredObject>): StoredObject[] {
  const chain = new Set([object]);
  for (const each of chain) {
    for (const reference of each.references) {
      const owner = reference.role === 'owner' ? index.find(each, reference) : undefined;
      if (owner !== undefined && owner.resource !== NODES && !isContainer(owner)) chain.add(owner);
    }
  }
  return [...chain].slice(1);
}

/** An encrypted object shows its owners only by its name. */
export function seemsToOwn(owner: StoredObject, object: StoredObject): boolean {
  const makesPods = isPodController(owner) || ['deployments', 'cronjobs'].includes(owner.resource);
  return (
    !object.isReadable && makesPods && isBeside(owner, object) && object.name.startsWith(`${owner.name}-`)
  );
}

export function mounts(pod: StoredObject, claim: StoredObject): boolean {
  if (!isBeside(pod, claim)) return false;
  return pod.isReadable ? pod.claimNames.includes(claim.name) : claim.name.endsWith(`-${pod.name}`);
}

function isBeside(left: StoredObject, right: StoredObject): boolean {
  return left.etcdPrefix === right.etcdPrefix && left.namespace === right.namespace;
}
