import { expect, test } from 'vitest';
import { encrypted, object, terminating } from '../kube-values.ts';
import { create, gone, put, readLate, type Step, summarise } from './steps.ts';

/** The archiver was away for an hour, and has read these steps at once. */
const inAnHour = (...steps: readonly Step[]): Step[] => readLate(0, 3600, steps);

/** Each accident as its keys, and the revision to which its undo goes back. */
async function accidentsIn(steps: readonly Step[]): Promise<string[]> {
  const { accidents } = await summarise(steps);
  return accidents.map(({ keys, before }) => `${keys} after ${before}`).sort();
}

test.for([
  ['in two namespaces', [gone(1, 'configmaps/shop/a'), gone(1, 'secrets/blog/b')]],
  ['in one namespace', [gone(1, 'configmaps/shop/a'), gone(1, 'secrets/shop/b')]],
] as const)('deletions %s that were read late form no burst', async ([, steps]) => {
  expect(await accidentsIn(steps)).toEqual(['2 after 1']);
  expect(await accidentsIn(inAnHour(...steps))).toEqual(['1 after 1', '1 after 2']);
});

test('a deletion that was read late forms no burst with one just after the return', async () => {
  const steps = [...inAnHour(gone(0, 'configmaps/shop/a')), gone(3601, 'secrets/blog/b')];
  const { accidents } = await summarise(steps);

  expect(accidents.map(({ earliestMs }) => earliestMs)).toEqual([undefined, 0]);
});

test('what goes with its namespace or owner is one deletion, however late it was read', async () => {
  const namespace = inAnHour(
    put(0, 'namespaces/shop', terminating('n')),
    gone(0, 'secrets/shop/a'),
    gone(0, 'namespaces/shop'),
  );
  expect(await accidentsIn(namespace)).toEqual(['2 after 1']);

  const owned = [
    put(0, 'replicasets/shop/web-1', object('r', ['apps/v1 Deployment/web'])),
    gone(0, 'deployments/shop/web'),
    ...inAnHour(gone(0, 'replicasets/shop/web-1')),
  ];
  expect(await accidentsIn(owned)).toEqual(['2 after 2']);
});

test.for(['services/specs/shop/web', 'pods/shop/debug', 'secrets/shop/sh.helm.release.v1.web.v1'])(
  'the late write of an encrypted %s is not taken for its mark',
  async (path) => {
    const steps = [put(1, path, encrypted('edited')), gone(1, path)];

    expect(await accidentsIn(steps)).toEqual(['1 after 1']);
    expect(await accidentsIn(inAnHour(...steps))).toEqual(['1 after 2']);
  },
);

test('the late edit of an encrypted namespace is not taken for the cause of a deletion', async () => {
  const steps = inAnHour(put(0, 'namespaces/shop', encrypted('labelled')), gone(0, 'secrets/shop/a'));
  const { accidents } = await summarise(steps);

  expect(accidents.filter(({ keys }) => keys > 0)).toMatchObject([{ before: 2n, underWay: [] }]);
});

test('a key that is deleted again and again is no lock if its lifetimes are unknown', async () => {
  const life: Step[] = [
    [1, 'created', ['/app/config']],
    [1, 'deleted', ['/app/config']],
  ];
  const steps = Array.from({ length: 5 }, () => life).flat();
  const areRoutine = async (log: readonly Step[]): Promise<boolean> =>
    (await summarise(log)).listed.some(({ isRoutine }) => isRoutine);

  expect(await areRoutine(steps)).toBe(true);
  expect(await areRoutine(inAnHour(...steps))).toBe(false);
});

test.for([
  [-60, 'undone'],
  [60, 'unknown'],
] as const)('an object of second %i that is back after a late deletion is %s', async ([second, outcome]) => {
  const value = JSON.stringify({ metadata: { uid: 'a', creationTimestamp: new Date(second * 1000) } });
  const steps = inAnHour(gone(0, 'configmaps/shop/a'), create(0, 'configmaps/shop/a', value));

  expect((await summarise(steps)).accidents).toMatchObject([{ outcome }]);
});
