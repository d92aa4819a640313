import { expect, test } from 'vitest';
import { RestoreError } from '../../../src/backup/restore/restore-error.ts';
import { prefixOf } from '../../../src/undo/causes/key-groups.ts';
import { Summary } from '../../../src/undo/summary/summary.ts';
import { at, boundTo, encrypted, helmRelease, object, terminating } from '../kube-values.ts';
import { create, gone, many, put, type Step, summarise } from './steps.ts';

async function deletionsIn(steps: readonly Step[], from = 0): Promise<string[]> {
  return (await summarise(steps, from)).listed.map(
    ({ group, keys, before, origin, hasDependents, isRoutine }) => {
      const what = origin ?? (group.kind === 'namespace' ? group.name : String(prefixOf(group)));
      return `${keys} of ${what} after ${before}${hasDependents ? ', cascade' : ''}${isRoutine ? ', routine' : ''}`;
    },
  );
}

test('a mass deletion stands out from steady deletions under the same prefix', async () => {
  const churn = many(5, (n) => `/app/jobs/${n}`).map((key, second): Step => [second, 'deleted', [key]]);
  expect(await deletionsIn([...churn, [6, 'deleted', many(50, (n) => `/app/jobs/x${n}`)]])).toEqual([
    '50 of /app/jobs/ after 6',
    '5 of /app/jobs/ after 1',
  ]);
});

test('one request that deletes under many prefixes is one deletion', async () => {
  expect(await deletionsIn([[0, 'deleted', many(300, (n) => `/app/${n}/name`)]])).toEqual([
    '300 of /app/ after 1',
  ]);
});

test('keys that are deleted one by one are one deletion, also across minutes, until a pause', async () => {
  const steps = [58, 59, 61, 65, 90].map((second): Step => [second, 'deleted', [`user:${second}`]]);
  expect(await deletionsIn(steps)).toEqual(['4 of user: after 1', '1 of user: after 5']);
});

test('the deletion of a namespace begins when it is marked, and lasts until it is gone', async () => {
  const namespace = ['/registry/namespaces/shop'];
  const marked = { metadata: { uid: 'a', deletionTimestamp: '2026-03-01T09:30:00Z' } };
  expect(
    await deletionsIn([
      [0, 'changed', namespace, { metadata: { uid: 'a' } }],
      [1, 'deleted', ['/registry/pods/shop/job']],
      [2, 'changed', namespace, marked],
      [7, 'deleted', ['/registry/secrets/shop/a']],
      [8, 'changed', namespace, marked],
      [40, 'deleted', ['/registry/pods/shop/web']],
      [45, 'deleted', namespace],
    ]),
  ).toEqual(['3 of shop after 3', '1 of shop after 2']);
});

const CLAIM = 'persistentvolumeclaims/shop/data';

test('the deletion of any object begins when it is marked, however long its finalizer takes', async () => {
  const steps = [
    put(0, CLAIM, object('c')),
    put(1, CLAIM, terminating('c')),
    put(900, CLAIM, terminating('c')),
  ];
  const volume = [
    put(3601, 'persistentvolumes/v', terminating('v', [], boundTo('data'))),
    gone(3630, 'persistentvolumes/v'),
  ];
  expect(await deletionsIn([...steps, gone(3600, CLAIM), ...volume])).toEqual(['2 of shop after 2']);
});

test('the last change of an encrypted claim is taken for its mark', async () => {
  const steps = [put(0, CLAIM, encrypted('bound')), put(2, CLAIM, encrypted('marked')), gone(3600, CLAIM)];
  expect(await deletionsIn(steps)).toEqual(['1 of shop after 2']);
});

test('an encrypted Namespace is marked by the change that its deletion follows', async () => {
  const changes = [0, 3600, 3601].map((second) => put(second, 'namespaces/shop', encrypted(String(second))));
  expect(
    await deletionsIn([...changes, gone(3605, 'secrets/shop/a'), gone(3700, 'namespaces/shop')]),
  ).toEqual(['2 of shop after 2']);
});

test('a definition and its objects in all namespaces are one deletion', async () => {
  const definition = 'apiextensions.k8s.io/customresourcedefinitions/widgets.example.com';
  const widgets = ['red', 'blue'].map((namespace) => gone(1, `example.com/widgets/${namespace}/w`));
  expect(
    await deletionsIn([
      put(0, definition, terminating('d')),
      ...widgets,
      gone(1, 'secrets/bank/a'),
      gone(2, definition),
      gone(2, 'apiregistration.k8s.io/apiservices/v1.example.com'),
    ]),
  ).toEqual([
    `3 of ${at(definition)} after 1, cascade`,
    '1 of bank after 4',
    `1 of ${at('apiregistration.k8s.io/apiservices/')} after 6, routine`,
  ]);
});

test('an owner and the namespace that goes with it are one deletion, which ends when they are back', async () => {
  expect(
    await deletionsIn([
      gone(0, 'clusterroles/blue'),
      put(1, 'namespaces/shop', terminating('shop', ['ClusterRole/blue'])),
      gone(6, 'secrets/shop/a'),
      gone(20, 'namespaces/shop'),
      [30, 'created', [at('namespaces/shop')], object('shop')],
      gone(40, 'secrets/shop/a'),
    ]),
  ).toEqual([`3 of ${at('clusterroles/blue')} after 1, cascade`, '1 of shop after 6']);
});

test('several cluster-wide objects are undone by their prefix', async () => {
  expect(await deletionsIn([gone(0, 'clusterroles/a'), gone(1, 'clusterroles/b')])).toEqual([
    '2 of /registry/clusterroles/ after 1, cascade',
  ]);
});

test('routine deletions neither hide an accident nor move its moment', async () => {
  const routine = many(30, String).flatMap((n): Step[] => [
    [0, 'deleted', many(9, (event) => at(`events/team-${n}/${event}`))],
    [0, 'created', many(9, (lock) => `/locks/${n}/${lock}`), '', 7n],
    [0, 'deleted', many(9, (lock) => `/locks/${n}/${lock}`)],
    gone(0, `jobs/team-${n}/report-29000000`),
    put(0, `pods/team-${n}/p`, terminating('p', ['ReplicaSet/r'])),
    gone(0, `pods/team-${n}/p`),
  ]);
  const listed = await deletionsIn([
    ...routine,
    gone(1, 'secrets/team-1/a'),
    gone(2, 'jobs/team-2/mine'),
    [3, 'deleted', ['/app/a']],
  ]);
  expect(listed.filter((line) => !line.endsWith('routine')).sort()).toEqual([
    '1 of /app/ after 183',
    '1 of team-1 after 181',
    '1 of team-2 after 182',
  ]);
  expect(listed).toHaveLength(5);
});

test('a prefix with many large deletions leaves room for the others', async () => {
  const nightly = many(3000, String).map(
    (n): Step => [60 * Number(n), 'deleted', ['/app/cache/a', '/app/cache/b']],
  );
  expect(await deletionsIn([[0, 'deleted', ['/app/config/a']], ...nightly])).toContain(
    '1 of /app/config/ after 1',
  );
});

test('a deletion that began before the period is proposed from its start', async () => {
  const steps = [
    put(0, 'namespaces/shop', terminating('shop')),
    gone(5, 'secrets/shop/a'),
    put(5, 'secrets/bank/a', terminating('a')),
    gone(6, 'secrets/bank/a'),
    gone(7, 'secrets/bank/b'),
    gone(900, 'namespaces/shop'),
  ];
  expect((await deletionsIn(steps, 4)).sort()).toEqual(['1 of bank after 5', '1 of shop after 1']);
});

test('a key expires although it got its lease before the period', async () => {
  const steps: Step[] = [
    [0, 'created', ['/locks/a'], '', 7n],
    [60, 'deleted', ['/locks/a']],
  ];
  expect(await deletionsIn(steps, 1)).toEqual(['1 of /locks/ after 2, routine']);
});

test.for([
  ['ClusterRole/o', 'clusterroles/o', 'secrets/shop/a', at('clusterroles/o')],
  ['Namespace/o', 'namespaces/o', 'clusterroles/a', 'o'],
] as const)('what %s owns goes with it, even without a finalizer', async ([owner, path, dependent, what]) => {
  const steps = [put(0, dependent, object('a', [owner])), gone(60, path), gone(60, dependent)];
  expect(await deletionsIn(steps, 1)).toEqual([`2 of ${what} after 2, cascade`]);
});

test('a damaged log before the period does not prevent a summary', async () => {
  const damaged = {
    [Symbol.asyncIterator]: () => ({
      next: () => Promise.reject(new RestoreError('unreachable', 'damaged')),
    }),
  };
  await expect(new Summary(60_000, []).recall(damaged)).resolves.toBeUndefined();
});

/** A short-lived object every two seconds. */
const churn = (kind: string, fromSecond: number, count: number): Step[] =>
  many(count, String).flatMap((n): Step[] => {
    const second = fromSecond + 2 * Number(n);
    const path = `${kind}/shop/short-${second}`;
    return [create(second, path, object(n)), gone(second + 0.5, path)];
  });

test.for(['example.com/scans', 'secrets'])(
  'steady deletions of %s neither join an accident nor move it',
  async (kind) => {
    const listed = await deletionsIn([
      ...churn(kind, 0, 5),
      create(10, 'secrets/shop/recent', object('recent')),
      ...churn(kind, 10, 15),
      gone(40, 'secrets/shop/old'),
      gone(40, 'secrets/shop/recent'),
      ...churn(kind, 42, 5),
    ]);
    expect(listed).toEqual(['2 of shop after 42', '25 of shop after 2, routine']);
  },
);

test('a lock without a lease is routine, but an undo that is practised again and again is not', async () => {
  const cycles = (lifeSeconds: number): Step[] =>
    many(6, String).flatMap((n): Step[] => [
      [2 * lifeSeconds * Number(n), 'created', ['/app/a']],
      [2 * lifeSeconds * Number(n) + lifeSeconds, 'deleted', ['/app/a']],
    ]);
  expect(await deletionsIn(cycles(1))).toEqual(['6 of /app/ after 2, routine']);
  expect((await deletionsIn(cycles(20))).join()).not.toContain('routine');
});

test('old keys that have been deleted for a long time do not move an accident of another kind', async () => {
  const expiring = many(20, String).map((n) => gone(3 * Number(n), `example.com/workflows/shop/w${n}`));
  expect(await deletionsIn([...expiring, gone(58, 'secrets/shop/a')])).toContain('1 of shop after 21');
});

test('the deletion of a Helm release begins when Helm marks it', async () => {
  const release = 'secrets/shop/sh.helm.release.v1.web.v1';
  const uninstall = (deployed: string, marked: string): Step[] => [
    put(0, release, deployed),
    put(100, release, marked),
    gone(100, 'deployments/shop/web'),
    gone(220, release),
  ];
  expect(await deletionsIn(uninstall(helmRelease('deployed'), helmRelease('uninstalling')))).toEqual([
    '2 of shop after 2',
  ]);
  expect(await deletionsIn(uninstall(encrypted('deployed'), encrypted('marked')))).toEqual([
    '2 of shop after 2',
  ]);
});

test.for([
  ['example.com/widgets/shop/w', 5, 1],
  ['example.com/widgets/shop/w', 500, 2],
  ['secrets/shop/s', 5, 2],
] as const)(
  'the encrypted %s, changed %i s before its deletion, is proposed from revision %i',
  async ([path, seconds, before]) => {
    expect(await deletionsIn([put(0, path, encrypted('a')), gone(seconds, path)])).toEqual([
      `1 of shop after ${before}`,
    ]);
  },
);

test('a deletion that is under way is listed first, with the volumes that would be erased', async () => {
  const {
    listed: [first],
  } = await summarise([
    create(0, 'namespaces/shop', object('shop')),
    create(0, 'persistentvolumes/disk', object('disk', [], boundTo('data'))),
    create(0, 'persistentvolumes/kept', object('kept', [], boundTo('logs', 'logs', 'Retain'))),
    [1, 'deleted', many(50, (n) => `/app/${n}`)],
    put(60, 'namespaces/shop', terminating('shop')),
  ]);
  expect(first).toMatchObject({ before: 5n, keys: 0, volumes: { names: ['disk'], searches: [] } });
});

test('the volumes of a namespace that is older than the log are left to kubectl', async () => {
  const {
    listed: [first],
  } = await summarise([put(0, 'namespaces/shop', terminating('shop'))]);
  expect(first?.volumes).toEqual({ names: [], searches: [{ namespace: 'shop' }] });
});

test.for([
  ['a readable', terminating('shop'), [object('shop')]],
  ['an encrypted', encrypted('marked'), [encrypted('old'), encrypted('old')]],
] as const)(
  'after %s Namespace was stopped, a later deletion in it is one of its own',
  async ([, mark, unmarks]) => {
    const { listed } = await summarise([
      put(0, 'namespaces/shop', mark),
      gone(5, 'secrets/shop/a'),
      ...unmarks.map((value) => put(20, 'namespaces/shop', value)),
      gone(22, 'secrets/shop/b'),
      gone(50, 'secrets/shop/c'),
    ]);
    expect(listed.map(({ keys, underWay }) => [keys, underWay.length])).toEqual([
      [2, 0],
      [1, 0],
    ]);
  },
);

test('an edit of an encrypted Namespace is no deletion if something is then created in it', async () => {
  const steps = [put(0, 'namespaces/shop', encrypted('label')), create(5, 'secrets/shop/a', encrypted('a'))];
  expect((await summarise(steps)).listed).toEqual([]);
});

test.for([
  [2, [1n]],
  [60, [2n, 1n]],
] as const)(
  'a namespace that is deleted %i s after its claim is stopped with it, or first',
  async ([seconds, starts]) => {
    const { listed } = await summarise([
      put(0, CLAIM, terminating('c')),
      put(seconds, 'namespaces/shop', terminating('shop')),
    ]);
    expect(listed.map(({ before }) => before)).toEqual(starts);
  },
);
