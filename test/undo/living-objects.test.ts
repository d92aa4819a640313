import { expect, test } from 'vitest';
import { fallsShort } from '../../src/undo/check.ts';
import type { UndoReport } from '../../src/undo/ports.ts';
import { at, encrypted, object } from './kube-values.ts';
import type { Changes } from './memory-cluster.ts';
import { ALL, below, shopWith, short, storyOf } from './shop.ts';

const SET = 'statefulsets/shop/db';
const DATA = 'persistentvolumeclaims/shop/data-db-0';
const MOUNT = { spec: { volumes: [{ persistentVolumeClaim: { claimName: 'data-db-0' } }] } };

const web = (life: string, hash: string): Changes => ({
  'deployments/shop/web': object(life),
  [`replicasets/shop/web-${hash}`]: object(`${life}-set`, [`apps/v1 Deployment/web/${life}`]),
  [`pods/shop/web-${hash}-${life}`]: object(`${life}-pod`, [`apps/v1 ReplicaSet/web-${hash}/${life}-set`]),
});
const database = (life: string): Changes => ({
  [SET]: object(life),
  [DATA]: object(`${life}-data`),
  'pods/shop/db-0': object(`${life}-pod`, [`apps/v1 StatefulSet/db/${life}`], MOUNT),
});
const hidden = (objects: Changes): Changes =>
  Object.fromEntries(Object.entries(objects).map(([path, value]) => [path, encrypted(String(value))]));

function causesOf({ plan }: UndoReport): string[] {
  const causes = [...plan.leftOut.values()];
  return [
    ...new Set(causes.map((cause) => (cause.kind === 'hasPods' ? short(cause.owner.key) : cause.kind))),
  ];
}

test.for([
  ['Deployment', web('old', '1'), web('new', '1'), 'deployments/shop/web'],
  ['Deployment with another template', web('old', '1'), web('new', '2'), 'deployments/shop/web'],
  ['Deployment, encrypted,', hidden(web('old', '1')), hidden(web('new', '1')), 'deployments/shop/web'],
  ['StatefulSet', database('old'), database('new'), SET],
  ['StatefulSet with its first claim', { [SET]: object('old') } as Changes, database('new'), SET],
  ['StatefulSet, encrypted,', hidden(database('old')), hidden(database('new')), SET],
] as const)('a new %s is reverted only once its pods are gone', async ([, old, recreated, owner]) => {
  const cluster = await shopWith(old);
  const request = { to: cluster.delete('web', 'db'), overwrite: true, prune: true };
  cluster.change(below(recreated));

  const refused = await cluster.undo(ALL, request);
  expect([storyOf(cluster), causesOf(refused), fallsShort(refused)]).toEqual([[], [owner], true]);

  cluster.delete(owner, 'replicasets', 'pods');
  expect(fallsShort(await cluster.undo(ALL, request))).toBe(false);
  expect(cluster.valueAt(at(owner))).toBe(old[owner]);
});

test('a new claim is reverted only once no pod runs on it', async () => {
  const cluster = await shopWith(database('old'));
  const request = { to: cluster.delete(DATA), overwrite: true };
  cluster.change(below({ [DATA]: object('new-data') }));

  expect(causesOf(await cluster.undo(ALL, request))).toEqual(['mounted']);

  cluster.delete('pods');
  await cluster.undo(ALL, request);
  expect(cluster.valueAt(at(DATA))).toBe(object('old-data'));
});

test.for([
  ['jobs/shop/import', { conditions: [{ type: 'Complete', status: 'True' }] }],
  ['cronjobs/shop/bill', { lastScheduleTime: '2026-03-01T09:30:00Z' }],
] as const)('reverting an edit of %s keeps the record of its work', async ([path, status]) => {
  const cluster = await shopWith({ [path]: object('same', [], { spec: { edit: 'good' }, status: {} }) });
  const to = cluster.change(below({ [path]: object('same', [], { spec: { edit: 'bad' }, status }) }));

  const { plan } = await cluster.undo(ALL, { to, overwrite: true });
  expect(JSON.parse(cluster.valueAt(at(path)) ?? '')).toMatchObject({ spec: { edit: 'good' }, status });
  expect([...plan.remarks]).toEqual([]);

  expect((await cluster.undo(ALL, { to, overwrite: true })).plan.count).toBe(0);
});

test.for([
  [{ replicas: 1, template: { image: 'bad' } }, true],
  [{ replicas: 0, template: { image: 'good' } }, false],
] as const)('reverting a StatefulSet from %j warns of a broken pod: %s', async ([spec, isWarned]) => {
  const good = { replicas: 1, template: { image: 'good' } };
  const cluster = await shopWith({ [SET]: object('db', [], { spec: good }) });
  const to = cluster.change(below({ [SET]: object('db', [], { spec }) }));

  const { plan } = await cluster.undo(ALL, { to, overwrite: true });
  expect(plan.remarks.has('keepsBrokenPod')).toBe(isWarned);
});
