/* Kubernetes objects as JSON, which kube-apiserver stores as it does protobuf. */

export const at = (path: string): string => `/registry/${path}`;

/** @param owners each as `Kind/name/uid`, optionally after an API version and a space */
export function object(
  uid: string,
  owners: readonly string[] = [],
  rest: object = {},
  metadata: object = {},
): string {
  const ownerReferences = owners.map((owner) => {
    const [text = '', apiVersion = 'v1'] = owner.split(' ').reverse();
    const [kind, name, ownerUid = name] = text.split('/');
    return { apiVersion, kind, name, uid: ownerUid };
  });
  return JSON.stringify({ metadata: { uid, ownerReferences, ...metadata }, ...rest });
}

export const terminating = (uid: string, owners: readonly string[] = [], rest: object = {}): string =>
  object(uid, owners, rest, { deletionTimestamp: '2026-03-01T09:30:00Z' });

export const boundTo = (claim: string, uid = claim, policy = 'Delete'): object => ({
  spec: { claimRef: { namespace: 'shop', name: claim, uid }, persistentVolumeReclaimPolicy: policy },
});

/** The control character keeps a text with colons from being read as a part of the key's name. */
export const encrypted = (text: string, key = 'one'): string => `k8s:enc:aescbc:v1:${key}:\x01${text}`;

export const helmRelease = (status: string): string =>
  object('release', [], {}, { labels: { owner: 'helm', status } });

/** JSON text with so many levels. */
export const nested = (depth: number, open = '{"a":', close = '}'): string =>
  `${open.repeat(depth)}1${close.repeat(depth)}`;
