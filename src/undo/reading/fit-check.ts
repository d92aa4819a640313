import type { UndoClient } from '../../etcd/undo-port.ts';
import type { PastState } from '../history/history.ts';
import { type Selection, selectionOf } from '../history/selection.ts';
import { ControlledPods } from '../kubernetes/controlled-pods.ts';
import { findKeyNames, isAmbiguous } from '../kubernetes/key-names.ts';
import { type ObjectKey, objectKeyOf } from '../kubernetes/keys.ts';
import { type Cause, findMisfits, isBlind, keeperOf, type Step } from '../kubernetes/misfits.ts';
import { fullNameOf, fullNamesOf, ObjectIndex } from '../kubernetes/object-index.ts';
import { objectOf } from '../kubernetes/objects.ts';
import {
  canMatter,
  LivingObjects,
  type Reach,
  type StoredObject,
  storedObjectOf,
  withDependents,
} from '../kubernetes/stored-objects.ts';
import { CLAIMS, KEPT_BY } from '../kubernetes/types.ts';

export interface FitOptions {
  readonly state: PastState;
  readonly client: UndoClient;
  readonly etcdPrefixes: readonly string[];
  /** Whether the operator has asked for this very key. */
  readonly isNamed: (key: Buffer) => boolean;
}

export interface Verdict {
  readonly misfits: ReadonlyMap<Step, Cause>;
  /** The steps whose key somebody has written since the plan. */
  readonly overtaken: ReadonlySet<Step>;
  /** The objects of the cluster that the steps touch or refer to. */
  readonly living: ReadonlyMap<string, StoredObject>;
}

const NEVER = 2n ** 63n;

/** Reads as much of the cluster and of its past as is needed to tell whether writes fit. */
export class FitCheck {
  readonly #options: FitOptions;
  readonly #living: LivingObjects;
  /** All objects at the chosen moment. Reading them takes long, and most undos do not need them. */
  #past: readonly StoredObject[] | null = null;
  /** The revision at which an undo gave a key its past value. Nothing else identifies an unreadable object. */
  readonly #putBackAt = new Map<string, bigint>();
  readonly #written: StoredObject[] = [];

  constructor(options: FitOptions) {
    this.#options = options;
    this.#living = new LivingObjects(options.client, options.etcdPrefixes, options.state.signal);
  }

  /** Adds what depended on the selected objects, and with `isPruning` also what depends on them now. */
  async cascade(selection: Selection, reach: Reach, isPruning: boolean): Promise<Selection> {
    const living = isPruning ? (await this.#living.look(canMatter)).values() : [];
    return withDependents(selection, [...(await this.#readPast()), ...living], reach);
  }

  /** Knows these objects, and those of the past if it has been read. */
  controlledAmong(objects: Iterable<StoredObject>): ControlledPods {
    const isNamed = (key: string): boolean => this.#options.isNamed(Buffer.from(key));
    return new ControlledPods([...(this.#past ?? []), ...objects], isNamed);
  }

  /**
   * One value that kube-apiserver cannot decrypt breaks every list of its resource. A key counts as present if a living
   * value of the resource has it. If there is no such value, the other resources decide.
   */
  async lostKeys(steps: readonly Step[], vouched: readonly string[]): Promise<Map<Step, Cause>> {
    const misfits = new Map<Step, Cause>();
    const nameOf = await this.#findKeyNames(steps, vouched);
    const paths = Map.groupBy(steps, ({ wanted }) => wanted && `${wanted.etcdPrefix}/${wanted.resource}`);
    for (const [path, group] of paths) {
      const unseen = new Set(group.flatMap(({ wanted }) => wanted?.encryptionKey ?? []).map(nameOf));
      for (const name of vouched) unseen.delete(name);
      if (path === null || unseen.size === 0) continue;
      let isInUse = false;
      for await (const { encryptionKey } of this.#living.below(path, () => true)) {
        isInUse ||= encryptionKey !== null;
        if (unseen.delete(encryptionKey ?? '') && unseen.size === 0) break;
      }
      if (!isInUse) for (const name of unseen) if (!(await this.#seemsRotated(name))) unseen.delete(name);
      for (const step of group) {
        const name = nameOf(step.wanted?.encryptionKey ?? '');
        if (unseen.has(name)) misfits.set(step, { kind: 'encryptionKey', name });
      }
    }
    return misfits;
  }

  /** Reads the past only if a value that is written leaves the name of its key open. */
  async #findKeyNames(
    steps: readonly Step[],
    vouched: readonly string[],
  ): Promise<(reading: string) => string> {
    const wanted = readingsOf(steps.flatMap((step) => step.wanted ?? []));
    if (!wanted.some(isAmbiguous)) return (reading) => reading;

    return findKeyNames([...readingsOf(this.#past ?? (await this.#readPast())), ...vouched]);
  }

  /** Whether no living object has an encryption key, while some have one that is newer than the chosen moment. */
  async #seemsRotated(name: string): Promise<boolean> {
    if (name === 'identity') return false;
    const keysOf = (objects: Iterable<StoredObject>): Set<string> => {
      const readings = readingsOf(objects);
      return new Set(['identity', ...readings.map(findKeyNames(readings))]);
    };
    const now = keysOf((await this.#living.look(canMatter)).values());
    if (now.has(name) || now.size === 1) return false;
    const then = keysOf(this.#past ?? (await this.#readPast()));
    return [...now].some((each) => !then.has(each));
  }

  /**
   * Compares the steps with the cluster as it is now.
   * @param known the steps that are left out whatever the cluster holds
   * @param startRevision the cluster's revision before the first write
   */
  async judge(
    steps: readonly Step[],
    known: ReadonlyMap<Step, Cause>,
    startRevision = NEVER,
  ): Promise<Verdict> {
    const wanted = steps.flatMap((step) => step.wanted ?? []);
    const past = this.#past ?? [...this.#written, ...wanted];
    const living = await this.#living.look(this.#reachOf(steps, wanted, past));
    const overtaken = new Set(
      steps.filter(({ key, found }) => living.get(key)?.modRevision !== found?.modRevision),
    );
    const misfits = new Map(known);
    const isPastWhole = this.#past !== null;
    const controlled = this.controlledAmong([...wanted, ...living.values()]);
    const around = { living, past, isPastWhole, controlled, startRevision, isSame: this.#isSame };
    findMisfits(
      steps.filter((step) => !overtaken.has(step)),
      around,
      misfits,
    );
    const needsPast =
      [...misfits.values()].some(({ kind }) => kind === 'needs') ||
      wanted.some(({ resource, isReadable }) => resource === 'pods' && !isReadable) ||
      (wanted.some(({ resource }) => KEPT_BY.has(resource)) && [...past, ...living.values()].some(isBlind));
    if (isPastWhole || !needsPast) return { misfits, overtaken, living };
    await this.#readPast();
    return await this.judge(steps, known, startRevision);
  }

  noteWritten({ wanted }: Step, revision: bigint): void {
    if (wanted === null) return;
    this.#written.push(wanted);
    this.#putBackAt.set(wanted.key, revision);
  }

  /**
   * The written objects that are gone again, or are terminating. An object with a lease may have expired,
   * and a controller may have replaced an EndpointSlice with one that has the new pods.
   */
  async deletedAgain(): Promise<string[]> {
    const living = await this.#living.look(({ key }) => this.#putBackAt.has(key));
    const lasts = (object: StoredObject, now = living.get(object.key)): boolean =>
      now !== undefined && !now.isTerminating && this.#isSame(object, now);
    const mustLast = this.#written.filter(
      ({ lease, resource }) => lease === 0n && resource !== 'endpointslices',
    );
    return mustLast.filter((object) => !lasts(object)).map(({ key }) => key);
  }

  readonly #isSame = (past: StoredObject, living: StoredObject): boolean =>
    past.isReadable && living.isReadable
      ? past.uid === living.uid
      : past.digest === living.digest ||
        past.createRevision === living.createRevision ||
        (this.#putBackAt.get(past.key) ?? 0n) >= living.createRevision;

  /** Selects the living objects that can decide over the steps. */
  #reachOf(
    steps: readonly Step[],
    wanted: readonly StoredObject[],
    past: readonly StoredObject[],
  ): (key: ObjectKey) => boolean {
    const keys = new Set(steps.map(({ key }) => key));
    const [index, needing, fullNames] = [new ObjectIndex(past), new Set(wanted), new Set<string>()];
    for (const object of needing) {
      for (const reference of object.references) {
        for (const fullName of fullNamesOf(object, reference)) fullNames.add(fullName);
        needing.add(index.find(object, reference) ?? object);
      }
    }
    const resources = new Set(wanted.flatMap(({ resource, holds }) => (holds.length > 0 ? resource : [])));
    const removed = steps.flatMap(({ wanted: after, found }) =>
      found &&
      !(after && this.#isSame(after, found) && found.marks.every((mark) => after.marks.includes(mark)))
        ? found
        : [],
    );
    // What refers to an object lies in its namespace or is cluster-wide. Anything can refer to a cluster-wide object.
    const namespaces = new Set(removed.map(({ namespace, isNamespace }) => (isNamespace ? null : namespace)));
    for (const keeper of wanted.flatMap((object) => keeperOf(object) ?? [])) namespaces.add(keeper.namespace);
    if ([...needing].some(isBlind)) namespaces.add(null);
    const isNear = ({ namespace, isNamespace }: ObjectKey): boolean =>
      namespaces.has(null) ||
      namespaces.has(namespace) ||
      (namespaces.size > 0 && (namespace === null || isNamespace));
    return (key) =>
      keys.has(key.key) ||
      fullNames.has(fullNameOf(key)) ||
      resources.has(key.resource) ||
      (canMatter(key) && isNear(key));
  }

  async #readPast(): Promise<readonly StoredObject[]> {
    const { state, etcdPrefixes } = this.#options;
    const all = selectionOf({ kind: 'prefix', text: '' });
    const past: StoredObject[] = [];
    for await (const entry of await state.keys({
      ...all,
      has: (key) => canMatter(objectKeyOf(key, etcdPrefixes)),
    })) {
      const object = storedObjectOf(entry, etcdPrefixes);
      if (object !== null && object.encryptionKey !== null) past.push(object);
    }
    this.#past = past;
    // An earlier undo may have put a claim back, and Kubernetes may have changed it since.
    const unread = new Map(
      past.flatMap((each) => (!each.isReadable && each.resource === CLAIMS ? [[each.key, each]] : [])),
    );
    if (unread.size === 0) return past;
    for await (const item of state.laterChanges({ ...all, has: (key) => unread.has(key.toString()) })) {
      if (item.kind !== 'changes') continue;
      for (const { key, value } of item.events) {
        const claim = unread.get(key.toString());
        if (claim && objectOf(claim, value).digest === claim.digest)
          this.#putBackAt.set(claim.key, item.revision);
      }
    }
    return past;
  }
}

function readingsOf(objects: Iterable<StoredObject>): string[] {
  return Array.from(objects, ({ encryptionKey }) => encryptionKey ?? 'identity');
}
