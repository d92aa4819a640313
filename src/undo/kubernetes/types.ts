import type { Fields } from './fields.ts';
import type { ObjectKey } from './keys.ts';

/* What Kubernetes' own types refer to, and which of their values are unique. */

export type Role =
  /** The garbage collector deletes an object whose owners are all gone. */
  | 'owner'
  | 'namespace'
  /** Without it, a custom resource is not served. Without its version, none of its kind can be listed. */
  | 'definition'
  /** A pod is deleted about a minute after its node. */
  | 'node'
  /** A volume is erased as soon as its claim is missing, unless its policy is `Retain`. */
  | 'claim'
  /** A snapshot's content is erased with its snapshot, unless its policy is `Retain`. */
  | 'snapshot'
  /** An IPAddress is only a record of a Service's address, and Kubernetes removes it with the Service. */
  | 'service'
  /** A claim without its volume is `Lost`, until the volume is back. */
  | 'volume';

export interface Reference {
  readonly role: Role;
  /** As in a key. An owner has only its `kind` and API `group`. */
  readonly resource: string | { readonly kind: string; readonly group: string };
  /** An owner is either in this namespace or cluster-wide. */
  readonly namespace: string | null;
  readonly name: string;
  /** The UID or the version that the target must have. */
  readonly mark: string | null;
}

export const STATEFUL_SETS = 'statefulsets';
export const CLAIMS = 'persistentvolumeclaims';
export const VOLUMES = 'persistentvolumes';
export const CONTENTS = 'snapshot.storage.k8s.io/volumesnapshotcontents';
const SNAPSHOTS = 'snapshot.storage.k8s.io/volumesnapshots';
export const DEFINITIONS = 'apiextensions.k8s.io/customresourcedefinitions';
export const API_SERVICES = 'apiregistration.k8s.io/apiservices';
export const SERVICES = 'services/specs';
export const ENDPOINTS = 'services/endpoints';
export const NODES = 'minions';

/** Whether Kubernetes deletes all that this object contains before it deletes the object. */
export const isContainer = ({ isNamespace, resource }: ObjectKey): boolean =>
  isNamespace || resource === DEFINITIONS;

/** People edit these all the time, and they rarely have a finalizer. */
export const isConfiguration = ({ resource }: ObjectKey): boolean =>
  resource === 'secrets' || resource === 'configmaps';

const HELM_VERSION = /^(.*\/sh\.helm\.release\.v1\.[^/]+)\.v\d+$/;

/** For the object in which Helm stores one version of a release, returns the start that all their keys share. */
export function helmReleaseOf(object: ObjectKey): string | null {
  return isConfiguration(object) ? (HELM_VERSION.exec(object.key)?.[1] ?? null) : null;
}

const ACCESS = ['secrets', 'serviceaccounts', 'roles', 'rolebindings', 'clusterroles', 'clusterrolebindings'];

/** Whether the object is a credential or a right. */
export function grantsAccess(object: ObjectKey): boolean {
  return ACCESS.includes(object.resource) && helmReleaseOf(object) === null;
}

/** The resources that stand for data, each with the resource without which Kubernetes erases it. */
export const KEPT_BY: ReadonlyMap<string, string> = new Map([
  [VOLUMES, CLAIMS],
  [CONTENTS, SNAPSHOTS],
]);

interface Relations {
  readonly references: readonly Reference[];
  readonly holds: readonly string[];
  readonly versions: readonly string[];
}

const TYPES = new Map<string, (object: Fields) => Partial<Relations>>(
  Object.entries({
    pods: (pod: Fields) => ({ references: named('node', NODES, pod.texts('spec.nodeName')) }),
    [CLAIMS]: (claim: Fields) => ({
      references: named('volume', VOLUMES, claim.texts('spec.volumeName')),
    }),
    [VOLUMES]: (volume: Fields) => ({
      references: volume.texts('spec.persistentVolumeReclaimPolicy').includes('Retain')
        ? []
        : boundTo('claim', CLAIMS, volume.each('spec.claimRef')),
    }),
    [CONTENTS]: (content: Fields) => ({
      references: content.texts('spec.deletionPolicy').includes('Retain')
        ? []
        : boundTo('snapshot', SNAPSHOTS, content.each('spec.volumeSnapshotRef')),
    }),
    ipaddresses: (address: Fields) => ({
      references: address
        .each('spec.parentRef')
        .filter((parent) => parent.texts('resource').includes('services'))
        .flatMap((parent) => named('service', SERVICES, parent.texts('name'), parent.texts('namespace')[0])),
    }),
    [SERVICES]: (service: Fields) => ({
      holds: [
        ...unique('cluster IP', service, 'spec.clusterIP', 'spec.clusterIPs'),
        ...unique('node port', service, 'spec.ports.nodePort', 'spec.healthCheckNodePort'),
      ],
    }),
    [NODES]: (node: Fields) => ({
      holds: unique('pod range', node, 'spec.podCIDR', 'spec.podCIDRs'),
    }),
    [DEFINITIONS]: (definition: Fields) => ({ versions: definition.texts('spec.versions.name') }),
  }),
);

/** The resources that Kubernetes itself creates and deletes all day. */
export const ROUTINE: ReadonlySet<string> = new Set([
  ...['events', 'leases', 'masterleases', ENDPOINTS, 'endpointslices', 'ipaddresses', 'replicasets'],
  ...[
    'controllerrevisions',
    'jobs',
    'certificatesigningrequests',
    'volumeattachments',
    'csistoragecapacities',
  ],
]);

export function relationsOf({ resource, namespace, isNamespace }: ObjectKey, object: Fields): Relations {
  const { references = [], holds = [], versions = [] } = TYPES.get(resource)?.(object) ?? {};
  const within = isNamespace ? null : namespace;
  const owners = object.each('metadata.ownerReferences').map((owner): Reference => {
    const [kind = '', name = '', mark = '', apiVersion = ''] = ['kind', 'name', 'uid', 'apiVersion'].map(
      (path) => owner.texts(path)[0],
    );
    const group = apiVersion.slice(0, Math.max(0, apiVersion.indexOf('/')));
    return { role: 'owner', resource: { kind, group }, namespace: within, name, mark };
  });
  const [, group, plural] =
    /^(?!api(?:extensions|registration)\.k8s\.io\/)(.+\..+)\/(.+)$/.exec(resource) ?? [];
  const definition = named('definition', DEFINITIONS, group === undefined ? [] : [`${plural}.${group}`]).map(
    (reference) => ({ ...reference, mark: object.texts('apiVersion')[0]?.split('/')[1] ?? null }),
  );
  const inside = named('namespace', 'namespaces', within === null ? [] : [within]);
  return { references: [...references, ...inside, ...definition, ...owners], holds, versions };
}

/** The API group that a definition or an APIService is for. */
export const apiGroupOf = ({ name }: ObjectKey): string => name.slice(name.indexOf('.') + 1);

const RENAMED: Readonly<Record<string, string>> = {
  Node: NODES,
  Service: SERVICES,
  ReplicationController: 'controllers',
};

/** Whether objects of a kind can be stored as this resource. Only the start of a plural is regular. */
export const isOfKind = (resource: string, kind: string): boolean =>
  resource === RENAMED[kind] || resource.replace(/.*\//, '').startsWith(kind.toLowerCase().slice(0, -1));

function named(
  role: Role,
  resource: string,
  names: readonly string[],
  namespace: string | null = null,
): Reference[] {
  return names.map((name) => ({ role, resource, namespace, name, mark: null }));
}

/** Reads an `ObjectReference`. Without a UID it is only a reservation. The target goes with its namespace. */
function boundTo(role: Role, resource: string, [target]: readonly Fields[]): Reference[] {
  const [namespace = '', name = '', mark] = ['namespace', 'name', 'uid'].map(
    (path) => target?.texts(path)[0],
  );
  if (mark === undefined) return [];
  return [{ role, resource, namespace, name, mark }, ...named('namespace', 'namespaces', [namespace])];
}

function unique(what: string, object: Fields, ...paths: readonly string[]): string[] {
  const values = new Set(paths.flatMap((path) => object.texts(path)));
  return [...values].filter((value) => value !== 'None' && value !== '0').map((value) => `${what} ${value}`);
}
