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
