import { expect, test } from 'vitest';
import { fallsShort } from '../../src/undo/check.ts';
import type { UndoReport } from '../../src/undo/ports.ts';
import { at, encrypted, helmRelease, object, terminating } from './kube-values.ts';
import { MemoryCluster } from './memory-cluster.ts';
import { ALL, below, shopWith, short } from './shop.ts';

const WIDGET = 'example.com/widgets/shop/w';
const RELEASE = 'secrets/shop/sh.helm.release.v1.web.v';
const beforeDeletion = true;

/** Each key that the preview names, with the reason and the revision of its other value. */
function namedIn({ others }: UndoReport): string[] {
  const all = [...others.values()].flatMap(({ first }) => first);
  return all.map(({ why, key, revision }) => `${why} ${short(key.toString())} ${revision}`);
}

const valuesOf = (cluster: MemoryCluster, prefix: string): Record<string, string> =>
  Object.fromEntries(
    [...cluster.entries].flatMap(([key, { value }]) =>
      key.startsWith(prefix) ? [[key, String(value)]] : [],
    ),
  );

/** Revision 5 is the last before the accident. */
async function withSlowAccident(): Promise<MemoryCluster> {
  const cluster = await MemoryCluster.with({ '/app/a': 'old', '/app/b': 'old', '/app/c': 'old' });
  cluster.delete('/app/a');
  cluster.change({ '/app/b': 'new', '/app/c': 'new', '/app/d': 'new' });
  cluster.delete('/app/b');
  cluster.delete('/app/d');
  return cluster;
}

test('each key comes back as it was when its own deletion began', async () => {
  const cluster = await withSlowAccident();
  const report = await cluster.undo('/app/', { to: '5', beforeDeletion, overwrite: true });

  expect(valuesOf(cluster, '/app/')).toEqual({ '/app/a': 'old', '/app/b': 'new', '/app/c': 'new' });
  expect(namedIn(report)).toEqual(['created /app/d 8']);
});

test('an undo to one moment keeps its meaning, and names the keys that changed before their deletion', async () => {
  const cluster = await withSlowAccident();
  const report = await cluster.undo('/app/', { to: '5' });

  expect(valuesOf(cluster, '/app/')).toEqual({ '/app/a': 'old', '/app/b': 'old', '/app/c': 'new' });
  expect(namedIn(report).sort()).toEqual(['changed /app/b 7', 'created /app/d 8']);
});

test('of several deletions the first counts, and one after the period does not', async () => {
  const cluster = await MemoryCluster.with({ '/app/a': 'first', '/app/b': 'first' });
  const to = cluster.delete('/app/a');
  cluster.change({ '/app/a': 'second' });
  cluster.delete('/app/a');
  const until = cluster.delete('/app/b');

  await cluster.undo('/app/', { to, until, beforeDeletion });
  expect(valuesOf(cluster, '/app/')).toEqual({ '/app/a': 'first' });
});

test('what a deletion causes begins with it, even if it is changed meanwhile and goes after the period', async () => {
  const owned = object('r', ['Deployment/web']);
  const cluster = await shopWith({ 'deployments/shop/web': object('web'), 'replicasets/shop/r': owned });
  const to = cluster.delete('deployments');
  const until = cluster.change(
    below({ 'replicasets/shop/r': object('r', ['Deployment/web'], { status: 'shrinking' }) }),
  );
  cluster.delete('replicasets');

  await cluster.undo(ALL, { to, until, beforeDeletion });
  expect(cluster.valueAt(at('replicasets/shop/r'))).toBe(owned);
});

test('a short-lived key stays away, unless it is asked for by its name', async () => {
  const cluster = await MemoryCluster.with({ '/app/config': 'old' });
  for (let count = 0; count < 5; count += 1) {
    cluster.change({ [`/app/job-${count}`]: '' });
    cluster.delete('/app/job-');
  }
  cluster.change({ '/app/job-last': '' });
  const to = cluster.delete('/app/config');
  cluster.delete('/app/job-last');

  expect(namedIn(await cluster.undo('/app/', { to, beforeDeletion }))).toEqual([
    `routine /app/job-last ${Number(to) + 1}`,
  ]);
  expect(valuesOf(cluster, '/app/')).toEqual({ '/app/config': 'old' });

  const scope = { kind: 'key', text: '/app/job-last', etcdPrefix: undefined } as const;
  expect((await cluster.undo('', { scope, to, beforeDeletion })).done?.written).toBe(1);
});

test.for([
  ['readable', helmRelease('deployed'), helmRelease('uninstalling'), []],
  ['encrypted', encrypted('deployed'), encrypted('uninstalling'), [`guessedMark ${RELEASE}2 8`]],
] as const)('a %s Helm release comes back without its mark', async ([, deployed, marked, named]) => {
  const cluster = await shopWith({ [`${RELEASE}1`]: `${deployed} `, [`${RELEASE}2`]: `${deployed} ` });
  cluster.change(below({ [`${RELEASE}1`]: `${deployed}  ` }));
  cluster.change(below({ [`${RELEASE}2`]: deployed }));
  const to = cluster.change(below({ [`${RELEASE}2`]: marked }));
  cluster.delete(`${RELEASE}1`);
  cluster.delete(`${RELEASE}2`);

  const report = await cluster.undo(ALL, { to, beforeDeletion });
  expect(valuesOf(cluster, at(RELEASE))).toEqual({
    [at(`${RELEASE}1`)]: `${deployed}  `,
    [at(`${RELEASE}2`)]: deployed,
  });
  expect(namedIn(report)).toEqual(named);
});

test.for([
  [WIDGET, 'first', 'guessedMark', 5],
  ['secrets/shop/s', 'last', 'guessedEdit', 4],
] as const)(
  'the encrypted %s gets its %s value, and the guess is named',
  async ([path, value, why, other]) => {
    const cluster = await shopWith({ [path]: encrypted('first') });
    const to = cluster.change(below({ [path]: encrypted('last') }));
    cluster.wait(5);
    cluster.delete(path);

    expect(namedIn(await cluster.undo(ALL, { to, beforeDeletion }))).toEqual([`${why} ${path} ${other}`]);
    expect(cluster.valueAt(at(path))).toBe(encrypted(value));
  },
);

test('an object that a finalizer holds loses its mark, a pod keeps it, and any other mark fails the undo', async () => {
  const pod = 'pods/shop/p';
  const cluster = await shopWith({ [WIDGET]: object('w'), [pod]: object('p') });
  const to = cluster.change(below({ [WIDGET]: terminating('w'), [pod]: terminating('p') }));

  expect(fallsShort(await cluster.undo(ALL, { to }))).toBe(true);
  expect(fallsShort(await cluster.undo(ALL, { to, beforeDeletion, overwrite: true }))).toBe(false);
  expect([cluster.valueAt(at(WIDGET)), cluster.valueAt(at(pod))]).toEqual([object('w'), terminating('p')]);
});

test('a mark that is written again after the preview fails the undo', async () => {
  const cluster = await shopWith({ [WIDGET]: object('w') });
  const to = cluster.change(below({ [WIDGET]: terminating('w') }));
  const confirm = async () =>
    cluster.change(below({ [WIDGET]: terminating('w', [], { status: 'busy' }) })) !== '';

  expect(fallsShort(await cluster.undo(ALL, { to, beforeDeletion }, { confirm }))).toBe(true);
});

test('the command for a first accident brings no old value back over a second one', async () => {
  const cluster = await MemoryCluster.with({ '/app/edited': 'old', '/app/same': 'old' });
  const to = cluster.delete('/app/');
  const first = { to, until: String(cluster.revision), beforeDeletion };
  await cluster.undo('/app/', first);
  cluster.change({ '/app/edited': 'new' });
  const second = cluster.delete('/app/');

  const open = await cluster.undo('/app/', { to, beforeDeletion, isDryRun: true });
  expect(namedIn(open)).toEqual([`deletedTwice /app/edited ${second}`]);

  await cluster.undo('/app/', first);
  await cluster.undo('/app/', { to: second, beforeDeletion });
  expect(valuesOf(cluster, '/app/')).toEqual({ '/app/edited': 'new', '/app/same': 'old' });
});

test('an encrypted Secret that was written while its namespace terminated is named, and left alone', async () => {
  const secret = 'secrets/shop/held';
  const cluster = await shopWith({ [secret]: encrypted('alive') });
  const to = cluster.change(below({ 'namespaces/shop': terminating('shop') }));
  const before = cluster.change(below({ [secret]: encrypted('marked') }));

  expect(namedIn(await cluster.undo(ALL, { to, beforeDeletion }))).toEqual([
    `mayBeMarked ${secret} ${before}`,
  ]);
  expect(cluster.valueAt(at(secret))).toBe(encrypted('marked'));
});

test('an encrypted release that Helm has kept in its history is named with the value before its mark', async () => {
  const cluster = await shopWith({
    [`${RELEASE}1`]: encrypted('deployed'),
    'services/specs/shop/web': object('web'),
  });
  const before = cluster.change(below({ [`${RELEASE}1`]: encrypted('uninstalling') }));
  const to = cluster.delete('services');
  const until = cluster.change(below({ [`${RELEASE}1`]: encrypted('uninstalled') }));

  const report = await cluster.undo(ALL, { to, until, beforeDeletion });
  expect(namedIn(report)).toEqual([`mayBeMarked ${RELEASE}1 ${before}`]);
});

test('the owner of a claim loses its mark only after its volume was named, and with advice for its controller', async () => {
  const set = 'statefulsets/shop/db';
  const claim = object('data', ['StatefulSet/db'], { spec: { volumeName: 'disk' } });
  const cluster = await shopWith({ [set]: object('db'), 'persistentvolumeclaims/shop/data': claim });
  const to = cluster.change(below({ [set]: terminating('db') }));

  const volumes: string[] = [];
  const { plan } = await cluster.undo(
    ALL,
    { to, beforeDeletion },
    { protect: ({ names }) => volumes.push(...names) },
  );
  expect([volumes, plan.remarks.get('unmarked')?.keys.join()]).toEqual([['disk'], at(set)]);
});
