import { expect, test } from 'vitest';
import type { Change } from '../../../src/backup/history/entry.ts';
import { prefixOf } from '../../../src/backup/history/key-groups.ts';
import { createSummary } from '../../../src/backup/history/summary.ts';
import { at, boundTo, encrypted, object, terminating } from '../undo/kube-values.ts';

type Step = readonly [
  second: number,
  change: Change,
  keys: readonly string[],
  value?: object | string,
  lease?: bigint,
];

/** The first step is revision 2. */
function deletionsIn(steps: readonly Step[]): string[] {
  const summary = createSummary(60_000, ['/registry']);
  for (const [index, [second, change, keys, value = {}, lease = 0n]] of steps.entries()) {
    const revision = BigInt(index + 2);
    const events = keys.map((key) => ({
      change,
      keyValue: Buffer.of(),
      key: Buffer.from(key),
      value: Buffer.from(typeof value === 'string' ? value : JSON.stringify(value)),
      lease,
    }));
    summary.add({ kind: 'changes', revision, atMs: second * 1000, events });
  }
  summary.cut();
  return summary.deletions().listed.map(({ group, keys, before, origin, hasDependents, isRoutine }) => {
    const what = origin ?? (group.kind === 'namespace' ? group.name : String(prefixOf(group)));
    return `${keys} of ${what} after ${before}${hasDependents ? ', cascade' : ''}${isRoutine ? ', routine' : ''}`;
  });
}

const many = (count: number, nameOf: (index: number) => string): string[] =>
  Array.from({ length: count }, (_, index) => nameOf(index));

test('a mass deletion stands out from steady deletions under the same prefix', () => {
  const churn = many(5, (n) => `/app/jobs/${n}`).map((key, second): Step => [second, 'deleted', [key]]);
  expect(deletionsIn([...churn, [6, 'deleted', many(50, (n) => `/app/jobs/x${n}`)]])).toEqual([
    '50 of /app/jobs/ after 6',
    '5 of /app/jobs/ after 1',
  ]);
});

test('one request that deletes under many prefixes is one deletion', () => {
  expect(deletionsIn([[0, 'deleted', many(300, (n) => `/app/${n}/name`)]])).toEqual(['300 of /app/ after 1']);
});

test('keys that are deleted one by one are one deletion, also across minutes, until a pause', () => {
  const steps = [58, 59, 61, 65, 90].map((second): Step => [second, 'deleted', [`user:${second}`]]);
  expect(deletionsIn(steps)).toEqual(['4 of user: after 1', '1 of user: after 5']);
});

test('the deletion of a namespace begins when it is marked, and lasts until it is gone', () => {
  const namespace = ['/registry/namespaces/shop'];
  const marked = { metadata: { uid: 'a', deletionTimestamp: '2026-03-01T09:30:00Z' } };
  expect(
    deletionsIn([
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

const put = (second: number, path: string, value: string): Step => [second, 'changed', [at(path)], value];
const gone = (second: number, path: string): Step => [second, 'deleted', [at(path)]];
const CLAIM = 'persistentvolumeclaims/shop/data';

test('the deletion of any object begins when it is marked, however long its finalizer takes', () => {
  const steps = [
    put(0, CLAIM, object('c')),
    put(1, CLAIM, terminating('c')),
    put(900, CLAIM, terminating('c')),
  ];
  const volume = [
    put(3601, 'persistentvolumes/v', terminating('v', [], boundTo('data'))),
    gone(3630, 'persistentvolumes/v'),
  ];
  expect(deletionsIn([...steps, gone(3600, CLAIM), ...volume])).toEqual(['2 of shop after 2']);
});

test('the last change of an encrypted claim is taken for its mark', () => {
  const steps = [put(0, CLAIM, encrypted('bound')), put(2, CLAIM, encrypted('marked')), gone(3600, CLAIM)];
  expect(deletionsIn(steps)).toEqual(['1 of shop after 2']);
});

test('an encrypted Namespace is marked by the change that its deletion follows', () => {
  const changes = [0, 3600, 3601].map((second) => put(second, 'namespaces/shop', encrypted(String(second))));
  expect(deletionsIn([...changes, gone(3605, 'secrets/shop/a'), gone(3700, 'namespaces/shop')])).toEqual([
    '2 of shop after 2',
  ]);
});

test('a definition and its objects in all namespaces are one deletion', () => {
  const definition = 'apiextensions.k8s.io/customresourcedefinitions/widgets.example.com';
  const widgets = ['red', 'blue'].map((namespace) => gone(1, `example.com/widgets/${namespace}/w`));
  expect(
    deletionsIn([
      put(0, definition, terminating('d')),
      ...widgets,
      gone(1, 'secrets/bank/a'),
      gone(2, definition),
    ]),
  ).toEqual([`3 of ${at(definition)} after 1, cascade`, '1 of bank after 4']);
});

test('an owner and the namespace that goes with it are one deletion, which ends when they are back', () => {
  expect(
    deletionsIn([
      gone(0, 'clusterroles/blue'),
      put(1, 'namespaces/shop', terminating('shop', ['ClusterRole/blue'])),
      gone(6, 'secrets/shop/a'),
      gone(20, 'namespaces/shop'),
      [30, 'created', [at('namespaces/shop')], object('shop')],
      gone(40, 'secrets/shop/a'),
    ]),
  ).toEqual([`3 of ${at('clusterroles/blue')} after 1, cascade`, '1 of shop after 6']);
});

test('several cluster-wide objects are undone by their prefix', () => {
  expect(deletionsIn([gone(0, 'clusterroles/a'), gone(1, 'clusterroles/b')])).toEqual([
    '2 of /registry/clusterroles/ after 1, cascade',
  ]);
});

test('routine deletions neither hide an accident nor move its moment', () => {
  const routine = many(30, String).flatMap((n): Step[] => [
    [0, 'deleted', many(9, (event) => at(`events/team-${n}/${event}`))],
    [0, 'created', many(9, (lock) => `/locks/${n}/${lock}`), '', 7n],
    [0, 'deleted', many(9, (lock) => `/locks/${n}/${lock}`)],
    gone(0, `jobs/team-${n}/report-29000000`),
    put(0, `pods/team-${n}/p`, terminating('p', ['ReplicaSet/r'])),
    gone(0, `pods/team-${n}/p`),
  ]);
  const listed = deletionsIn([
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

test('a prefix with many large deletions leaves room for the others', () => {
  const nightly = many(3000, String).map(
    (n): Step => [60 * Number(n), 'deleted', ['/app/cache/a', '/app/cache/b']],
  );
  expect(deletionsIn([[0, 'deleted', ['/app/config/a']], ...nightly])).toContain('1 of /app/config/ after 1');
});
