import type { ObjectKey } from './keys.ts';
import type { KubeObject } from './objects.ts';
import { isOfKind, type Reference } from './types.ts';

/** What a reference and the key of its target have in common. */
export const fullNameOf = ({ etcdPrefix, namespace, name, isNamespace }: ObjectKey): string =>
  `${etcdPrefix}/${isNamespace ? '' : (namespace ?? '')}/${name}`;

export const fullNamesOf = ({ etcdPrefix }: ObjectKey, { role, namespace, name }: Reference): string[] =>
  [namespace ?? '', ...(role === 'owner' ? [''] : [])].map((each) => `${etcdPrefix}/${each}/${name}`);

/** Finds the targets of references among some objects. */
export class ObjectIndex<T extends ObjectKey & Pick<KubeObject, 'uid'>> {
  readonly #byFullName: Map<string, T[]>;

  constructor(objects: Iterable<T>) {
    this.#byFullName = Map.groupBy(objects, fullNameOf);
  }

  /** An owner is found by its UID, or by its kind if it cannot be read. Any other target is found by its key. */
  find(from: ObjectKey, reference: Reference): T | undefined {
    return fullNamesOf(from, reference)
      .flatMap((fullName) => this.#byFullName.get(fullName) ?? [])
      .find((object) => isTarget(object, reference));
  }
}

export function isTarget(
  object: Pick<KubeObject, 'resource' | 'uid'>,
  { resource, mark }: Reference,
): boolean {
  if (typeof resource === 'string') return object.resource === resource;
  return object.uid === null ? isOfKind(object.resource, resource.kind) : object.uid === mark;
}
