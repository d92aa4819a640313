import { type ObjectKey, objectKeyOf } from './keys.ts';
import { findBuiltIn, findKind, pluralOf } from './kinds.ts';

/** An object as kubectl spells it. */
export interface ObjectName {
  /** In lower case, such as `deploy`, `deployments.apps` or `widget.example.com`. */
  readonly kind: string;
  readonly namespace: string | null;
  readonly name: string;
}

const KIND = /^[a-z][a-z\d.-]*$/i;
const NAME = /^([a-z][a-z\d.-]*)[/ ](?:([a-z\d-]+)\/)?([^/]+)$/i;
const BUILT_IN_GROUP =
  /^(v\d\w*\.?)?(|apps|batch|policy|autoscaling|(?!.*(gateway|snapshot))[a-z.]+\.k8s\.io)$/;

/** Takes `KIND/NAME` and `KIND/NAMESPACE/NAME`, also with a space after the kind. Returns `null` for anything else. */
export function parseObjectName(text: string): ObjectName | null {
  const [, kind, namespace = null, name] = NAME.exec(text) ?? [];
  if (kind === undefined || name === undefined) return null;
  return { kind: kind.toLowerCase(), namespace, name };
}

/** Takes the kind alone. Returns `null` for anything else. */
export const parseKind = (text: string): string | null => (KIND.test(text) ? text.toLowerCase() : null);

/** Returns `null` for a custom resource, where only the definition could tell. */
export function isNamespaced({ kind }: Pick<ObjectName, 'kind'>): boolean | null {
  return findOwnKind(kind)?.isNamespaced ?? null;
}

/** Returns `null` if kubectl has no name for it. */
export function nameObject({ resource, namespace, name, isNamespace }: ObjectKey): ObjectName | null {
  const kind = findKind(resource);
  return kind && { kind: kind.singular, namespace: isNamespace ? null : namespace, name };
}

/** As `--object` takes it. */
export function objectArgument({ kind, namespace, name }: ObjectName): string {
  return namespace === null ? `${kind}/${name}` : `${kind}/${namespace}/${name}`;
}

/** Such as `deployment shop/web`. */
export function nameText(name: ObjectName): string {
  return objectArgument(name).replace('/', ' ');
}

/** The object's name, or else its key. */
export function objectText(object: ObjectKey): string {
  const name = nameObject(object);
  return name === null ? object.key : nameText(name);
}

/** Like {@link objectText}, for any key. A name would be ambiguous if several control planes share the cluster. */
export function keyText(key: string, etcdPrefixes: readonly string[]): string {
  const object = etcdPrefixes.length === 1 ? objectKeyOf(Buffer.from(key), etcdPrefixes) : null;
  return object === null ? key : objectText(object);
}

/** Returns a test for whether an object has one of the names. */
export function matchNames(names: readonly ObjectName[]): (object: ObjectKey) => boolean {
  const byPlace = Map.groupBy(names, ({ namespace, name }) => `${namespace}/${name}`);
  return ({ resource, namespace, name, isNamespace }) => {
    const candidates = byPlace.get(`${isNamespace ? null : namespace}/${name}`) ?? [];
    return candidates.some(({ kind }) => isSpellingOf(kind, resource));
  };
}

/** Returns `null` unless the name can stand for only one key. */
export function keyOfName({ kind, namespace, name }: ObjectName, etcdPrefix: string): Buffer | null {
  const resource = findOwnKind(kind)?.resource;
  // What is stored with its API group may lie below the prefix of an aggregated server.
  if (resource === undefined || resource.includes('.')) return null;

  return Buffer.from([etcdPrefix, resource, ...(namespace === null ? [] : [namespace]), name].join('/'));
}

function findOwnKind(kind: string): ReturnType<typeof findBuiltIn> {
  const [word = '', ...group] = kind.split('.');
  const builtIn = BUILT_IN_GROUP.test(group.join('.')) ? findBuiltIn(word) : undefined;
  return builtIn?.isStable === true ? builtIn : undefined;
}

export function isSpellingOf(kind: string, resource: string): boolean {
  const own = findOwnKind(kind);
  if (own !== undefined) return own.resource === resource;

  const [word = '', ...rest] = kind.split('.');
  const typedGroup = rest.join('.');
  // The keys of Kubernetes' own kinds have no group, also for a kind that is newer than our table.
  const [plural, group] = resource.split('/').reverse();
  const isOfGroup =
    group === undefined
      ? BUILT_IN_GROUP.test(typedGroup)
      : ['', group].includes(typedGroup) || typedGroup.replace(/^v\d\w*\./, '') === group;
  return isOfGroup && (plural === word || plural === pluralOf(word));
}
