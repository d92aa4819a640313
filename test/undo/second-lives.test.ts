import { expect, test } from 'vitest';
import { selectionOf } from '../../src/undo/history/selection.ts';
import { findSecondLives } from '../../src/undo/reading/second-lives.ts';
import { tracePeriod } from '../../src/undo/reading/traced-keys.ts';
import { MemoryCluster } from './memory-cluster.ts';

const FIRST_ACCIDENT = { to: '3', until: '4', beforeDeletion: true, isDryRun: true };

/** The key lives again from revision 5, and is deleted again at revision 6. Neither is archived yet. */
async function withSecondAccident(): Promise<MemoryCluster> {
  const cluster = await MemoryCluster.with({ '/app/password': 'old' });
  cluster.delete('/app/');
  await cluster.archive();

  cluster.change({ '/app/password': 'new' });
  cluster.delete('/app/');
  return cluster;
}

test('an undo says that a gap may hide a second accident', async () => {
  const cluster = await withSecondAccident();
  cluster.loseUnarchived();
  cluster.change({ '/other': '' });

  const { notCompared } = await cluster.undo('/app/', FIRST_ACCIDENT);
  expect(notCompared).toBe('revisions 5 to 6 are not in the archive’s log');
});

test('an undo says that damage may hide a second accident', async () => {
  const cluster = await withSecondAccident();
  const segment = await cluster.archiveWithDamage();

  const { notCompared } = await cluster.undo('/app/', FIRST_ACCIDENT);
  expect(notCompared).toContain(segment);
});

test('the search says so if it ends before the log does', async () => {
  const cluster = await withSecondAccident();
  await cluster.archive();
  const { history } = cluster;
  const selection = selectionOf({ kind: 'prefix', text: '/app/' });
  const options = {
    history,
    point: await history.plan('3', undefined),
    until: 4n,
    selection,
    etcdPrefixes: [],
  };
  const period = await tracePeriod(options);

  expect((await findSecondLives(options, period, selection, 1n)).problem).toBe(
    'the log was read only up to revision 5',
  );
  expect((await findSecondLives(options, period, selection, 2n)).problem).toBeNull();
});
