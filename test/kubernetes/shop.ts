import { join } from 'node:path';
import { IMAGE, SERVE } from '../../scripts/kubernetes/image.ts';
import type { RandomStream } from '../sim/prng.ts';
import { curl, type PodTrial } from './pod-trial.ts';
import { CLAIM } from './random-cluster.ts';

/* A namespace with one application of each kind, and what a customer would see of them. */

export const APPLICATIONS = ['web', 'db', 'agent'] as const;
export type Application = (typeof APPLICATIONS)[number];

interface EndpointSlice {
  readonly endpoints:
    | readonly {
        readonly addresses: readonly string[];
        readonly conditions: { readonly ready?: boolean };
        readonly nodeName: string;
        readonly targetRef: { readonly name: string; readonly uid: string };
      }[]
    | null;
}

/** `import` is a Job that never ends, and `migrate` is one that ends at once. */
export async function createShop(trial: PodTrial, namespace: string, random: RandomStream): Promise<void> {
  const object = (apiVersion: string, kind: string, name: string, rest: object): object => ({
    apiVersion,
    kind,
    metadata: { name, namespace },
    ...rest,
  });
  const template = (app: string, container: object, spec: object = {}): object => ({
    metadata: { labels: { app } },
    spec: {
      terminationGracePeriodSeconds: 1,
      containers: [{ name: 'main', image: IMAGE, ...container }],
      ...spec,
    },
  });
  const server = (kind: string, app: Application, spec: object, container: object = {}): object => {
    const serving = {
      command: SERVE,
      readinessProbe: { tcpSocket: { port: 80 }, periodSeconds: 1, timeoutSeconds: 5 },
    };
    const pods = {
      selector: { matchLabels: { app } },
      template: template(app, { ...serving, ...container }),
    };
    return object('apps/v1', kind, app, { spec: { ...pods, ...spec } });
  };
  const job = (name: string, command: readonly string[]): object =>
    object('batch/v1', 'Job', name, {
      spec: { template: template(name, { command }, { restartPolicy: 'Never' }) },
    });

  const volume = {
    capacity: { storage: '1Gi' },
    accessModes: CLAIM.accessModes,
    hostPath: { path: join(trial.etcd.directory, namespace), type: 'DirectoryOrCreate' },
    claimRef: { namespace, name: 'data-db-0' },
  };
  const claims = {
    volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: CLAIM }],
    persistentVolumeClaimRetentionPolicy: { whenDeleted: random.pick(['Delete', 'Retain']) },
  };

  await trial.create(
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } },
    { apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name: namespace }, spec: volume },
    { apiVersion: 'rbac.authorization.k8s.io/v1', kind: 'ClusterRole', metadata: { name: namespace } },
    object('v1', 'Secret', 'password', { stringData: { value: 'old' } }),
    ...APPLICATIONS.map((app) =>
      object('v1', 'Service', app, { spec: { selector: { app }, ports: [{ port: 80 }] } }),
    ),
    server('Deployment', 'web', { replicas: random.integer(1, 2) }),
    server('StatefulSet', 'db', claims, { volumeMounts: [{ name: 'data', mountPath: '/data' }] }),
    server('DaemonSet', 'agent', {}),
    job('import', ['sleep', '99999']),
    job('migrate', ['true']),
  );
}

/** The UIDs of the pods that answer with their own name at a ready endpoint of the application's Service. */
export async function answering(trial: PodTrial, namespace: string, app: Application): Promise<string[]> {
  const path = `/apis/discovery.k8s.io/v1/namespaces/${namespace}/endpointslices`;
  const { items } = await trial
    .api()
    .json<{ items: EndpointSlice[] }>('GET', `${path}?labelSelector=kubernetes.io/service-name=${app}`);

  const uids = new Set<string>();
  for (const { addresses, conditions, nodeName, targetRef } of items.flatMap(
    ({ endpoints }) => endpoints ?? [],
  )) {
    const answer = conditions.ready ? await curl(nodeName, addresses[0] ?? '').catch(() => null) : null;
    if (answer === targetRef.name) uids.add(targetRef.uid);
  }
  return [...uids];
}

/** Makes a write, waits until it is archived, and returns its revision. */
export async function archived(trial: PodTrial): Promise<string> {
  const lease = { metadata: { generateName: 'moment-' } };
  const path = '/apis/coordination.k8s.io/v1/namespaces/default/leases';
  const { metadata } = await trial.api().json<{ metadata: { resourceVersion: string } }>('POST', path, lease);
  await trial.etcd.awaitArchived(BigInt(metadata.resourceVersion));
  return metadata.resourceVersion;
}
