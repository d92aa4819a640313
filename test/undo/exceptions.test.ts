import { expect, test } from 'vitest';
import { fallsShort } from '../../src/undo/check.ts';
import type { UndoRequest } from '../../src/undo/request.ts';
import { at, boundTo, object, terminating } from './kube-values.ts';
import { MemoryCluster } from './memory-cluster.ts';
import { ALL, below, shopWith, short } from './shop.ts';

const except = (namespace: string | null, ...texts: readonly string[]): Pick<UndoRequest, 'except'> => ({
  except: { texts: texts.map((text) => Buffer.from(text)), namespace },
});

const OBJECTS = {
  'configmaps/shop/flags': object('flags'),
  'deployments/shop/web': object('web'),
  'persistentvolumeclaims/shop/data': object('data', [], { spec: { volumeName: 'disk' } }),
  'persistentvolumes/disk': object('disk', [], boundTo('data')),
  'replicasets/shop/web-1': object('web-1', ['apps/v1 Deployment/web']),
  'secrets/shop/leaked': object('leaked'),
};

test.for([
  ['shop', 'secret/leaked', ['secrets/shop/leaked']],
  [null, at('secrets/shop/leaked'), ['secrets/shop/leaked']],
  [null, 'deploy/shop/web', ['deployments/shop/web', 'replicasets/shop/web-1']],
  ['shop', 'pvc/data', ['persistentvolumeclaims/shop/data', 'persistentvolumes/disk']],
  ['shop', 'pv/disk', ['persistentvolumes/disk']],
] as const)(
  'in namespace %s, the exception %s keeps away %j, and that is no failure',
  async ([namespace, text, away]) => {
    const cluster = await shopWith(OBJECTS);
    const report = await cluster.undo(ALL, { to: cluster.delete(ALL), ...except(namespace, text) });

    expect(Object.keys(OBJECTS).filter((path) => !cluster.entries.has(at(path)))).toEqual(away);
    expect(report.plan.treatments.get('excepted')?.keys.map((key) => short(String(key)))).toEqual(away);
    expect(fallsShort(report)).toBe(false);
  },
);

test('a plain key is neither put back, reverted nor pruned, even if it looks like an object', async () => {
  const cluster = await MemoryCluster.with({ 'app/a': 'old', 'app/b': 'old', 'app/c': 'old' });
  const to = cluster.change({ 'app/a': null, 'app/b': 'new', 'app/c': 'new', 'app/d': 'new' });
  await cluster.undo('app/', {
    to,
    overwrite: true,
    prune: true,
    ...except(null, 'app/a', 'app/b', 'app/d'),
  });

  expect(['a', 'b', 'c', 'd'].map((name) => cluster.valueAt(`app/${name}`))).toEqual([
    undefined,
    'new',
    'old',
    'new',
  ]);
});

test('a misspelt exception is refused before anything is written, and one that was not deleted is not', async () => {
  const cluster = await shopWith(OBJECTS);
  const request = { to: cluster.delete('leaked'), beforeDeletion: true };

  await expect(
    cluster.undo(ALL, { ...request, ...except('shop', 'cm/flags', 'secret/leeked') }),
  ).rejects.toThrow('--except names none of the selected keys: secret/leeked');
  expect(cluster.story).toEqual([]);
});

test('the deletion of an exception is not stopped', async () => {
  const cluster = await shopWith({
    'persistentvolumeclaims/shop/a': object('a'),
    'persistentvolumeclaims/shop/b': object('b'),
  });
  const to = cluster.change(below({ 'persistentvolumeclaims/shop/a': terminating('a') }));
  cluster.change(below({ 'persistentvolumeclaims/shop/b': terminating('b') }));

  const report = await cluster.undo(ALL, { to, beforeDeletion: true, ...except('shop', 'pvc/a') });
  expect(report.stop?.keys).toEqual([at('persistentvolumeclaims/shop/b')]);
  expect(cluster.valueAt(at('persistentvolumeclaims/shop/a'))).toBe(terminating('a'));
});
