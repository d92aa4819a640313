import { expect, test } from 'vitest';
import { fallsShort } from '../../src/undo/check.ts';
import { objectKeyOf } from '../../src/undo/kubernetes/keys.ts';
import { objectOf } from '../../src/undo/kubernetes/objects.ts';
import { unmarkedValue } from '../../src/undo/kubernetes/unmarked-value.ts';
import type { VolumesAtStake } from '../../src/undo/kubernetes/volumes-at-stake.ts';
import { at, boundTo, encrypted, object, terminating } from './kube-values.ts';
import type { MemoryCluster } from './memory-cluster.ts';
import { ALL, below, shopWith, storyOf } from './shop.ts';

const NAMESPACE = 'namespaces/shop';
const CLAIM = 'persistentvolumeclaims/shop/data';
const VOLUME = 'persistentvolumes/disk';
const SECRET = 'secrets/shop/a';
const FINALIZER = { spec: { finalizers: ['kubernetes'] } };
const OBJECTS = {
  [NAMESPACE]: object('shop', [], FINALIZER),
  [VOLUME]: object('disk', [], boundTo('data')),
  [CLAIM]: object('data'),
  [SECRET]: object('a'),
};
const scope = { kind: 'namespace', text: 'shop', etcdPrefix: undefined } as const;

const writesOf = (cluster: MemoryCluster): string[] => storyOf(cluster).filter((step) => /^[-+]/.test(step));

/** The Namespace and its claim are marked, and its Secret is gone. */
async function terminatingShop(): Promise<{ cluster: MemoryCluster; to: string }> {
  const cluster = await shopWith(OBJECTS);
  const to = cluster.change(below({ [NAMESPACE]: terminating('shop', [], FINALIZER) }));
  cluster.change(below({ [CLAIM]: terminating('data') }));
  cluster.delete(SECRET);
  return { cluster, to };
}

test('the volumes are named first, then the marks are removed, and only then do objects come back', async () => {
  const { cluster, to } = await terminatingShop();
  const protect = ({ names }: VolumesAtStake) => void cluster.story.push(`+protect ${names}`);

  expect(fallsShort(await cluster.undo('', { scope, to }, { protect }))).toBe(false);
  expect(writesOf(cluster)).toEqual(['+protect disk', `+${NAMESPACE}`, `+${CLAIM}`, `+${SECRET}`]);
  expect([cluster.valueAt(at(NAMESPACE))?.trim(), cluster.valueAt(at(CLAIM))?.trim()]).toEqual([
    OBJECTS[NAMESPACE],
    OBJECTS[CLAIM],
  ]);
});

test('the marks are removed although no full backup can be read', async () => {
  const { cluster, to } = await terminatingShop();
  const history = { ...cluster.history, keysAt: () => Promise.reject(new Error('the backup is damaged')) };

  await expect(cluster.undo('', { scope, to }, { history })).rejects.toThrow('the deletion is stopped, but');
  expect(writesOf(cluster)).toEqual([`+${NAMESPACE}`, `+${CLAIM}`]);
});

test('a pass that goes on is followed until it has removed the finalizer', async () => {
  const { cluster, to } = await terminatingShop();
  const pass = new Map([
    [8, { [CLAIM]: terminating('data') }],
    [40, { [NAMESPACE]: object('shop', [], { spec: {} }) }],
  ]);
  let polls = 0;
  cluster.onPause = () => {
    polls += 1;
    const step = pass.get(polls);
    if (step !== undefined) cluster.change(below(step));
  };

  expect(fallsShort(await cluster.undo('', { scope, to, beforeDeletion: true }))).toBe(false);
  expect(writesOf(cluster)).toEqual([NAMESPACE, CLAIM, CLAIM, NAMESPACE, SECRET].map((path) => `+${path}`));
  expect(cluster.valueAt(at(NAMESPACE))?.trim()).toBe(OBJECTS[NAMESPACE]);
});

test('a stop that does not last is no success', async () => {
  const { cluster, to } = await terminatingShop();
  const markAgain = () => cluster.change(below({ [NAMESPACE]: terminating('shop', [], FINALIZER) }));
  let polls = 0;
  cluster.onPause = () => {
    polls += 1;
    if (polls % 30 === 0) markAgain();
  };
  await expect(cluster.undo('', { scope, to })).rejects.toThrow('still under way');
  expect(writesOf(cluster)).not.toContain(`+${SECRET}`);

  cluster.onPause = () => cluster.story.at(-1) === '5 s' && markAgain();
  markAgain();
  expect((await cluster.undo('', { scope, to })).stop?.hasLasted).toBe(false);
});

test('a marked volume keeps the policy that it was given since', async () => {
  const cluster = await shopWith(OBJECTS);
  const to = cluster.change(below({ [VOLUME]: terminating('disk', [], boundTo('data')) }));
  const retained = boundTo('data', 'data', 'Retain');
  cluster.change(below({ [VOLUME]: terminating('disk', [], retained) }));

  await cluster.undo(ALL, { to, beforeDeletion: true });
  expect(cluster.valueAt(at(VOLUME))?.trim()).toBe(object('disk', [], retained));
});

test('a deletion that began before the period, or outside the selection, is not stopped', async () => {
  const { cluster, to } = await terminatingShop();
  const protectedNames: string[] = [];
  const protect = ({ names }: VolumesAtStake) => void protectedNames.push(...names);

  await expect(cluster.undo('', { scope, to: String(Number(to) + 1) }, { protect })).rejects.toMatchObject({
    code: 'namespace-terminating',
  });
  await cluster.undo(at('clusterroles/'), { to, cascade: true });
  expect([writesOf(cluster), protectedNames]).toEqual([[], ['disk']]);
});

test('no mark is removed without consent, in a dry run, or before the archive has it', async () => {
  const { cluster, to } = await terminatingShop();
  await expect(cluster.undo('', { scope, to }, { confirmStop: async () => false })).rejects.toThrow(
    'declined',
  );
  expect((await cluster.undo('', { scope, to, isDryRun: true })).plan.count).toBe(1);

  cluster.isArchiving = false;
  cluster.change(below({ [CLAIM]: terminating('data', [], { status: 'new' }) }));
  await expect(cluster.undo('', { scope, to })).rejects.toMatchObject({ code: 'not-archived' });
  expect(writesOf(cluster)).toEqual([]);
});

test('an encrypted Namespace and claim get their earlier values', async () => {
  const cluster = await shopWith({
    [NAMESPACE]: encrypted('shop'),
    [CLAIM]: encrypted('data'),
    [SECRET]: encrypted('a'),
  });
  const to = cluster.change(below({ [NAMESPACE]: encrypted('marked') }));
  cluster.wait(5);
  cluster.change(below({ [CLAIM]: encrypted('marked') }));
  cluster.delete(SECRET);

  expect(fallsShort(await cluster.undo('', { scope, to, beforeDeletion: true }))).toBe(false);
  expect([NAMESPACE, CLAIM, SECRET].map((path) => cluster.valueAt(at(path)))).toEqual(
    ['shop', 'data', 'a'].map((text) => encrypted(text)),
  );
});

test('a definition loses its condition and its finalizer, and keeps every digit of its schema', () => {
  const key = objectKeyOf(Buffer.from(at('apiextensions.k8s.io/customresourcedefinitions/a.example.com')), [
    '/registry',
  ]);
  const spec = '"spec":{"maximum":9223372036854775807}';
  const marks =
    '"deletionTimestamp":"2026-03-01T09:30:00Z","finalizers":["customresourcecleanup.apiextensions.k8s.io"]';
  const conditions = '[{"type":"Established"},{"type":"Terminating"}]';
  const value = Buffer.from(
    `{"metadata":{"uid":"d",${marks}},${spec},"status":{"conditions":${conditions}}}`,
  );

  expect(unmarkedValue(objectOf(key ?? expect.unreachable(), value), value)?.toString()).toBe(
    `{"metadata":{"uid":"d"},${spec},"status":{"conditions":[{"type":"Established"}]}}`,
  );
});

test('a claim is not called stopped while its namespace goes on terminating', async () => {
  const { cluster, to } = await terminatingShop();
  const report = await cluster.undo(at(CLAIM), { to, beforeDeletion: true });
  expect([fallsShort(report), writesOf(cluster)]).toEqual([true, []]);
});
