/*
 * kube-apiserver stores an object below its `--etcd-prefix`, at RESOURCE/NAME or RESOURCE/NAMESPACE/NAME. RESOURCE has
 * two segments for Services and Endpoints, and for resources that are stored with their API group, which has a dot.
 * An aggregated server usually adds a segment with a dot to the prefix, as Kubernetes' sample server does.
 */

export const ETCD_PREFIX_DEFAULT = '/registry';

export interface ObjectKey {
  readonly key: string;
  readonly etcdPrefix: string;
  readonly resource: string;
  readonly name: string;
  /** The namespace that contains the object or that the object is, or `null` for another cluster-wide object. */
  readonly namespace: string | null;
  readonly isNamespace: boolean;
}

const OBJECT =
  /^(?:\/[^/.]*\.[^/]*(?=\/[^/]*\.))?\/((?:services|[^/.]*\.[^/]*)\/[^/]+|[^/.]+)(?:\/([^/]+))?\/([^/]+)$/;

/** Returns `null` unless this is the key of an object below one of the prefixes. */
export function objectKeyOf(key: Buffer, etcdPrefixes: readonly string[]): ObjectKey | null {
  const text = key.toString();
  // One control plane's prefix may lie below another's.
  const [etcdPrefix] = etcdPrefixes
    .filter((each) => text.startsWith(`${each}/`))
    .sort((a, b) => b.length - a.length);
  if (etcdPrefix === undefined) return null;

  const [, resource, namespace = null, name] = OBJECT.exec(text.slice(etcdPrefix.length)) ?? [];
  if (resource === undefined || name === undefined) return null;
  const isNamespace = resource === 'namespaces' && namespace === null;
  return { key: text, etcdPrefix, resource, name, namespace: isNamespace ? name : namespace, isNamespace };
}

export const namespaceKeyOf = (etcdPrefix: string, name: string): Buffer =>
  Buffer.from(`${etcdPrefix}/namespaces/${name}`);

/** Matches the keys that a control plane renews every few seconds. */
const HEARTBEAT = /^(.*)\/(?:masterleases|leases\/kube-system)\/[^/]+$/s;

/** Returns the `--etcd-prefix` of the control plane that writes this key regularly, or `null` for any other key. */
export const etcdPrefixIn = (key: Buffer): string | null => HEARTBEAT.exec(key.toString())?.[1] ?? null;
