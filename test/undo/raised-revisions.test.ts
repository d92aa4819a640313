import { expect, test } from 'vitest';
import { COMPARED_REVISIONS_MAX } from '../../src/undo/history/later-values.ts';
import { selectionOf } from '../../src/undo/history/selection.ts';
import { findLatestDeletion } from '../../src/undo/latest-deletion.ts';
import { findSecondLives } from '../../src/undo/reading/second-lives.ts';
import { tracePeriod } from '../../src/undo/reading/traced-keys.ts';
import { MemoryCluster } from './memory-cluster.ts';

const SCOPE = { kind: 'prefix', text: '/app/', etcdPrefix: undefined } as const;

/** The key is deleted at revision 4, and written again after the recovery. */
async function recoveredAfterDeletion(): Promise<MemoryCluster> {
  const cluster = await MemoryCluster.with({ '/app/password': 'old' });
  cluster.delete('/app/');
  await cluster.recover({ '/app/password': 'new' });
  return cluster;
}

test('the search for a deletion does not read the revisions that a recovery has skipped', async () => {
  const cluster = await recoveredAfterDeletion();
  const remarks: string[] = [];
  const ports = cluster.ports({ remark: (text) => remarks.push(text) });

  expect(await findLatestDeletion({ scope: SCOPE, epoch: 2 }, ports)).toMatchObject({ before: 3n });
  expect(remarks).toEqual([]);
});

test('the revisions that a recovery has skipped do not use up the limit of a comparison', async () => {
  const { history } = await recoveredAfterDeletion();
  const selection = selectionOf(SCOPE);
  const options = { history, point: await history.plan('3', 2), until: null, selection, etcdPrefixes: [] };
  expect((await tracePeriod(options, [], COMPARED_REVISIONS_MAX)).keys.problem).toBeNull();

  const period = await tracePeriod({ ...options, until: 4n });
  const { lives, problem } = await findSecondLives(options, period, selection, COMPARED_REVISIONS_MAX);
  expect([[...lives.keys()], problem]).toEqual([['/app/password'], null]);
});
