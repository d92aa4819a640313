import { type ControlledPods, findController, isEphemeralClaim, isPodOwner } from './controlled-pods.ts';
import { ObjectIndex } from './object-index.ts';
import { findOwners, mounts, seemsToOwn } from './pod-needs.ts';
import type { StoredObject } from './stored-objects.ts';
import { apiGroupOf, CLAIMS, DEFINITIONS, KEPT_BY, type Reference, ROUTINE, type Role } from './types.ts';

/** A planned write of a Kubernetes object. At most one side is `null`. */
export interface Step {
  readonly key: string;
  /** The number of the write in the plan. */
  readonly write: number;
  readonly wanted: StoredObject | null;
  /** What the write removes. */
  readonly found: StoredObject | null;
}

/** Why an object is left out. `unread` is a reference that an encrypted object may have. */
export type Cause =
  | {
      readonly kind: 'needs';
      readonly role: Role | 'unread';
      /** A key, or else a kind and a name. */
      readonly target: string;
      readonly state: 'gone' | 'terminating' | 'different';
      /** The key whose undo mends this, or `null` if the target did not exist at the chosen moment either. */
      readonly undoFirst: string | null;
    }
  | { readonly kind: 'needed'; readonly role: Role | 'unread'; readonly by: string }
  /** An object of the same name has pods that run. */
  | { readonly kind: 'hasPods'; readonly owner: StoredObject }
  /** A pod runs on a claim of the same name. */
  | { readonly kind: 'mounted'; readonly by: string }
  | { readonly kind: 'taken'; readonly value: string; readonly by: string }
  | { readonly kind: 'encryptionKey'; readonly name: string }
  /** The operator has asked for that, so it is no failure. */
  | { readonly kind: 'excepted' }
  /** It is a pod that a controller makes, or was made for one. That is no failure (rule H12). */
  | { readonly kind: 'controlled' };

const CONTROLLED: Cause = { kind: 'controlled' };

/** Whether an undo falls short if it leaves an object out for this cause. */
export const isFailure = ({ kind }: Cause): boolean => kind !== 'controlled' && kind !== 'excepted';

/** The objects that some steps can touch. */
export interface Surroundings {
  readonly living: ReadonlyMap<string, StoredObject>;
  /** The objects at the chosen moment, as far as they were read. */
  readonly past: readonly StoredObject[];
  readonly isPastWhole: boolean;
  readonly controlled: ControlledPods;
  /** Whether two values at one key are known to be the same object. */
  isSame(past: StoredObject, living: StoredObject): boolean;
  /** An object that was created after this revision may lose its owner, because controllers refill what is pruned. */
  readonly startRevision: bigint;
}

/** Whether an object cannot be read, although its references decide over data. */
export const isBlind = ({ isReadable, resource }: StoredObject): boolean =>
  !isReadable && (resource === CLAIMS || KEPT_BY.has(resource));

/** The claim of a volume or the snapshot of a content, if the data would be erased without it. */
export const keeperOf = ({ references }: StoredObject): Reference | undefined =>
  references.find(({ role }) => role === 'claim' || role === 'snapshot');

/** Whether a blind object may refer to another. */
function mayNeed({ resource, namespace }: StoredObject, other: StoredObject): boolean {
  if (resource !== CLAIMS) return other.resource === KEPT_BY.get(resource);
  const mayOwn = !ROUTINE.has(other.resource) && other.resource !== 'pods' && other.resource !== CLAIMS;
  return other.namespace === namespace && mayOwn;
}

/**
 * Finds the steps that would do harm or would not last, and those that depend on them.
 * @param misfits the steps that are left out already. The others are added.
 */
export function findMisfits(steps: readonly Step[], around: Surroundings, misfits: Map<Step, Cause>): void {
  const outlook = new Outlook(steps, around, misfits);
  outlook.keepOwnersOfPods();

  for (let count = -1; count !== misfits.size; ) {
    count = misfits.size;
    outlook.unreadNeeds.clear();
    for (const step of steps) {
      const cause = misfits.has(step) ? null : outlook.whyNot(step);
      if (cause !== null) misfits.set(step, cause);
    }
    for (const object of around.living.values()) outlook.protect(object);
  }
}

/** The cluster as it will be after the steps that are not left out. */
class Outlook {
  /** What is missing for an unreadable volume or claim. All volumes share an answer, and so does a namespace. */
  readonly unreadNeeds = new Map<string, Cause | null>();
  readonly #steps: ReadonlyMap<string, Step>;
  readonly #around: Surroundings;
  readonly #misfits: Map<Step, Cause>;
  readonly #then: ObjectIndex<StoredObject>;
  readonly #now: ObjectIndex<StoredObject>;
  readonly #holders: ReadonlyMap<string, string>;
  readonly #removals: readonly Step[];
  /** Those that have not finished. */
  readonly #pods: readonly StoredObject[];

  constructor(steps: readonly Step[], around: Surroundings, misfits: Map<Step, Cause>) {
    const living = [...around.living.values()];
    this.#steps = new Map(steps.map((step) => [step.key, step]));
    this.#around = around;
    this.#misfits = misfits;
    this.#then = new ObjectIndex(around.past);
    this.#now = new ObjectIndex(living);
    this.#holders = new Map(
      living.flatMap(({ etcdPrefix, holds, key }) =>
        holds.map((value) => [`${etcdPrefix} ${value}`, key] as const),
      ),
    );
    this.#removals = steps.filter(({ wanted, found }) => found && !(wanted && around.isSame(wanted, found)));
    this.#pods = living.filter(({ resource, effect }) => resource === 'pods' && effect === 'runs');
  }

  /**
   * Leaves out the exchange of an object that has pods, and the removal of what it owns. Pruning the pods first would
   * not help, because their controller makes new ones at once.
   */
  keepOwnersOfPods(): void {
    const exchanged = this.#removals.flatMap(({ wanted, found }) => (wanted && found) ?? []);
    if (exchanged.length === 0) return;

    const keys = new Set(exchanged.map(({ key }) => key));
    const findTopOwner = (object: StoredObject): StoredObject | undefined => {
      if (object.isReadable) return findOwners(object, this.#now).findLast(({ key }) => keys.has(key));
      const owners = exchanged.filter((owner) => seemsToOwn(owner, object));
      return owners.sort((left, right) => left.name.length - right.name.length)[0];
    };

    const kept = new Set(this.#pods.map((pod) => findTopOwner(pod)?.key));
    for (const step of this.#removals) {
      if (step.found === null || this.#around.controlled.has(step.found)) continue;
      const owner = findTopOwner(step.found) ?? step.found;
      if (kept.has(owner.key)) this.#misfits.set(step, { kind: 'hasPods', owner });
    }
  }

  whyNot({ wanted, found }: Step): Cause | null {
    if (wanted === null) return found && this.#whyNotPruned(found);

    const isAdopted = found !== null && this.#around.controlled.has(found);
    if (isAdopted || this.#isMadeAnew(wanted)) return CONTROLLED;

    const isExchange = found !== null && !this.#around.isSame(wanted, found);
    return (isExchange ? this.#whyMounted(found) : null) ?? this.#whyNotPut(wanted);
  }

  #whyNotPruned(object: StoredObject): Cause | null {
    if (this.#isKeptByOwner(object)) return CONTROLLED;

    // The pods of an owner that is left out need their claims.
    const cause = this.#whyMounted(object);
    return cause?.kind === 'hasPods' ? cause : null;
  }

  #whyMounted(claim: StoredObject): Cause | null {
    if (claim.resource !== CLAIMS) return null;

    const pod = this.#pods.find((each) => mounts(each, claim) && this.#after(each.key) !== null);
    if (pod === undefined) return null;

    // One remedy serves for the claim and for the owner of its pod.
    const causes = this.#removals.flatMap((step) => this.#misfits.get(step) ?? []);
    const owners = findOwners(pod, this.#now).map(({ key }) => key);
    const ofOwner = causes.find(
      (cause) =>
        cause.kind === 'hasPods' && (owners.includes(cause.owner.key) || seemsToOwn(cause.owner, pod)),
    );
    return ofOwner ?? { kind: 'mounted', by: pod.key };
  }

  /** Whether a past object is a controlled pod, or the ephemeral claim of one that is gone. */
  #isMadeAnew(object: StoredObject): boolean {
    const { controlled, living } = this.#around;
    if (controlled.has(object)) return true;

    const pod = this.#podOfClaim(object, this.#then);
    return pod !== undefined && (living.get(pod)?.isTerminating ?? true);
  }

  /** Whether a living object is a controlled pod, or was made for one, and its owner stays. */
  #isKeptByOwner(object: StoredObject): boolean {
    const { controlled, living, isSame } = this.#around;
    const owner = controlled.has(object) ? this.#controllerOf(object) : this.#podOfClaim(object, this.#now);
    const now = living.get(owner ?? '');
    const after = now && this.#after(now.key);
    return Boolean(after && isSame(after, now));
  }

  #controllerOf(pod: StoredObject): string | undefined {
    const reference = findController(pod);
    return (reference ? this.#now.find(pod, reference) : this.#around.controlled.guessController(pod))?.key;
  }

  /** The key of the controlled pod for which a PVC or a ResourceClaim was made. */
  #podOfClaim(claim: StoredObject, index: ObjectIndex<StoredObject>): string | undefined {
    const { controlled } = this.#around;
    if (!claim.isReadable) return controlled.guessPod(claim)?.key;
    if (!isEphemeralClaim(claim) && claim.resource !== 'resourceclaims') return undefined;

    const owners = claim.references.filter(isPodOwner).flatMap((owner) => index.find(claim, owner) ?? []);
    return owners.find((pod) => controlled.has(pod))?.key;
  }

  #whyNotPut(object: StoredObject): Cause | null {
    for (const value of object.holds) {
      const by = this.#holders.get(`${object.etcdPrefix} ${value}`) ?? object.key;
      if (by !== object.key && this.#after(by) !== null) return { kind: 'taken', value, by };
    }
    const needs = object.references.filter(({ role }) => role !== 'volume');
    const causes = needs.map((reference) => this.#whyUnmet(object, reference));
    const hasOwner = needs.some(({ role }, at) => role === 'owner' && causes[at] === null);
    const cause = causes.find((each, at) => each !== null && !(hasOwner && needs[at]?.role === 'owner'));
    if (cause !== undefined || !KEPT_BY.has(object.resource)) return cause ?? null;
    const keeper = keeperOf(object);
    if (keeper === undefined) return this.#whyUnreadUnmet(object);
    return (
      this.#whyCollected(object, keeper, []) ??
      this.#whyUnreadUnmet(this.#then.find(object, keeper) ?? object)
    );
  }

  /** Leaves out the steps that would take away what a living object needs. */
  protect(object: StoredObject): void {
    if (object.lease !== 0n) return;
    const own = this.#active(object.key);
    // Only a prune is sure to come before the removal of a claim.
    const isData = KEPT_BY.has(object.resource);
    if (own !== undefined && (own.wanted === null || (!isData && !this.#around.isSame(own.wanted, object))))
      return;
    if (!isData && object.createRevision > this.#around.startRevision) return;
    const leaveOut = (step: Step, role: Role | 'unread'): void => {
      const follows = this.#steps.get(object.key);
      this.#misfits.set(
        step,
        (follows && this.#misfits.get(follows)) ?? { kind: 'needed', role, by: object.key },
      );
    };
    // Whoever prunes a controller means its pods to end.
    const unneeded = this.#around.controlled.has(object) ? 'owner' : 'service';
    const links = object.references.flatMap((reference) => {
      const target = reference.role === unneeded ? undefined : this.#now.find(object, reference);
      if (target === undefined || !this.#meets(target, reference, target)) return [];
      const isLost = !this.#meets(this.#after(target.key), reference, target);
      return [{ role: reference.role, step: isLost ? this.#active(target.key) : undefined }];
    });
    const keepsOwner = links.some(({ role, step }) => role === 'owner' && step === undefined);
    for (const { role, step } of links) if (step && !(keepsOwner && role === 'owner')) leaveOut(step, role);
    if (!isBlind(object)) return;
    for (const step of this.#removals)
      if (step.found && !this.#misfits.has(step) && mayNeed(object, step.found)) leaveOut(step, 'unread');
  }

  #active(key: string): Step | undefined {
    const step = this.#steps.get(key);
    return step === undefined || this.#misfits.has(step) ? undefined : step;
  }

  #after(key: string): StoredObject | null {
    const step = this.#active(key);
    return step === undefined ? (this.#around.living.get(key) ?? null) : step.wanted;
  }

  /** @param known the target, by which one that cannot be read is recognised */
  #meets(
    object: StoredObject | null,
    { mark }: Pick<Reference, 'mark'>,
    known: StoredObject | undefined,
  ): boolean {
    if (object === null) return false;
    if (mark === null || object.marks.includes(mark)) return true;
    return !object.isReadable && known !== undefined && this.#around.isSame(known, object);
  }

  #whyUnmet(object: StoredObject, reference: Reference): Cause | null {
    const { role, resource, name, namespace } = reference;
    const past = this.#then.find(object, reference);
    const key = (past ?? this.#now.find(object, reference))?.key;
    if (key === undefined) {
      if (this.#around.isPastWhole && this.#isElsewhere(reference)) return null;
      const target =
        typeof resource === 'string'
          ? [object.etcdPrefix, resource, namespace ?? [], name].flat().join('/')
          : `${resource.kind} ${name}`;
      return { kind: 'needs', role, target, state: 'gone', undoFirst: null };
    }
    const after = this.#after(key);
    return this.#meets(after, reference, past) && !after?.isTerminating ? null : this.#lack(role, key, past);
  }

  /** A target may be there only because the garbage collector is behind, or is not running. */
  #whyCollected(object: StoredObject, reference: Reference, chain: readonly StoredObject[]): Cause | null {
    const known = this.#then.find(object, reference) ?? this.#now.find(object, reference);
    const target = known && this.#after(known.key);
    if (!target || chain.includes(target)) return null;
    const causes = target.references
      .filter(({ role }) => role === 'owner')
      .map((owner) => this.#whyUnmet(target, owner) ?? this.#whyCollected(target, owner, [...chain, target]));
    return causes.includes(null) ? null : (causes[0] ?? null);
  }

  /** Whether a target that was absent then as well may belong to an aggregated server, or is not needed at all. */
  #isElsewhere({ role, resource }: Reference): boolean {
    if (typeof resource === 'string') return role === 'definition' || role === 'namespace';
    const isCustom = (each: StoredObject): boolean =>
      each.resource === DEFINITIONS && apiGroupOf(each) === resource.group;
    return (
      resource.group.includes('.') && !resource.group.endsWith('.k8s.io') && !this.#around.past.some(isCustom)
    );
  }

  /** An unreadable volume is safe if every claim lasts. An unreadable claim that comes back needs every possible owner. */
  #whyUnreadUnmet(object: StoredObject): Cause | null {
    const { living, past, isSame } = this.#around;
    const hasStayed =
      object.resource === CLAIMS && living.get(object.key)?.createRevision === object.createRevision;
    if (!isBlind(object) || hasStayed) return null;
    const id = `${object.etcdPrefix}/${object.resource}/${object.namespace ?? ''}`;
    if (this.unreadNeeds.has(id)) return this.unreadNeeds.get(id) ?? null;
    let cause: Cause | null = null;
    for (const other of past) {
      if (other.etcdPrefix !== object.etcdPrefix || !mayNeed(object, other) || this.#isMadeAnew(other))
        continue;
      const after = this.#after(other.key);
      const lasts = after !== null && !after.isTerminating && (other.isNamespace || isSame(other, after));
      if (!lasts) cause = this.#lack('unread', other.key, other);
      else if (other.resource === CLAIMS) cause = this.#whyUnreadUnmet(other);
      if (cause !== null) break;
    }
    this.unreadNeeds.set(id, cause);
    return cause;
  }

  #lack(role: Role | 'unread', key: string, past: StoredObject | undefined): Cause {
    const step = this.#steps.get(key);
    // A guess must show as such, whatever keeps its target out.
    const inherited = role === 'unread' ? undefined : step && this.#misfits.get(step);
    if (inherited !== undefined) return inherited;
    if (past !== undefined && this.#isMadeAnew(past)) return CONTROLLED;
    const after = this.#after(key);
    const state = after === null ? 'gone' : after.isTerminating ? 'terminating' : 'different';
    const undoFirst =
      past === undefined || past.isTerminating ? null : after === null ? this.#topOf(past) : key;
    return { kind: 'needs', role, target: key, state, undoFirst };
  }

  /** Follows the references of a missing object, up to the last target that is missing too. */
  #topOf(object: StoredObject): string {
    const chain = new Set([object]);
    for (const each of chain) {
      const missing = each.references
        .map((reference) => (reference.role === 'volume' ? undefined : this.#then.find(each, reference)))
        .find((target) => target !== undefined && this.#after(target.key) === null);
      if (missing !== undefined) chain.add(missing);
    }
    return [...chain].at(-1)?.key ?? object.key;
  }
}
