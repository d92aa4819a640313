import { JOB_ENDS, POD_ENDS } from './effects.ts';
import { isJsonObject, type Json, type JsonObject, objectsAt } from './exact-json.ts';
import { isAsked, isNodePortAsked } from './export.ts';
import type { ObjectKey } from './keys.ts';
import { API_SERVICES, CLAIMS, CONTENTS, DEFINITIONS, NODES, SERVICES, VOLUMES } from './types.ts';

/* What the copy of an object would do to the original when it is applied, or deleted again (rule D7). */

export type Harm =
  /** It leads to the original's disk or snapshot. */
  | 'storage'
  /** It asks for a host name, an address or a port by which clients reach the original. */
  | 'address'
  /** It stands for a machine, which a cloud's controller would take over. */
  | 'machine'
  /** Its work is done, and only the status says so. */
  | 'finished'
  /** It does the original's work a second time, again and again. */
  | 'scheduled'
  /** A finalizer shows that its operator removes something when it is deleted. */
  | 'finalizer';

type Judge = (object: JsonObject) => Harm | null;

const GATEWAY_KINDS = [
  'gateways',
  'listenersets',
  'grpcroutes',
  'httproutes',
  'tcproutes',
  'tlsroutes',
  'udproutes',
];

const ALWAYS: readonly (readonly [Harm, readonly string[]])[] = [
  [
    'storage',
    [
      VOLUMES,
      CONTENTS,
      'volumeattachments',
      'snapshot.storage.k8s.io/volumesnapshots',
      'groupsnapshot.storage.k8s.io/volumegroupsnapshots',
      'groupsnapshot.storage.k8s.io/volumegroupsnapshotcontents',
    ],
  ],
  ['address', ['ingress', ...GATEWAY_KINDS.map((plural) => `gateway.networking.k8s.io/${plural}`)]],
  ['machine', [NODES]],
  ['finished', ['certificatesigningrequests', 'storageversionmigrations']],
];

const BY_RESOURCE = new Map<string, Judge>([
  [CLAIMS, (claim) => (isAsked(claim, ['volumeName']) || has(claim, 'spec', 'selector') ? 'storage' : null)],
  [SERVICES, (service) => (asksForAddress(service) ? 'address' : null)],
  ['pods', (pod) => (hasEnded(pod) ? 'finished' : judgePods(pod, 'spec'))],
  ['jobs', (job) => (hasDoneWork(job) ? 'finished' : judgeWorkload(job))],
  ['cronjobs', (cronJob) => (isSuspended(cronJob) ? null : 'scheduled')],
  ['statefulsets', (set) => (choosesVolumes(set) ? 'storage' : judgeWorkload(set))],
  ['deployments', judgeWorkload],
  ['daemonsets', judgeWorkload],
  ['replicasets', judgeWorkload],
  ['controllers', judgeWorkload],
]);

/** These volumes are made for the pod, or of objects in its namespace. */
const OWN_VOLUMES = [
  'configMap',
  'downwardAPI',
  'emptyDir',
  'ephemeral',
  'gitRepo',
  'image',
  'persistentVolumeClaim',
  'projected',
  'secret',
];

/** With it, ExternalDNS points a name at a Service of any type. */
const DNS_ANNOTATION = /^external-dns\.[\w.]+\/(internal-)?hostname$/;

/** Returns `null` if a copy is not known to do harm. The object must still have its status and `managedFields`. */
export function findHarm({ resource }: ObjectKey, object: JsonObject): Harm | null {
  const always = ALWAYS.find(([, resources]) => resources.includes(resource));
  if (always !== undefined) return always[0];

  const isCustom = resource.includes('.') && resource !== DEFINITIONS && resource !== API_SERVICES;
  if (isCustom) return has(object, 'metadata', 'finalizers') ? 'finalizer' : null;
  return BY_RESOURCE.get(resource)?.(object) ?? null;
}

/** Whether the copy of a Job or a pod starts at once. */
export function startsWork({ resource }: ObjectKey, object: JsonObject): boolean {
  return resource === 'pods' || (resource === 'jobs' && !isSuspended(object));
}

function asksForAddress(service: JsonObject): boolean {
  const [spec = {}] = objectsAt(service, 'spec');
  const [annotations = {}] = objectsAt(service, 'metadata.annotations');

  // Each cloud has its own annotations that choose an existing address or load balancer.
  if (spec['type'] === 'LoadBalancer' || isSet(spec['externalIPs'])) return true;
  if (Object.keys(annotations).some((name) => DNS_ANNOTATION.test(name))) return true;

  if (spec['clusterIP'] !== 'None' && isSet(spec['clusterIP']) && isAsked(service, ['clusterIP']))
    return true;
  return objectsAt(spec, 'ports').some((port) => isSet(port['nodePort']) && isNodePortAsked(service, port));
}

function hasEnded(pod: JsonObject): boolean {
  return objectsAt(pod, 'status').some(({ phase }) => typeof phase === 'string' && POD_ENDS.has(phase));
}

/** A Job that goes on may have finished some of its completions. */
function hasDoneWork(job: JsonObject): boolean {
  const isEnd = ({ type, status }: JsonObject): boolean =>
    status === 'True' && typeof type === 'string' && JOB_ENDS.has(type);
  return has(job, 'status', 'succeeded') || objectsAt(job, 'status.conditions').some(isEnd);
}

function isSuspended(object: JsonObject): boolean {
  return has(object, 'spec', 'suspend');
}

function choosesVolumes(set: JsonObject): boolean {
  return ['volumeName', 'selector'].some((name) => has(set, 'spec.volumeClaimTemplates.spec', name));
}

function judgeWorkload(workload: JsonObject): Harm | null {
  return judgePods(workload, 'spec.template.spec');
}

function judgePods(object: JsonObject, path: string): Harm | null {
  const [spec = {}] = objectsAt(object, path);
  const containers = [...objectsAt(spec, 'initContainers'), ...objectsAt(spec, 'containers')];

  const mounts = containers.flatMap((container) => [
    ...objectsAt(container, 'volumeMounts'),
    ...objectsAt(container, 'volumeDevices'),
  ]);
  const written = new Set(mounts.filter(({ readOnly }) => readOnly !== true).map(({ name }) => name));
  if (objectsAt(spec, 'volumes').some((volume) => written.has(volume['name']) && isShared(volume)))
    return 'storage';

  const usesHostPorts =
    isSet(spec['hostNetwork']) || containers.some((each) => has(each, 'ports', 'hostPort'));
  return usesHostPorts ? 'address' : null;
}

/** Whether a pod's volume is writable storage that every copy of the pod reaches too, such as `nfs` or `hostPath`. */
function isShared(volume: JsonObject): boolean {
  return Object.entries(volume).some(
    ([type, source]) => isJsonObject(source) && !OWN_VOLUMES.includes(type) && source['readOnly'] !== true,
  );
}

function has(object: JsonObject, path: string, name: string): boolean {
  return objectsAt(object, path).some((parent) => isSet(parent[name]));
}

function isSet(value: Json | undefined): boolean {
  return Array.isArray(value) ? value.length > 0 : Boolean(value);
}
