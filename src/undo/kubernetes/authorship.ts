import type { Fields } from './fields.ts';
import { COUNTERS } from './generations.ts';
import type { ObjectKey } from './keys.ts';
import { hasStatus } from './kinds.ts';

/*
 * Tells what somebody has asked for from what Kubernetes has added. The log has no value from before a write, but each
 * value has `managedFields`, which say who last wrote which fields, and when.
 */

export interface Authorship {
  /** A checksum of the labels, the annotations, and all outside the metadata and the status. */
  readonly content: number;
  /** Checksums of the `managedFields` of clients, and of those of Kubernetes and of the status. `0` if there are none. */
  readonly byClients: number;
  readonly bySystem: number;
  /** The latest time in the `managedFields`, and in those of `byClients` and `bySystem`. */
  readonly writtenMs: number;
  readonly clientWrittenMs: number;
  readonly systemWrittenMs: number;
  /** Whether Kubernetes was the last to set the replicas. That entry has no time. */
  readonly isAutoscaled: boolean;
  /** `0` for a kind that has none. */
  readonly generation: number;
}

/** kubectl's own annotation repeats the whole object, with a Secret's data. */
export const BOOKKEEPING_ANNOTATIONS = [...COUNTERS, 'kubectl.kubernetes.io/last-applied-configuration'];

const SYSTEM_MANAGER =
  /^(kube-(apiserver|controller-manager|scheduler)|kubelet|k3s|clusterrole-aggregation-controller|api-priority-and-fairness.*)$/;

export function isSystemManager(manager: unknown): boolean {
  return typeof manager === 'string' && SYSTEM_MANAGER.test(manager);
}

export function readAuthorship(object: ObjectKey, stored: Fields): Authorship {
  let content = stored.checksum(0, hasStatus(object) ? ['metadata', 'status'] : ['metadata']);
  for (const label of stored.each('metadata.labels')) content = label.checksum(content);
  // Annotations are one object in JSON, and a list of pairs in protobuf.
  for (const annotation of stored.each('metadata.annotations'))
    if (!BOOKKEEPING_ANNOTATIONS.includes(annotation.texts('key')[0] ?? ''))
      content = annotation.checksum(content, BOOKKEEPING_ANNOTATIONS);

  const generation = Number(stored.texts('metadata.generation')[0] ?? 0);
  const times = { writtenMs: 0, clientWrittenMs: 0, systemWrittenMs: 0 };
  const found = { content, byClients: 0, bySystem: 0, ...times, isAutoscaled: false, generation };
  for (const entry of stored.each('metadata.managedFields')) {
    const timeMs = entry.timeMs('time') ?? 0;
    found.writtenMs = Math.max(found.writtenMs, timeMs);

    const [subresource] = entry.texts('subresource');
    if (subresource === 'status' || isSystemManager(entry.texts('manager')[0])) {
      found.isAutoscaled ||= subresource === 'scale';
      found.bySystem = entry.checksum(found.bySystem);
      found.systemWrittenMs = Math.max(found.systemWrittenMs, timeMs);
    } else {
      found.byClients = entry.checksum(found.byClients);
      found.clientWrittenMs = Math.max(found.clientWrittenMs, timeMs);
    }
  }
  return found;
}

/** kube-apiserver moves an object's generation and times forward. Whoever writes an old value takes them back. */
export function isOlder(value: Authorship, other: Authorship): boolean {
  if (value.generation < other.generation) return true;
  return value.writtenMs < other.writtenMs && value.clientWrittenMs <= other.clientWrittenMs;
}

/** Whether the write that followed `earlier` has renewed a time of Kubernetes or of the status, and none of a client. */
export function isRenewedBySystem(later: Authorship, earlier: Authorship): boolean {
  return later.systemWrittenMs > earlier.systemWrittenMs && later.clientWrittenMs <= earlier.clientWrittenMs;
}

/** Whether clients have asked for the same in both values, at the same times. */
export function isRepeated(value: Authorship, other: Authorship): boolean {
  return value.content === other.content && value.byClients === other.byClients;
}
