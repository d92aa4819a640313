import { expect, test } from 'vitest';
import type { UndoFlags } from '../../src/cli/history/history-flags.ts';
import { listJson, previewLines } from '../../src/cli/history/undo-text.ts';
import type { UndoRequest } from '../../src/undo/request.ts';
import { at, boundTo, object } from '../undo/kube-values.ts';
import type { MemoryCluster } from '../undo/memory-cluster.ts';
import { ALL, below, shopWith } from '../undo/shop.ts';
import { expectOneScreen } from './one-screen.ts';

const SHOP = { kind: 'namespace', text: 'shop', etcdPrefix: undefined } as const;

async function preview(
  cluster: MemoryCluster,
  request: Partial<UndoRequest> & { to: string; values?: true },
): Promise<string> {
  const undo = await cluster.undo(ALL, { ...request, isDryRun: true });
  const flags = {
    archive: '/archive',
    ...request,
    scope: undefined,
    except: request.except?.texts,
    list: request.listsAll,
  } as unknown as UndoFlags;
  return previewLines(undo, 'etcd', flags).join('\n');
}

const numbered = (count: number, entry: (n: number) => readonly [string, string]): Record<string, string> =>
  Object.fromEntries(Array.from({ length: count }, (_, n) => entry(n)));

const BUSY = {
  ...numbered(30, (n) => [`configmaps/shop/c${n}`, object(`c${n}`)]),
  ...numbered(120, (n) => [`events/shop/e${n}`, object(`e${n}`)]),
  'deployments/shop/web': object('web'),
  'replicasets/shop/web-1': object('web-1', ['apps/v1 Deployment/web']),
  'pods/shop/web-1-x': object('x', ['apps/v1 ReplicaSet/web-1']),
  'secrets/shop/db': object('db'),
};

test('a preview names each object without an owner, counts the rest, and has no warning that does not apply', async () => {
  const cluster = await shopWith(BUSY);
  const text = await preview(cluster, { scope: SHOP, to: cluster.delete('shop') });

  expect(text.match(/configmap shop\/c\d+/g)).toHaveLength(30);
  expect(text).toMatch(
    /^ {5}33 {2}configmap shop\/c0,.*deployment shop\/web,\s+namespace shop,\s+secret shop\/db$/ms,
  );
  expect(text.slice(text.indexOf('      1  with an owner'))).toBe(
    [
      '      1  with an owner: 1 replicaset',
      '    120  events',
      '1 key: left to their controllers, such as pods that are made anew',
      'To see every key, add --list.\n',
    ].join('\n'),
  );
});

test('the preview for the namespace of an application fits one screen, with its question', async () => {
  const kinds = ['configmaps', 'secrets', 'serviceaccounts', 'deployments', 'roles', 'rolebindings'];
  const parts = kinds.flatMap((kind) => ['api', 'web', 'worker'].map((name) => [kind, name] as const));
  const cluster = await shopWith({
    ...Object.fromEntries(parts.map(([kind, name]) => [`${kind}/shop/${name}`, object(name)])),
    ...numbered(120, (n) => [`events/shop/e${n}`, object(`e${n}`)]),
    'replicasets/shop/web-1': object('web-1', ['apps/v1 Deployment/web']),
    'pods/shop/web-1-x': object('x', ['apps/v1 ReplicaSet/web-1']),
    'persistentvolumeclaims/shop/data': object('data', [], { spec: { volumeName: 'disk' } }),
    'jobs/shop/import': object('import'),
  });
  const text = await preview(cluster, { scope: SHOP, to: cluster.delete('shop') });

  expectOneScreen(`${text}\nWrite 142 of these keys now? [y/N]`);
  for (const [kind, name] of parts) expect(text).toContain(`${kind.slice(0, -1)} shop/${name}`);
  expect(text).toContain('will RUN AGAIN:\n    job shop/import');
});

test('the whole list has every key, as text and as JSON', async () => {
  const plain = numbered(150, (n) => [`ranges/r${n}`, 'plain']);
  const cluster = await shopWith({ ...BUSY, ...plain });
  const request = { to: cluster.delete(ALL), listsAll: true, isDryRun: true };

  expect((await preview(cluster, request)).match(/^ {4}\S/gm)).toHaveLength(305);
  expect(await preview(cluster, request)).toContain('\n    replicaset shop/web-1\n');
  const list = listJson(await cluster.undo(ALL, request));
  expect(list).toHaveLength(305);
  expect(list).toContainEqual({
    key: at('pods/shop/web-1-x'),
    object: 'pod/shop/web-1-x',
    treatment: 'controlled',
  });
});

test.for([
  ['Retain', false],
  ['Delete', true],
] as const)('the claim of a volume with the policy %s gets a warning: %s', async ([policy, warns]) => {
  const cluster = await shopWith({
    'persistentvolumeclaims/shop/data': object('data', [], { spec: { volumeName: 'disk' } }),
    'persistentvolumes/disk': object('disk', [], boundTo('data', 'data', policy)),
  });
  expect((await preview(cluster, { to: cluster.delete('claims') })).includes('Erased data')).toBe(warns);
});

test.for([1, 12])(
  '%i objects that were created again after --until get one command that reverts them',
  async (count) => {
    const cluster = await shopWith(numbered(count, (n) => [`secrets/shop/s${n}`, object('old')]));
    const to = cluster.delete('secrets');
    const until = cluster.change(below(numbered(count, (n) => [`secrets/shop/s${n}`, object('new')])));

    const text = await preview(cluster, { to, until, beforeDeletion: true, overwrite: true });
    expect(text).toMatch(
      new RegExp(
        `backup undo (--object secret/shop/s\\d+ ){${count}}--to ${to} --epoch 1 --overwrite --prune `,
      ),
    );
  },
);

test('more objects than a command may name get a longer period', async () => {
  const all = (uid: string): Record<string, string> =>
    numbered(101, (n) => [`secrets/shop/s${n}`, object(uid)]);
  const cluster = await shopWith(all('old'));
  const to = cluster.delete('secrets');
  const until = cluster.change(below(all('new')));

  expect(await preview(cluster, { to, until, beforeDeletion: true })).toContain('longer period reverts them');
});

test('many plain keys that were created again get a longer period', async () => {
  const cluster = await shopWith(numbered(20, (n) => [`ranges/r${n}`, 'old']));
  const to = cluster.delete('ranges');
  const until = cluster.change(below(numbered(20, (n) => [`ranges/r${n}`, 'new'])));

  const text = await preview(cluster, { to, until, beforeDeletion: true, overwrite: true });
  expect(text).toContain(`--until ${cluster.revision} --before-deletion --overwrite`);
});

test.for([
  ['minions/n', object('p', [], { spec: { nodeName: 'n' } }), 'restart its kubelet'],
  ['clusterroles/n', object('p', ['ClusterRole/n']), 'may have been meant'],
] as const)('no command is advised that undoes the later deletion of %s', async ([path, pod, advice]) => {
  const cluster = await shopWith({ [path]: object('n'), 'pods/shop/p': pod });
  const to = cluster.delete('pods');
  const until = cluster.delete(path);

  const text = await preview(cluster, { scope: SHOP, to, until, beforeDeletion: true });
  expect(text.replaceAll('\n', ' ')).toContain(advice);
  expect(text).not.toContain('backup undo');
});

test('a preview without keys says why', async () => {
  const cluster = await shopWith({ 'configmaps/shop/auth': object('auth') });
  const to = cluster.change({ '/other': '' });
  const until = String(cluster.revision);
  const scope = { kind: 'key', text: 'configmap/auth', etcdPrefix: undefined } as const;

  expect(await preview(cluster, { to, until })).toContain(
    'No such key has changed between --to and --until.',
  );
  expect(await preview(cluster, { to, scope })).toContain('write --object configmap/NAMESPACE/auth');
});

const withData = (data: object): string => object('c', [], { apiVersion: 'v1', kind: 'Secret', data });

test('a preview names the fields that are reverted, and shows their values only on request', async () => {
  const cluster = await shopWith({ 'secrets/shop/db': withData({ password: 'old', user: 'same' }) });
  const to = cluster.change(below({ 'secrets/shop/db': withData({ password: 'new', user: 'same' }) }));
  const request = { to, overwrite: true, isDryRun: true };

  expect(await preview(cluster, request)).toContain(
    'REVERTED, from now to then:\n    secret shop/db\n      data.password\n',
  );
  expect(await preview(cluster, { ...request, values: true })).toContain('      data.password: new -> old\n');
  expect(await preview(cluster, { to })).toMatch(
    /fields are left as they are.*\n {4}secret shop\/db\n {6}data.password\n/,
  );

  const undo = await cluster.undo(ALL, request);
  expect(listJson(undo)).toEqual([expect.objectContaining({ fields: [{ path: 'data.password' }] })]);
  expect(listJson(undo, true)).toMatchObject([{ fields: [{ before: 'new', after: 'old' }] }]);
});

test('a preview of many reverts says whose fields it does not show', async () => {
  const all = (value: string): Record<string, string> =>
    numbered(1_005, (n) => [`configmaps/shop/c${n}`, withData({ value })]);
  const cluster = await shopWith({});
  cluster.change(below(all('old')));
  const text = await preview(cluster, { to: cluster.change(below(all('new'))), overwrite: true });

  expect(text.match(/data\.value/g)).toHaveLength(20);
  expect(text).toMatch(/those of 980 more objects \(see --list\)\n {4}and 5 more objects, not compared/);
});

test('a command that repeats the undo keeps its exceptions', async () => {
  const cluster = await shopWith({ 'secrets/shop/a': object('a'), 'secrets/shop/b': object('b') });
  const to = cluster.change(below({ 'secrets/shop/a': withData({}) }));
  cluster.delete('secrets');
  const except = { texts: [Buffer.from('secret/b')], namespace: 'shop' };

  expect(await preview(cluster, { scope: SHOP, to, except })).toContain(
    'undo --namespace shop --except secret/b ',
  );
});
