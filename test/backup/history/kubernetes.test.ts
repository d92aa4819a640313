import { expect, test } from 'vitest';
import { etcdPrefixIn } from '../../../src/backup/history/kubernetes-keys.ts';
import { metaOf } from '../../../src/backup/history/kubernetes-objects.ts';
import { selectionOf } from '../../../src/backup/history/selection.ts';
import { type ObjectToWrite, stagesOf } from '../../../src/backup/undo/write-order.ts';

test.for([
  ['/k8s/a/namespaces/shop', true],
  ['/k8s/a/pods/shop/web-0', true],
  ['/k8s/a/services/specs/shop/web', true],
  ['/k8s/a/services/endpoints/shop/web', true],
  ['/k8s/a/example.com/widgets/shop/one', true],
  ['/k8s/a/rolebindings/shop/system:reader', true],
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

test.for(['k8s:enc:aescbc:v1:key:\x01\x02', 'k8s\0\xff\xff', '{"metadata":', '{"a":1}', ''])(
  '%j has no metadata',
  (value) => {
    expect(metaOf(Buffer.from(value, 'latin1'))).toBeNull();
  },
);

function stages(objects: Record<string, readonly string[] | 'encrypted' | 'namespace'>): string[][] {
  const names = Object.keys(objects);
  const toWrite = Object.entries(objects).map(([uid, what], write): ObjectToWrite => {
    const meta = { uid, owners: typeof what === 'string' ? [] : what, isTerminating: false };
    return {
      write,
      createRevision: BigInt(-write),
      isNamespace: what === 'namespace',
      meta: what === 'encrypted' ? null : meta,
    };
  });
  return stagesOf(toWrite).map((stage) => stage.map((write) => names[write] ?? ''));
}

test('owners are written before their dependents, and the Namespace last', () => {
  expect(
    stages({
      shop: 'namespace',
      pod: ['set', 'web'],
      set: ['web'],
      web: [],
      b: 'encrypted',
      a: 'encrypted',
      ofA: ['a'],
    }),
  ).toEqual([['web'], ['set'], ['pod'], ['a', 'b'], ['ofA'], ['shop']]);
});

test('objects that own each other are still written once each', () => {
  expect(
    stages({ a: ['b'], b: ['a'], c: ['c'] })
      .flat()
      .sort(),
  ).toEqual(['a', 'b', 'c']);
});
