import { expect, test } from 'vitest';
import type { Change } from '../../../src/backup/history/entry.ts';
import { createSummary, prefixOf } from '../../../src/backup/history/summary.ts';

type Step = readonly [second: number, change: Change, keys: readonly string[], value?: object];

/** The first step is revision 2. */
function deletionsIn(steps: readonly Step[]): string[] {
  const summary = createSummary(60_000, ['/registry']);
  for (const [at, [second, change, keys, value = {}]] of steps.entries()) {
    const revision = BigInt(at + 2);
    const events = keys.map((key) => ({
      change,
      keyValue: Buffer.of(),
      key: Buffer.from(key),
      value: Buffer.from(JSON.stringify(value)),
    }));
    summary.add({ kind: 'changes', revision, atMs: second * 1000, events });
  }
  summary.cut();
  return summary
    .deletions()
    .map(
      ({ group, keys, before }) =>
        `${keys} of ${group.kind === 'namespace' ? group.name : String(prefixOf(group))} after ${before}`,
    );
}

const many = (count: number, nameOf: (at: number) => string): string[] =>
  Array.from({ length: count }, (_, at) => nameOf(at));

test('a mass deletion stands out from steady deletions under the same prefix', () => {
  const churn = many(5, (at) => `/app/jobs/${at}`).map((key, at): Step => [at, 'deleted', [key]]);
  expect(deletionsIn([...churn, [6, 'deleted', many(50, (at) => `/app/jobs/x${at}`)]])).toEqual([
    '50 of /app/jobs/ after 6',
    '5 of /app/jobs/ after 1',
  ]);
});

test('one request that deletes under many prefixes is one deletion', () => {
  expect(deletionsIn([[0, 'deleted', many(300, (at) => `/app/${at}/name`)]])).toEqual([
    '300 of /app/ after 1',
  ]);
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
