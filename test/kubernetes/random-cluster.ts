import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PHASE_MS_MAX } from '../production/trial.ts';
import type { RandomStream } from '../sim/prng.ts';
import { until } from '../wait.ts';
import type { KubeClient } from './kube-client.ts';

type Body = Readonly<Record<string, object>>;

/** An object that a user has made. */
export interface Made {
  readonly kind: Kind;
  readonly namespace: string | null;
  readonly name: string;
  readonly uid: string;
  /** In Kubernetes' API. */
  readonly path: string;
  /** In etcd, below the prefix. */
  readonly key: string;
  readonly body: Body;
}

export interface KubeObject {
  readonly metadata: {
    readonly uid: string;
    readonly resourceVersion: string;
    readonly deletionTimestamp?: string;
  };
  readonly data?: object;
  readonly spec?: object;
  readonly status?: { readonly phase?: string };
}

const SNAPSHOTS = 'snapshot.storage.k8s.io';
/** The API version, the plural, and the resource in a key if it is not the plural. */
const KINDS = {
  Namespace: ['v1', 'namespaces'],
  Node: ['v1', 'nodes', 'minions'],
  Pod: ['v1', 'pods'],
  Secret: ['v1', 'secrets'],
  ConfigMap: ['v1', 'configmaps'],
  Service: ['v1', 'services', 'services/specs'],
  PersistentVolume: ['v1', 'persistentvolumes'],
  PersistentVolumeClaim: ['v1', 'persistentvolumeclaims'],
  Deployment: ['apps/v1', 'deployments'],
  StatefulSet: ['apps/v1', 'statefulsets'],
  ClusterRole: ['rbac.authorization.k8s.io/v1', 'clusterroles'],
  CustomResourceDefinition: [
    'apiextensions.k8s.io/v1',
    'customresourcedefinitions',
    'apiextensions.k8s.io/customresourcedefinitions',
  ],
  Widget: ['example.com/v1', 'widgets', 'example.com/widgets'],
  VolumeSnapshot: [`${SNAPSHOTS}/v1`, 'volumesnapshots', `${SNAPSHOTS}/volumesnapshots`],
  VolumeSnapshotContent: [`${SNAPSHOTS}/v1`, 'volumesnapshotcontents', `${SNAPSHOTS}/volumesnapshotcontents`],
} as const;
export type Kind = keyof typeof KINDS;

/** @param id the name, after the namespace and a slash if there is one */
export async function make(
  api: KubeClient,
  kind: Kind,
  id: string,
  body: Body = {},
  owner?: Made,
): Promise<Made> {
  const [apiVersion, plural, resource = plural] = KINDS[kind];
  const [name = '', namespace = null] = id.split('/').reverse();
  const list = `/${apiVersion === 'v1' ? 'api' : 'apis'}/${apiVersion}${namespace ? `/namespaces/${namespace}` : ''}/${plural}`;
  const ownerReferences = owner && [
    { apiVersion: KINDS[owner.kind][0], kind: owner.kind, name: owner.name, uid: owner.uid },
  ];
  const { metadata } = await until(`${kind} ${id} to be created`, PHASE_MS_MAX, () =>
    api.json<KubeObject>('POST', list, {
      apiVersion,
      kind,
      ...body,
      metadata: { ...body['metadata'], name, ownerReferences },
    }),
  );
  return {
    kind,
    namespace,
    name,
    uid: metadata.uid,
    path: `${list}/${name}`,
    key: `${resource}/${id}`,
    body,
  };
}

/** Returns `null` if there is no such object. */
export async function read(api: KubeClient, path: string): Promise<KubeObject | null> {
  const { status, text } = await api.request('GET', path);
  if (status !== 200 && status !== 404) throw new Error(`GET ${path}: ${status} ${text}`);
  return status === 404 ? null : (JSON.parse(text) as KubeObject);
}

export interface Volume {
  readonly object: Made;
  /** Kubernetes removes this file when it erases the volume. */
  readonly file: string;
  readonly claimPath: string;
  readonly claimKey: string;
  readonly isRetained: boolean;
}

export const CLAIM = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
export const POD = { containers: [{ name: 'c', image: 'none' }], terminationGracePeriodSeconds: 0 };

/**
 * Makes a volume with data, which is reserved for a claim.
 * @param directory the controller manager erases only what lies below /tmp
 */
export async function makeVolume(
  api: KubeClient,
  directory: string,
  {
    namespace,
    claim,
    isRetained,
  }: { readonly namespace: string; readonly claim: string; readonly isRetained: boolean },
): Promise<Volume> {
  const path = join(directory, `${namespace}-${claim}`);
  mkdirSync(path);
  writeFileSync(join(path, 'data'), 'the only copy');

  const spec = {
    capacity: { storage: '1Gi' },
    accessModes: CLAIM.accessModes,
    hostPath: { path },
    claimRef: { namespace, name: claim },
    persistentVolumeReclaimPolicy: isRetained ? 'Retain' : 'Delete',
  };
  return {
    object: await make(api, 'PersistentVolume', `${namespace}-${claim}`, { spec }),
    file: join(path, 'data'),
    claimPath: `/api/v1/namespaces/${namespace}/persistentvolumeclaims/${claim}`,
    claimKey: `persistentvolumeclaims/${namespace}/${claim}`,
    isRetained,
  };
}

/** The body of a definition whose objects may have any fields. */
export function definitionOf(group: string, kind: string, plural: string, scope = 'Namespaced'): Body {
  const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
  const versions = [{ name: 'v1', served: true, storage: true, schema }];
  const annotations = { 'api-approved.kubernetes.io': 'unapproved, for a test' };
  return { spec: { group, scope, names: { plural, kind }, versions }, metadata: { annotations } };
}

/**
 * Fills a cluster with objects that refer to each other. The first namespace has an owner, and a volume whose policy
 * is `Delete`.
 * @param directory for the volumes
 */
export async function buildCluster(api: KubeClient, random: RandomStream, directory: string) {
  const [made, volumes]: [Made[], Volume[]] = [[], []];
  const add = async (kind: Kind, id: string, body?: Body, owner?: Made): Promise<Made> => {
    const object = await make(api, kind, id, body, owner);
    made.push(object);
    return object;
  };
  const addVolume = async (namespace: string, claim: string, isRetained: boolean): Promise<void> => {
    const volume = await makeVolume(api, directory, { namespace, claim, isRetained });
    made.push(volume.object);
    volumes.push(volume);
  };
  for (const kind of ['Widget', 'VolumeSnapshot', 'VolumeSnapshotContent'] as const) {
    const [apiVersion, plural] = KINDS[kind];
    const [group = ''] = apiVersion.split('/');
    const scope = kind.endsWith('Content') ? 'Cluster' : 'Namespaced';
    await add('CustomResourceDefinition', `${plural}.${group}`, definitionOf(group, kind, plural, scope));
  }
  await add('Node', 'worker');
  const tenant = await add('ClusterRole', 'tenant');
  for (const [at, ns] of ['red', 'blue', 'green'].slice(0, random.integer(2, 3)).entries()) {
    await add('Namespace', ns, {}, at === 0 || random.chance(0.3) ? tenant : undefined);
    const widget = await add('Widget', `${ns}/widget`);
    const config = await add(
      'ConfigMap',
      `${ns}/config`,
      { data: { a: 'old' } },
      random.pick([widget, undefined]),
    );
    await add('Secret', `${ns}/password`, { stringData: { a: 'old' } }, random.pick([config, undefined]));
    const ports = [{ port: 80, nodePort: 32_010 + at }];
    await add('Service', `${ns}/web`, { spec: { type: 'NodePort', clusterIP: `10.96.0.${10 + at}`, ports } });
    const pods = (app: string) => ({
      selector: { matchLabels: { app } },
      template: { metadata: { labels: { app } }, spec: POD },
    });
    await add('Deployment', `${ns}/web`, { spec: { replicas: random.integer(1, 2), ...pods('web') } });
    await add('Pod', `${ns}/bare`, {
      spec: { ...POD, nodeName: 'worker', tolerations: [{ operator: 'Exists' }] },
    });
    await addVolume(ns, 'data-db-0', at > 0 && random.chance(0.5));
    const claims = {
      volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: CLAIM }],
      persistentVolumeClaimRetentionPolicy: { whenDeleted: random.pick(['Delete', 'Retain']) },
    };
    await add(
      'StatefulSet',
      `${ns}/db`,
      { spec: { ...pods('db'), ...claims } },
      random.pick([widget, undefined]),
    );
    if (random.chance(0.3)) continue;
    await addVolume(ns, 'files', random.chance(0.5));
    await add('PersistentVolumeClaim', `${ns}/files`, { spec: CLAIM }, random.pick([config, undefined]));
    const { name, uid } = await add('VolumeSnapshot', `${ns}/nightly`);
    const spec = { deletionPolicy: 'Delete', volumeSnapshotRef: { namespace: ns, name, uid } };
    await add('VolumeSnapshotContent', `${ns}-nightly`, { spec });
  }
  for (const { claimPath } of volumes)
    await until(
      `${claimPath} to be bound`,
      PHASE_MS_MAX,
      async () => (await read(api, claimPath))?.status?.phase === 'Bound',
    );
  return { made, volumes };
}
