import { expect, test } from 'vitest';
import { selectionOf } from '../../../src/undo/history/selection.ts';
import { etcdPrefixIn, objectKeyOf } from '../../../src/undo/kubernetes/keys.ts';
import { objectOf } from '../../../src/undo/kubernetes/objects.ts';

test.for([
  ['/k8s/a/namespaces/shop', true],
  ['/k8s/a/pods/shop/web-0', true],
  ['/k8s/a/services/specs/shop/web', true],
  ['/k8s/a/services/endpoints/shop/web', true],
  ['/k8s/a/example.com/widgets/shop/one', true],
  ['/k8s/a/rolebindings/shop/system:reader', true],
  ['/k8s/a/own.example.com/example.com/flunders/shop/a.b', true],
  ['/k8s/a/own.example.com/example.com/shop/one', false],
  ['/k8s/a/namespaces/shop-2', false],
  ['/k8s/a/pods/other/shop', false],
  ['/k8s/a/minions/shop', false],
  // A cluster-wide custom resource whose plural is the name of the namespace.
  ['/k8s/a/example.com/shop/one', false],
  ['/k8s/ab/pods/shop/web-0', false],
  ['/registry/pods/shop/web-0', false],
] as const)('%s is in the namespace: %s', ([key, expected]) => {
  const selection = selectionOf({ kind: 'namespace', text: 'shop', etcdPrefix: '/k8s/a' });
  expect(selection.has(Buffer.from(key))).toBe(expected);
});

test('a control plane shows its prefix by its leases', () => {
  const keys = [
    '/k8s/a/masterleases/10.0.0.1',
    '/registry/leases/kube-system/kube-scheduler',
    '/app/leases/x',
  ];
  expect(keys.map((key) => etcdPrefixIn(Buffer.from(key)))).toEqual(['/k8s/a', '/registry', null]);
});

function read(key: string, value: Buffer) {
  const found = objectKeyOf(Buffer.from(key), ['/registry']);
  return found && objectOf(found, value);
}

test.for([
  ['k8s:enc:aescbc:v1:key1:\x01:\x02', 'aescbc:v1:key1'],
  ['k8s:enc:kms:v2:vault:\x01', 'kms:v2:vault'],
  ['\xd9\xd9\xf7\xa4', 'identity'],
  ['apiVersion: v1\nkind: Secret\n', 'identity'],
  ['k8s\0\xff\xff', null],
  ['{"metadata":', null],
  ['{"metadata":{"zone":"a"}}', null],
  ['', null],
] as const)('%j cannot be read, and has the encryption key %s', ([value, encryptionKey]) => {
  expect(read('/registry/secrets/shop/a', Buffer.from(value, 'latin1'))).toMatchObject({
    uid: null,
    encryptionKey,
  });
});
