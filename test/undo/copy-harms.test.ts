import { expect, test } from 'vitest';
import { OBJECT_FORMAT } from '../../src/cli/history/object-formats.ts';
import { findHarm, type Harm } from '../../src/undo/kubernetes/copy-harms.ts';
import type { JsonObject } from '../../src/undo/kubernetes/exact-json.ts';
import { removeAssigned } from '../../src/undo/kubernetes/export.ts';
import { objectKeyOf } from '../../src/undo/kubernetes/keys.ts';

const asked = (spec: JsonObject, fields: JsonObject, manager = 'kubectl'): JsonObject => ({
  metadata: { managedFields: [{ manager, fieldsV1: { 'f:spec': fields } }] },
  spec,
});
const workload = (spec: JsonObject): JsonObject => ({ spec: { template: { spec } } });
const mounting = (source: JsonObject, readOnly = false): JsonObject =>
  workload({
    volumes: [{ name: 'v', ...source }],
    containers: [{ volumeMounts: [{ name: 'v', readOnly }] }],
  });
const condition = (type: string, status = 'True'): JsonObject => ({
  status: { conditions: [{ type, status }] },
});

const PORTS = { ports: [{ port: 80, protocol: 'TCP', nodePort: 30080 }] };
const NODE_PORT = { 'f:ports': { 'k:{"port":80,"protocol":"TCP"}': { 'f:nodePort': {} } } };
const FINALIZED = { metadata: { finalizers: ['example.com/clean-up'] } };
const DNS = {
  metadata: { annotations: { 'external-dns.alpha.kubernetes.io/hostname': 'shop.example.com' } },
};

test.for<[string, JsonObject, Harm | null]>([
  ['persistentvolumes', { spec: { persistentVolumeReclaimPolicy: 'Retain' } }, 'storage'],
  ['snapshot.storage.k8s.io/volumesnapshotcontents', {}, 'storage'],
  ['persistentvolumeclaims', asked({ volumeName: 'a' }, { 'f:volumeName': {} }), 'storage'],
  [
    'persistentvolumeclaims',
    asked({ volumeName: 'a' }, { 'f:volumeName': {} }, 'kube-controller-manager'),
    null,
  ],
  ['persistentvolumeclaims', { spec: { selector: {} } }, 'storage'],
  ['statefulsets', { spec: { volumeClaimTemplates: [{ spec: { volumeName: 'a' } }] } }, 'storage'],
  ['deployments', mounting({ nfs: {} }), 'storage'],
  ['deployments', mounting({ hostPath: {} }, true), null],
  ['deployments', mounting({ csi: { readOnly: true } }), null],
  ['deployments', mounting({ emptyDir: {} }), null],
  ['daemonsets', workload({ hostNetwork: true }), 'address'],
  ['daemonsets', workload({ containers: [{ ports: [{ hostPort: 80 }] }] }), 'address'],
  ['ingress', {}, 'address'],
  ['gateway.networking.k8s.io/httproutes', {}, 'address'],
  ['services/specs', { spec: { type: 'LoadBalancer' } }, 'address'],
  ['services/specs', { spec: { externalIPs: ['192.0.2.1'] } }, 'address'],
  ['services/specs', DNS, 'address'],
  ['services/specs', asked(PORTS, NODE_PORT), 'address'],
  ['services/specs', asked(PORTS, {}), null],
  ['services/specs', asked({ clusterIP: '10.0.0.9' }, { 'f:clusterIP': {} }), 'address'],
  ['services/specs', asked({ clusterIP: 'None' }, { 'f:clusterIP': {} }), null],
  ['minions', {}, 'machine'],
  ['jobs', condition('Complete'), 'finished'],
  ['jobs', condition('Failed'), 'finished'],
  ['jobs', { status: { succeeded: 1, active: 1 } }, 'finished'],
  ['jobs', condition('Complete', 'False'), null],
  ['pods', { status: { phase: 'Succeeded' } }, 'finished'],
  ['pods', { status: { phase: 'Running' } }, null],
  ['cronjobs', { spec: { suspend: false } }, 'scheduled'],
  ['cronjobs', { spec: { suspend: true } }, null],
  ['example.com/databases', FINALIZED, 'finalizer'],
  ['example.com/databases', {}, null],
  ['apiextensions.k8s.io/customresourcedefinitions', FINALIZED, null],
  ['persistentvolumeclaims', FINALIZED, null],
])('the harm of a copy of %s %j is %s', ([resource, object, harm]) => {
  const key = objectKeyOf(Buffer.from(`/registry/${resource}/shop/a`), ['/registry']) ?? expect.unreachable();

  expect(findHarm(key, object)).toBe(harm);
});

test('the copy of a snapshot’s content cannot erase the snapshot', () => {
  const spec = { deletionPolicy: 'Delete' };
  removeAssigned({ apiVersion: 'snapshot.storage.k8s.io/v1', kind: 'VolumeSnapshotContent', spec }, false);

  expect(spec).toEqual({ deletionPolicy: 'Retain' });
});

test('a text that kubectl would take for something else is quoted, and no other', () => {
  for (const text of ['0X1F', '0B11', '0O17', '-0o17', '1e1_0', '+_1', ' \n', '<<'])
    expect(OBJECT_FORMAT.yaml.single({ [text]: text })).toBe(
      `${JSON.stringify(text)}: ${JSON.stringify(text)}\n`,
    );
  for (const text of ['500m', '10.0.0.1', '--flag', '0b1c2d3e-4f'])
    expect(OBJECT_FORMAT.yaml.single({ a: text })).toBe(`a: ${text}\n`);
});
