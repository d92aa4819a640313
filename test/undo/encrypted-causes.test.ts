import { expect, test } from 'vitest';
import { gone, put, summarise } from './history/steps.ts';
import { encrypted } from './kube-values.ts';

test('the deletion of an encrypted pod begins with its mark, and not with its kubelet’s last write', async () => {
  const pod = 'pods/shop/debug';
  const { listed } = await summarise([
    put(0, pod, encrypted('running')),
    put(100, pod, encrypted('marked')),
    put(130, pod, encrypted('stopped')),
    put(131, pod, encrypted('no grace')),
    gone(131, pod),
  ]);
  expect(listed.map(({ before }) => before)).toEqual([2n]);
});

test('an encrypted claim is one deletion with its StatefulSet, whenever that was last written', async () => {
  const set = 'statefulsets/shop/db';
  const claim = 'persistentvolumeclaims/shop/data-db-0';
  const { listed } = await summarise([
    put(0, set, encrypted('status')),
    gone(29, set),
    put(29, claim, encrypted('marked')),
    gone(32, claim),
  ]);
  expect(listed).toMatchObject([{ before: 1n, keys: 2 }]);
});
