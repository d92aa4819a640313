import { expect, test } from 'vitest';
import { encodeFields } from '../../src/etcd/protobuf.ts';
import { withNextGeneration } from '../../src/undo/kubernetes/generations.ts';
import { at, encrypted, object } from './kube-values.ts';
import type { MemoryCluster } from './memory-cluster.ts';
import { ALL, below, shopWith, storyOf } from './shop.ts';

const COUPON = 'shop.example.com/coupons/shop/spring';
const AGENT = 'daemonsets/shop/agent';
const COUNTER = 'deprecated.daemonset.template.generation';

/** @param observed the generation that the operator has dealt with, and the second at which it said so */
function coupon(percent: number, generation: number, observed = generation): string {
  const managedFields = [{ manager: 'till', subresource: 'status', time: new Date(1000 * observed) }];
  const status = { conditions: [{ observedGeneration: observed }], observedGeneration: observed };
  return object('spring', [], { spec: { percent }, status }, { generation, managedFields });
}

/** A coupon whose operator has written more than an acknowledgement. */
function reconciled(percent: number, generation: number, note: string): string {
  const status = { note, observedGeneration: generation };
  return object('spring', [], { spec: { percent }, status }, { generation });
}

function agent(image: string, generation: number, counter: number): string {
  const annotations = { [COUNTER]: String(counter) };
  return object('agent', [], { spec: { template: { image } } }, { generation, annotations });
}

const write = (cluster: MemoryCluster, value: string | null, path = COUPON): string =>
  cluster.change(below({ [path]: value }));

test('a reverted object gets a generation above its present one, and keeps its old status', async () => {
  const cluster = await shopWith({ [COUPON]: coupon(10, 1) });
  const to = write(cluster, coupon(100, 2));

  await cluster.undo(ALL, { to, overwrite: true });
  expect(cluster.valueAt(at(COUPON))).toBe(coupon(10, 3, 1));
});

test('a second run writes nothing, also after the operator has acknowledged the first', async () => {
  const cluster = await shopWith({ [COUPON]: coupon(10, 1) });
  const to = write(cluster, coupon(100, 2));
  await cluster.undo(ALL, { to, overwrite: true });
  const story = storyOf(cluster);

  const atOnce = await cluster.undo(at(COUPON), { to, overwrite: true });
  write(cluster, coupon(10, 3));
  const later = await cluster.undo(at(COUPON), { to, overwrite: true });

  expect([atOnce, later].map(({ plan }) => [...plan.treatments.keys()])).toEqual([['same'], ['same']]);
  expect(storyOf(cluster)).toEqual(story);
});

test('a second run leaves the status with which the operator has answered the first', async () => {
  const cluster = await shopWith({ [COUPON]: reconciled(10, 1, 'first') });
  const to = write(cluster, reconciled(100, 2, 'second'));
  await cluster.undo(ALL, { to, overwrite: true });
  write(cluster, reconciled(10, 3, 'third'));

  await cluster.undo(ALL, { to, overwrite: true });
  expect(cluster.valueAt(at(COUPON))).toBe(reconciled(10, 3, 'third'));
});

test('a status that was changed within one generation is reverted', async () => {
  const cluster = await shopWith({ [COUPON]: reconciled(10, 1, 'good') });
  const to = write(cluster, reconciled(10, 1, 'bad'));

  await cluster.undo(ALL, { to, overwrite: true });
  expect(cluster.valueAt(at(COUPON))).toContain('good');
});

test.for([
  { past: reconciled(10, 1, 'a'), now: reconciled(20, 2, 'c'), treatment: 'revert' },
  { past: null, now: reconciled(20, 2, 'c'), treatment: 'prune' },
  { past: reconciled(10, 1, 'a'), now: reconciled(30, 3, 'c'), treatment: 'changedLater' },
  { past: reconciled(20, 2, 'a'), now: reconciled(20, 2, 'c'), treatment: 'changedLater' },
])('a later status keeps --until from no edit or creation: %# $treatment', async (each) => {
  const cluster = await shopWith(each.past === null ? {} : { [COUPON]: each.past });
  const to = write(cluster, reconciled(20, 2, 'b'));
  const until = String(cluster.revision);
  write(cluster, each.now);

  const { plan } = await cluster.undo(ALL, { to, until, overwrite: true, prune: true });
  expect([...plan.treatments.keys()]).toEqual([each.treatment]);
});

test('a deleted object gets a generation above its last archived one, also after --until', async () => {
  const cluster = await shopWith({ [COUPON]: coupon(10, 1) });
  const to = write(cluster, coupon(20, 7));
  write(cluster, null);
  const until = String(cluster.revision);

  await cluster.undo(ALL, { to, until });
  expect(cluster.valueAt(at(COUPON))).toBe(coupon(10, 8, 1));

  write(cluster, null);
  await cluster.undo(ALL, { to, until });
  expect(cluster.valueAt(at(COUPON))).toBe(coupon(10, 9, 1));
});

test('what an undo has put back is no other value, if it is deleted again', async () => {
  const cluster = await shopWith({ [COUPON]: coupon(10, 1) });
  const request = { to: write(cluster, null), until: String(cluster.revision), beforeDeletion: true };
  await cluster.undo(ALL, request);
  write(cluster, null);

  const { others } = await cluster.undo(ALL, request);
  expect([others.size, cluster.valueAt(at(COUPON))]).toEqual([0, coupon(10, 3, 1)]);
});

test('a deletion that is stopped raises the generation too', async () => {
  const path = 'apiextensions.k8s.io/customresourcedefinitions/coupons.shop.example.com';
  const definition = (metadata: object): string => object('coupons', [], {}, metadata);
  const cluster = await shopWith({ [path]: definition({ generation: 1 }) });
  const to = write(cluster, definition({ generation: 2, deletionTimestamp: '2026-03-01T09:30:00Z' }), path);

  const { stop, plan } = await cluster.undo(ALL, { to, beforeDeletion: true });
  expect([stop?.keys, plan.count]).toEqual([[at(path)], 0]);
  expect(cluster.valueAt(at(path))).toBe(definition({ generation: 3 }));
});

test('a DaemonSet’s template generation grows if its template changes, and otherwise stays', async () => {
  const cluster = await shopWith({ [AGENT]: agent('a', 1, 1) });
  const to = write(cluster, agent('b', 2, 2), AGENT);

  await cluster.undo(ALL, { to, overwrite: true });
  expect(cluster.valueAt(at(AGENT))).toBe(agent('a', 3, 3));
  expect((await cluster.undo(ALL, { to, overwrite: true })).plan.count).toBe(0);
});

test('the encrypted objects that keep their generation are named', async () => {
  const cluster = await shopWith({
    [COUPON]: encrypted('ten'),
    'secrets/shop/db': encrypted('old'),
    'secrets/other/db': encrypted('stays'),
  });
  const to = cluster.delete(COUPON, 'secrets/shop/');

  const { plan } = await cluster.undo(ALL, { to });
  expect(plan.remarks.get('oldGeneration')?.keys.map(String)).toEqual([at(COUPON)]);
  expect(cluster.valueAt(at(COUPON))).toBe(encrypted('ten'));
});

test('in JSON, every other byte is kept', () => {
  const text = (generation: number): Buffer =>
    Buffer.from(
      '{"a":{"metadata":{"generation":1}},"b":"\\\\","c":"\\",\\"metadata\\":{","metadata":{"annotations":' +
        `{"b":"\\u003c ü","10":"x","9":"y","generation":"1"},"generation":${generation},"uid":"u"},` +
        '"spec":{"large":9223372036854775807,"float":1.0}}\n',
    );
  expect(withNextGeneration(text(9), 0n).toString()).toBe(text(10).toString());
});

test('in protobuf, every other byte is kept', () => {
  // Kubernetes writes a field that is zero, too.
  const zero = (number: number): Buffer => Buffer.of(number << 3, 0);
  const stored = (generation: Buffer): Buffer => {
    const metadata = Buffer.concat([encodeFields([[5, 'uid']]), generation, zero(10)]);
    const raw = Buffer.concat([encodeFields([[1, metadata]]), zero(4)]);
    return Buffer.concat([
      Buffer.from('k8s\0'),
      encodeFields([
        [2, raw],
        [3, ''],
      ]),
    ]);
  };

  expect(withNextGeneration(stored(Buffer.of(0x38, 1)), 127n)).toEqual(stored(Buffer.of(0x38, 0x80, 1)));
  expect(withNextGeneration(stored(zero(7)), 127n)).toEqual(stored(zero(7)));
});

test.for([object('none'), '{"metadata":{"generation":"many"}}', '{"metadata":{"generation":1', 'k8s\0\xff'])(
  '%j gets no generation',
  (text) => {
    const value = Buffer.from(text, 'latin1');
    expect(withNextGeneration(value, 5n)).toBe(value);
  },
);
