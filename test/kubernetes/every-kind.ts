/* An object of each kind that Kubernetes serves by default and does not make itself. */

export interface Manifest {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: object;
}

/** Texts that YAML reads as something else, or that would act on a terminal. */
export const ODD_TEXTS: Readonly<Record<string, string>> = Object.fromEntries(
  [
    ...['no', 'on', 'y', '~', '', '0644', '0o17', '1e3', '1_000', '1:30', '2027-01-05', '=', '<<', '.inf'],
    ...['0X1F', '0B1', '0O7', '-0o17', '0b-1', '1e1_0', '+_1', ' \n', '\n  \n'],
    ...[' lead', 'two\nlines\n\n', '\n indented', 'tab\t\r\n', '--- \n...', '# a', '\u001b[2J\0\u009b'],
    ...['\u202eabc\u2028\ufeff', 'ü😀\u{e0041}'],
  ].map((text, index) => [index === 0 ? '__proto__' : String(index), text]),
);

const labels = { app: 'web' };
const container = {
  name: 'main',
  image: 'box:1',
  resources: { limits: { cpu: '500m' } },
  readinessProbe: { httpGet: { port: 'http' } },
};
const template = {
  metadata: { labels },
  spec: { containers: [container], automountServiceAccountToken: false },
};
const pods = { selector: { matchLabels: labels }, template };
const jobTemplate = { spec: { template: { spec: { ...template.spec, restartPolicy: 'Never' } } } };
const claim = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind: 'Role', name: 'web' };
const devices = { devices: { requests: [{ name: 'gpu', exactly: { deviceClassName: 'web' } }] } };
const hook = {
  name: 'hook.example.com',
  clientConfig: { url: 'https://hook.invalid' },
  sideEffects: 'None',
  admissionReviewVersions: ['v1'],
};
const rule = { apiGroups: ['example.org'], apiVersions: ['*'], operations: ['*'], resources: ['*'] };
const version = {
  served: true,
  subresources: { status: {} },
  additionalPrinterColumns: [{ name: 'Size', type: 'integer', jsonPath: '.spec.size' }],
  schema: { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } },
};
const REQUEST = `-----BEGIN CERTIFICATE REQUEST-----
MIGNMEECAQAwDjEMMAoGA1UEAwwDd2ViMCowBQYDK2VwAyEAZkZSjtA6ENHp/IPY
Jdwl9u+QaurRjl4xbfv47LcPBkSgADAFBgMrZXADQQB6Pwst4ETwYCG0sCJsriGy
lrObs74THkbNS7INNGDIIZcfUf0oopS/nGSy6tdlZSdarsLbDmskmUBFv88dHjwJ
-----END CERTIFICATE REQUEST-----
`;

/** @param type such as `apps/v1 Deployment` */
function object(type: string, rest: object = {}, name = 'web'): Manifest {
  const [apiVersion = '', kind = ''] = type.split(' ');
  return { apiVersion, kind, metadata: { name, namespace: 'shop' }, ...rest };
}

function definition(kind: string, versions: readonly object[]): Manifest {
  const plural = `${kind.toLowerCase()}s`;
  const spec = { group: 'example.com', scope: 'Namespaced', names: { kind, plural }, versions };
  return object('apiextensions.k8s.io/v1 CustomResourceDefinition', { spec }, `${plural}.example.com`);
}

export const EVERY_KIND: readonly Manifest[] = [
  object('v1 Namespace', {}, 'shop'),
  definition('Gadget', [{ ...version, name: 'v1', storage: true }]),
  definition('Widget', [
    { ...version, name: 'v1', storage: true },
    { name: 'v2', served: false, storage: false, schema: { openAPIV3Schema: { type: 'object' } } },
  ]),
  object('example.com/v1 Gadget', { spec: { size: 1.5 } }),
  object('example.com/v1 Widget'),
  object('v1 ConfigMap', { data: ODD_TEXTS, binaryData: { bytes: 'AP8=' } }, 'odd'),
  object('v1 Secret', { stringData: { password: 'hunter2', empty: '' } }),
  object('v1 ServiceAccount', {}, 'robot'),
  object('v1 Service', { spec: { type: 'NodePort', selector: labels, ports: [{ port: 80 }] } }),
  object('v1 LimitRange', { spec: { limits: [{ type: 'Container', max: { cpu: '2' } }] } }),
  object('v1 ResourceQuota', { spec: { hard: { 'count/secrets': '100' } } }),
  object('v1 Node', { spec: { taints: [{ key: 'test', effect: 'NoSchedule' }] } }),
  object('v1 PersistentVolume', {
    spec: { accessModes: claim.accessModes, capacity: { storage: '1Gi' }, hostPath: { path: '/data' } },
  }),
  object('v1 PodTemplate', { template }),
  object('v1 ReplicationController', { spec: { replicas: 0, template } }),
  object('apps/v1 Deployment', { spec: pods }),
  object('apps/v1 DaemonSet', { spec: pods }),
  object(
    'apps/v1 StatefulSet',
    { spec: { ...pods, volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claim }] } },
    'db',
  ),
  object('batch/v1 Job', jobTemplate),
  object('batch/v1 CronJob', { spec: { schedule: '@yearly', jobTemplate } }),
  object('autoscaling/v2 HorizontalPodAutoscaler', {
    spec: { maxReplicas: 2, scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name: 'web' } },
  }),
  object('policy/v1 PodDisruptionBudget', { spec: { minAvailable: '50%', selector: {} } }),
  object('networking.k8s.io/v1 Ingress', {
    spec: { defaultBackend: { service: { name: 'web', port: { number: 80 } } } },
  }),
  object('networking.k8s.io/v1 IngressClass', { spec: { controller: 'example.com/web' } }),
  object('networking.k8s.io/v1 NetworkPolicy', { spec: { podSelector: {}, ingress: [{}] } }),
  object('rbac.authorization.k8s.io/v1 Role'),
  object('rbac.authorization.k8s.io/v1 RoleBinding', { roleRef }),
  object('rbac.authorization.k8s.io/v1 ClusterRole'),
  object('rbac.authorization.k8s.io/v1 ClusterRoleBinding', { roleRef: { ...roleRef, kind: 'ClusterRole' } }),
  object('node.k8s.io/v1 RuntimeClass', { handler: 'web' }),
  object('certificates.k8s.io/v1 CertificateSigningRequest', {
    spec: { request: btoa(REQUEST), signerName: 'example.com/web', usages: ['client auth'] },
  }),
  object('storage.k8s.io/v1 StorageClass', { provisioner: 'example.com/web' }),
  object('storage.k8s.io/v1 CSIDriver', { spec: {} }),
  object('storage.k8s.io/v1 CSINode', { spec: { drivers: [] } }),
  object('storage.k8s.io/v1 CSIStorageCapacity', { storageClassName: 'web' }),
  object('storage.k8s.io/v1 VolumeAttributesClass', { driverName: 'web', parameters: { iops: '3' } }),
  object('storage.k8s.io/v1 VolumeAttachment', {
    spec: { attacher: 'web', nodeName: 'web', source: { persistentVolumeName: 'web' } },
  }),
  object('resource.k8s.io/v1 DeviceClass', { spec: {} }),
  object('resource.k8s.io/v1 ResourceClaim', { spec: devices }),
  object('resource.k8s.io/v1 ResourceClaimTemplate', { spec: { spec: devices } }),
  object('resource.k8s.io/v1 ResourceSlice', {
    spec: {
      driver: 'example.com',
      allNodes: true,
      devices: [{ name: 'gpu' }],
      pool: { name: 'web', resourceSliceCount: 1 },
    },
  }),
  object('admissionregistration.k8s.io/v1 MutatingWebhookConfiguration', { webhooks: [hook] }),
  object('admissionregistration.k8s.io/v1 ValidatingWebhookConfiguration', { webhooks: [hook] }),
  object('admissionregistration.k8s.io/v1 ValidatingAdmissionPolicy', {
    spec: { matchConstraints: { resourceRules: [rule] }, validations: [{ expression: 'true' }] },
  }),
  object('admissionregistration.k8s.io/v1 ValidatingAdmissionPolicyBinding', {
    spec: { policyName: 'web', validationActions: ['Warn'] },
  }),
];
