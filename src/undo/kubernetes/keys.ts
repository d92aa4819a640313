/*
 * kube-apiserver stores an object below its `--etcd-prefix`, at RESOURCE/NAME or RESOURCE/NAMESPACE/NAME. RESOURCE has
 * two segments for Services and Endpoints, and for resources that are stored with their API group, which has a dot.
 * An aggregated server usually adds a segment with a dot to the prefix, as Kubernetes' sample server does.
 */

export const ETCD_PREFIX_DEFAULT = '/registry';

/** The key below a prefix with which our package's control plane claims it. */
export const CLAIM_NAME = 'etcd-mesos-claim';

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
  const etcdPrefix = findPrefixOf(text, etcdPrefixes);
  if (etcdPrefix === null) return null;

  const [, resource, namespace = null, name] = OBJECT.exec(text.slice(etcdPrefix.length)) ?? [];
  if (resource === undefined || name === undefined) return null;
  const isNamespace = resource === 'namespaces' && namespace === null;
  return { key: text, etcdPrefix, resource, name, namespace: isNamespace ? name : namespace, isNamespace };
}

/** One control plane's prefix may lie below another's, so the longest counts. */
function findPrefixOf(key: string, etcdPrefixes: readonly string[]): string | null {
  let found: string | null = null;
  for (const prefix of etcdPrefixes) {
    const isAbove = key[prefix.length] === '/' && key.startsWith(prefix);
    if (isAbove && prefix.length >= (found?.length ?? 0)) found = prefix;
  }
  return found;
}

export const namespaceKeyOf = (etcdPrefix: string, name: string): Buffer =>
  Buffer.from(`${etcdPrefix}/namespaces/${name}`);

/** Matches the keys that a control plane renews every few seconds. */
const HEARTBEAT = /\/(?:masterleases|leases\/kube-system)\/[^/]+$/;

/** Returns the `--etcd-prefix` of the control plane that writes this key regularly, or `null` for any other key. */
export function etcdPrefixIn(key: Buffer): string | null {
  const text = key.toString();
  const end = text.search(HEARTBEAT);
  return end < 0 ? null : text.slice(0, end);
}
