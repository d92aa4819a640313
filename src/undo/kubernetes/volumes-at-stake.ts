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

  for (const [etcdPrefix, objects] of Map.groupBy(marked, (object) => object.etcdPrefix)) {
    const storage = known.filter((object) => object.etcdPrefix === etcdPrefix);
    const reach = reachOf(objects);
    const claims = storage.filter((each) => each.resource === CLAIMS && mayGo(each, reach));
    const volumes = storage.filter(({ resource }) => resource === VOLUMES);

    const bound = new Set(claims.flatMap(volumeNames));
    const readable = new Set(volumes.flatMap(({ isReadable, name }) => (isReadable ? name : [])));
    for (const name of bound) if (!readable.has(name)) names.add(name);
    for (const volume of volumes) {
      const isReached = bound.has(volume.name) || reach.keys.has(volume.key) || isClaimedIn(volume, reach);
      if (isReached && isErasable(volume)) names.add(volume.name);
    }

    for (const claim of claims) if (!claim.isReadable) searched.add(claim.namespace);
    for (const namespace of reach.ownersIn) if (!isKnown(namespace)) searched.add(namespace);
  }

  return { names: [...names].sort(), searches: [...searched].map((namespace) => ({ namespace })) };
}

/** What the deletion of some objects can reach. */
interface Reach {
  readonly keys: ReadonlySet<string>;
  /** The namespaces that are themselves being deleted. */
  readonly namespaces: ReadonlySet<string | null>;
  /** The namespaces in which a possible owner of claims is being deleted. `null` stands for all. */
  readonly ownersIn: ReadonlySet<string | null>;
}

function reachOf(marked: readonly KubeObject[]): Reach {
  const owners = marked.filter((object) => !isClaimOrVolume(object));
  return {
    keys: new Set(marked.filter(isClaimOrVolume).map(({ key }) => key)),
    namespaces: new Set(owners.filter(({ isNamespace }) => isNamespace).map(({ name }) => name)),
    ownersIn: new Set(owners.map(({ namespace }) => namespace)),
  };
}

/** The owners between a claim and a marked object are not known, so any owner counts. */
function mayGo(claim: KubeObject, { keys, namespaces, ownersIn }: Reach): boolean {
  if (keys.has(claim.key) || namespaces.has(claim.namespace)) return true;

  const mayBeOwned = !claim.isReadable || claim.references.some(({ role }) => role === 'owner');
  return mayBeOwned && (ownersIn.has(null) || ownersIn.has(claim.namespace));
}

function volumeNames({ references }: KubeObject): string[] {
  return references.filter(({ role }) => role === 'volume').map(({ name }) => name);
}

/** A volume whose policy is `Retain` does not depend on its claim. */
function isErasable({ isReadable, references }: KubeObject): boolean {
  return !isReadable || references.some(({ role }) => role === 'claim');
}

function isClaimedIn({ references }: KubeObject, { namespaces }: Reach): boolean {
  return references.some(({ role, namespace }) => role === 'claim' && namespaces.has(namespace));
}
