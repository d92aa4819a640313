import type { KubeObject } from './objects.ts';
import { CLAIMS, VOLUMES } from './types.ts';

/** Where to look for further volumes: those of the claims in a namespace, or with `null` in any, that have an owner. */
export interface VolumeSearch {
  readonly namespace: string | null;
}

/** The volumes that Kubernetes may erase if some deletions go on. */
export interface VolumesAtStake {
  readonly names: readonly string[];
  /** Empty if there are no others. */
  readonly searches: readonly VolumeSearch[];
}

export const isClaimOrVolume = ({ resource }: Pick<KubeObject, 'resource'>): boolean =>
  resource === CLAIMS || resource === VOLUMES;

/**
 * @param marked the objects whose deletion is under way
 * @param known the claims and volumes that are known to exist
 * @param isKnown whether `known` has every claim of a namespace, or with `null` of the cluster
 */
export function findVolumesAtStake(
  marked: readonly KubeObject[],
  known: readonly KubeObject[],
  isKnown: (namespace: string | null) => boolean,
): VolumesAtStake {
  const names = new Set<string>();
  const searched = new Set<string | null>();

  for (const object of marked) {
    const storage = known.filter(({ etcdPrefix }) => etcdPrefix === object.etcdPrefix);
    const claims = storage.filter((each) => each.resource === CLAIMS && mayGoWith(each, object));
    const volumes = storage.filter(({ resource }) => resource === VOLUMES);

    const bound = new Set(claims.flatMap(volumeNames));
    const readable = new Set(volumes.flatMap(({ isReadable, name }) => (isReadable ? name : [])));
    for (const name of bound) if (!readable.has(name)) names.add(name);
    for (const volume of volumes) {
      const isReached = bound.has(volume.name) || volume.key === object.key || isClaimedIn(volume, object);
      if (isReached && isErasable(volume)) names.add(volume.name);
    }

    for (const claim of claims) if (!claim.isReadable) searched.add(claim.namespace);
    if (!isClaimOrVolume(object) && !isKnown(object.namespace)) searched.add(object.namespace);
  }

  return { names: [...names].sort(), searches: [...searched].map((namespace) => ({ namespace })) };
}

/** The owners between a claim and the marked object are not known, so any owner counts. */
function mayGoWith(claim: KubeObject, marked: KubeObject): boolean {
  if (isClaimOrVolume(marked)) return claim.key === marked.key;
  if (marked.namespace !== null && marked.namespace !== claim.namespace) return false;

  return marked.isNamespace || !claim.isReadable || claim.references.some(({ role }) => role === 'owner');
}

function volumeNames({ references }: KubeObject): string[] {
  return references.filter(({ role }) => role === 'volume').map(({ name }) => name);
}

/** A volume whose policy is `Retain` does not depend on its claim. */
function isErasable({ isReadable, references }: KubeObject): boolean {
  return !isReadable || references.some(({ role }) => role === 'claim');
}

function isClaimedIn({ references }: KubeObject, marked: KubeObject): boolean {
  return (
    marked.isNamespace && references.some((each) => each.role === 'claim' && each.namespace === marked.name)
  );
}
