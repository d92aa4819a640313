import { BOOKKEEPING_ANNOTATIONS, isSystemManager } from './authorship.ts';
import { isJsonObject, type JsonObject, objectsAt } from './exact-json.ts';
import type { ObjectKey } from './keys.ts';
import { isContainer } from './types.ts';

/* Takes out of an object what its cluster has assigned, so that kubectl can create it elsewhere. */

const ASSIGNED_METADATA = [
  'uid',
  'resourceVersion',
  'generation',
  'creationTimestamp',
  'deletionTimestamp',
  'deletionGracePeriodSeconds',
  'managedFields',
  'ownerReferences',
  'selfLink',
];

/** kubectl's own annotation names the former namespace, and `kubectl apply` writes it anew. */
const ASSIGNED_ANNOTATIONS = [
  ...BOOKKEEPING_ANNOTATIONS,
  'kubernetes.io/service-account.uid',
  'pv.kubernetes.io/bind-completed',
  'pv.kubernetes.io/bound-by-controller',
  'volume.kubernetes.io/selected-node',
];

const JOB_LABELS = ['controller-uid', 'batch.kubernetes.io/controller-uid'];

const SNAPSHOT_CONTENT = /^(group)?snapshot\.storage\.k8s\.io\/\w+ Volume(Group)?SnapshotContent$/;

/** These record what has happened, and ask for nothing. */
const RECORDS = ['v1 Event', 'events.k8s.io/v1 Event', 'coordination.k8s.io/v1 Lease'];

/** Whether an owner or Kubernetes itself makes the object again, or nobody needs it. */
export function isMadeByCluster(object: JsonObject): boolean {
  if (RECORDS.includes(typeOf(object))) return true;
  if (objectsAt(object, 'metadata.ownerReferences').length > 0) return true;

  const managers = objectsAt(object, 'metadata.managedFields');
  if (managers.length === 0) return isEmptyDefaultAccount(object);
  return managers.every(({ manager }) => isSystemManager(manager));
}

/** Every namespace gets this one. It has no fields, and so no manager. */
function isEmptyDefaultAccount(object: JsonObject): boolean {
  const { apiVersion: _, kind, metadata, ...fields } = object;
  const isDefault = kind === 'ServiceAccount' && isJsonObject(metadata) && metadata['name'] === 'default';
  return isDefault && Object.keys(fields).length === 0;
}

/** Helm acts on the namespace that is written inside such a record, wherever it finds the record. */
export function isHelmRecord(object: JsonObject): boolean {
  const [labels] = objectsAt(object, 'metadata.labels');
  return ['v1 Secret', 'v1 ConfigMap'].includes(typeOf(object)) && labels?.['owner'] === 'helm';
}

/** kubectl applies in order. Without its service account, a pod is refused and a token's Secret is deleted. */
export function comesFirst(object: ObjectKey): boolean {
  return isContainer(object) || object.resource === 'serviceaccounts';
}

/** Changes the object. */
export function removeAssigned(object: JsonObject, keepsNamespace: boolean): void {
  BY_TYPE.get(typeOf(object))?.(object);
  if (SNAPSHOT_CONTENT.test(typeOf(object))) retainSnapshot(object);

  delete object['status'];
  remove(object, 'metadata.annotations', ASSIGNED_ANNOTATIONS);
  remove(object, 'metadata', ASSIGNED_METADATA);
  if (!keepsNamespace) remove(object, 'metadata', ['namespace']);

  const { metadata } = object;
  if (isJsonObject(metadata) && Object.keys(metadata['annotations'] ?? {}).length === 0)
    delete metadata['annotations'];
}

const typeOf = ({ apiVersion, kind }: JsonObject): string => [apiVersion, kind].join(' ');

const BY_TYPE = new Map<string, (object: JsonObject) => void>([
  ['v1 Service', freeService],
  ['v1 PersistentVolumeClaim', (claim) => removeUnlessAsked(claim, 'volumeName')],
  ['v1 PersistentVolume', freeVolume],
  ['v1 Pod', freePod],
  ['v1 Secret', freeSecret],
  ['batch/v1 Job', freeJob],
]);

function freeService(service: JsonObject): void {
  const [spec = {}] = objectsAt(service, 'spec');
  if (spec['clusterIP'] !== 'None' && !isAsked(service, ['clusterIP']))
    remove(service, 'spec', ['clusterIP', 'clusterIPs']);
  removeUnlessAsked(service, 'healthCheckNodePort');

  for (const port of objectsAt(service, 'spec.ports'))
    if (!isNodePortAsked(service, port)) delete port['nodePort'];
}

export function isNodePortAsked(service: JsonObject, { port, protocol }: JsonObject): boolean {
  return isAsked(service, ['ports', `k:${JSON.stringify({ port, protocol })}`, 'nodePort']);
}

/** The disk is still the original's, so deleting the copy's claim must not erase it. */
function freeVolume(volume: JsonObject): void {
  remove(volume, 'spec.claimRef', ['uid', 'resourceVersion']);
  for (const spec of objectsAt(volume, 'spec')) spec['persistentVolumeReclaimPolicy'] = 'Retain';
}

function retainSnapshot(content: JsonObject): void {
  for (const spec of objectsAt(content, 'spec')) spec['deletionPolicy'] = 'Retain';
}

/** A new pod must not have the containers of `kubectl debug`. */
function freePod(pod: JsonObject): void {
  removeUnlessAsked(pod, 'nodeName');
  remove(pod, 'spec', ['ephemeralContainers']);
}

/** The new cluster issues a token of its own. */
function freeSecret(secret: JsonObject): void {
  if (secret['type'] === 'kubernetes.io/service-account-token')
    remove(secret, 'data', ['token', 'ca.crt', 'namespace']);
}

/** The selector has the Job's UID. */
function freeJob(job: JsonObject): void {
  if (objectsAt(job, 'spec')[0]?.['manualSelector'] === true) return;

  remove(job, 'spec', ['selector']);
  remove(job, 'metadata.labels', JOB_LABELS);
  remove(job, 'spec.template.metadata.labels', JOB_LABELS);
}

function removeUnlessAsked(object: JsonObject, name: string): void {
  if (!isAsked(object, [name])) remove(object, 'spec', [name]);
}

/** Whether `managedFields` show that a client has set this field of the spec. */
export function isAsked(object: JsonObject, path: readonly string[]): boolean {
  const ofClients = objectsAt(object, 'metadata.managedFields').filter(
    ({ manager }) => !isSystemManager(manager),
  );

  let sets = ofClients.flatMap((entry) => objectsAt(entry, 'fieldsV1.f:spec'));
  for (const step of path)
    sets = sets.map((set) => set[step.startsWith('k:') ? step : `f:${step}`]).filter(isJsonObject);
  return sets.length > 0;
}

function remove(object: JsonObject, path: string, names: readonly string[]): void {
  for (const parent of objectsAt(object, path)) for (const name of names) delete parent[name];
}
