import { printable } from '../../base/printable-text.ts';
import { quote } from '../../base/shell-quote.ts';
import type { VolumeSearch, VolumesAtStake } from '../../undo/kubernetes/volumes-at-stake.ts';

const RETAIN = `--patch ${quote('{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}')}`;

export const PROTECT_FIRST =
  'FIRST keep Kubernetes from ERASING the volumes. Only this is safe in every case:';

export const retainCommand = (name: string): string =>
  `kubectl patch persistentvolume ${quote(name)} ${RETAIN}`;

/** The commands that give each volume at stake the policy `Retain`. */
export function retainCommands({ names, searches }: VolumesAtStake): string[] {
  return [...names.map(retainCommand), ...searches.map(searchCommand)].map(printable);
}

function searchCommand({ namespace }: VolumeSearch): string {
  const list =
    namespace === null
      ? `persistentvolumeclaims --all-namespaces --output ${jsonPath('@.metadata.ownerReferences', 'spec.volumeName')}`
      : `persistentvolumes --output ${jsonPath(`@.spec.claimRef.namespace==${JSON.stringify(namespace)}`, 'metadata.name')}`;
  return `for volume in $(kubectl get ${list}); do kubectl patch persistentvolume "$volume" ${RETAIN}; done`;
}

function jsonPath(condition: string, field: string): string {
  return quote(`jsonpath={.items[?(${condition})].${field}}`);
}
