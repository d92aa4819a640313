import type { ObjectKey } from './keys.ts';
import type { KubeObject } from './objects.ts';
import { CLAIMS, type Reference, STATEFUL_SETS } from './types.ts';

/*
 * A pod's object describes processes that have ended with it. If one of Kubernetes' own controllers makes such pods, an
 * undo leaves them to it, together with what was made for them. A StatefulSet's claims are data (rule H12).
 */

/** By API group and kind, because operators have kinds of the same names. A Node owns the mirrors of its static pods. */
const CONTROLLER_KINDS = new Set([
  'apps/ReplicaSet',
  '/ReplicationController',
  'apps/StatefulSet',
  'apps/DaemonSet',
  'batch/Job',
  '/Node',
]);
const CONTROLLER_RESOURCES = new Set(['replicasets', 'controllers', STATEFUL_SETS, 'daemonsets', 'jobs']);
/** kube-apiserver cuts the start of a generated name to this length. */
const STEM_LENGTH_MAX = 58;

function kindOf({ resource }: Reference): string | null {
  return typeof resource === 'string' ? null : `${resource.group}/${resource.kind}`;
}

export function isPodOwner(reference: Reference): boolean {
  return kindOf(reference) === '/Pod';
}

/** The owner that makes a readable pod anew. */
export function findController({ resource, references }: KubeObject): Reference | undefined {
  if (resource !== 'pods') return undefined;
  return references.find((reference) => CONTROLLER_KINDS.has(kindOf(reference) ?? ''));
}

/** A generic ephemeral volume's claim is called POD-VOLUME, and its pod owns it. */
export function isEphemeralClaim({ resource, name, references }: KubeObject): boolean {
  return (
    resource === CLAIMS && references.some((each) => isPodOwner(each) && name.startsWith(`${each.name}-`))
  );
}

/** A StatefulSet's claim is called TEMPLATE-SET-ORDINAL. Returns the key of each set that its name allows. */
export function possibleSetKeys({ etcdPrefix, resource, namespace, name }: ObjectKey): string[] {
  const [, stem] = (resource === CLAIMS ? /^(.+)-\d+$/.exec(name) : null) ?? [];
  if (stem === undefined) return [];

  const setNames = Array.from(stem.matchAll(/-/g), ({ index }) => stem.slice(index + 1));
  return setNames.map((set) => `${etcdPrefix}/${STATEFUL_SETS}/${namespace}/${set}`);
}

/** The owners that a StatefulSet's retention policy has given its claim: the set, or one of its pods. */
export function retentionOwners(claim: KubeObject): Reference[] {
  if (possibleSetKeys(claim).length === 0 || isEphemeralClaim(claim)) return [];

  const setStem = claim.name.replace(/-\d+$/, '');
  return claim.references.filter((owner) =>
    isPodOwner(owner)
      ? claim.name.endsWith(`-${owner.name}`)
      : kindOf(owner) === 'apps/StatefulSet' && setStem.endsWith(`-${owner.name}`),
  );
}

interface StemStore {
  get(stem: string): ObjectKey | undefined;
  set(stem: string, object: ObjectKey): unknown;
}

/** Finds the object after which another is named. That is all that an encrypted object shows of its owner. */
export class NameStems {
  readonly #byStem: StemStore;

  constructor(byStem: StemStore = new Map<string, ObjectKey>()) {
    this.#byStem = byStem;
  }

  add(object: ObjectKey): void {
    this.#byStem.set(stemIn(object, `${object.name}-`), object);
  }

  find(object: ObjectKey): ObjectKey | undefined {
    const ends = [
      STEM_LENGTH_MAX,
      ...Array.from(object.name.matchAll(/-/g), ({ index }) => index + 1).reverse(),
    ];
    return ends.map((end) => this.#byStem.get(stemIn(object, object.name.slice(0, end)))).find(Boolean);
  }
}

function stemIn({ etcdPrefix, namespace }: ObjectKey, start: string): string {
  return `${etcdPrefix}/${namespace}/${start.slice(0, STEM_LENGTH_MAX)}`;
}

export function isPodController({ resource }: ObjectKey): boolean {
  return CONTROLLER_RESOURCES.has(resource);
}

/** Tells which objects are left to the controllers. */
export class ControlledPods {
  readonly #controllers = new NameStems();
  readonly #pods = new NameStems();
  readonly #isNamed: (key: string) => boolean;

  /**
   * @param known the objects whose names encrypted pods and claims are compared with
   * @param isNamed whether the operator has asked for this very object
   */
  constructor(known: readonly KubeObject[], isNamed: (key: string) => boolean) {
    this.#isNamed = isNamed;
    for (const object of known) if (isPodController(object)) this.#controllers.add(object);

    // People call their own claims after a StatefulSet's pod too, but not after a name that was drawn by chance.
    for (const pod of known.filter((object) => this.has(object)))
      if (this.guessController(pod)?.resource !== STATEFUL_SETS) this.#pods.add(pod);
  }

  has(object: KubeObject): boolean {
    if (object.resource !== 'pods' || this.#isNamed(object.key)) return false;
    return (object.isReadable ? findController(object) : this.guessController(object)) !== undefined;
  }

  guessController(pod: ObjectKey): ObjectKey | undefined {
    return this.#controllers.find(pod);
  }

  /** The controlled pod whose ephemeral claim this seems to be. */
  guessPod(claim: KubeObject): ObjectKey | undefined {
    const isClaim = claim.resource === CLAIMS || claim.resource === 'resourceclaims';
    return isClaim && !this.#isNamed(claim.key) ? this.#pods.find(claim) : undefined;
  }
}
