import { expect, test } from 'vitest';
import { timeText } from '../../src/backup/restore/restore-target.ts';
import { MemoryCluster } from './memory-cluster.ts';

/** The archive ends at revision 4. The cluster is at revision 6. */
async function withLaggingArchive(): Promise<MemoryCluster> {
  const cluster = await MemoryCluster.with({ '/app/config': 'first', '/app/gone': 'old' });
  cluster.isArchiving = false;
  cluster.change({ '/app/config': 'wanted', '/app/order': 'the only copy' });
  cluster.delete('/app/gone');
  return cluster;
}

test.for([
  [{ to: timeText(100) }, 'that time lies in a gap: the archive ends at revision 4'],
  [{ to: '3', until: timeText(100) }, 'that time lies in a gap'],
  [{ to: '5' }, 'the archive ends at revision 4, before revision 5'],
  [{ to: '4', overwrite: true }, 'the cluster is at revision 6'],
  [{ to: 'head', prune: true }, 'the cluster is at revision 6'],
] as const)('%j is refused while the archive is behind', async ([request, message]) => {
  const cluster = await withLaggingArchive();
  await expect(cluster.undo('/app/', request)).rejects.toMatchObject({
    code: 'not-archived',
    message: expect.stringContaining(message) as string,
  });
  expect(cluster.revision).toBe(6n);
});

test('missing keys come back from an archive that is behind', async () => {
  const cluster = await withLaggingArchive();
  await cluster.undo('/app/', { to: '4' });
  expect(cluster.story).toEqual(['writing', '+/app/gone', 'finished']);
});

test('an undo waits for the archive, and its inverse brings back what it has removed', async () => {
  const cluster = await withLaggingArchive();
  cluster.onPause = () => {
    cluster.isArchiving = true;
  };
  const all = { overwrite: true, prune: true };
  const { done } = await cluster.undo('/app/', { to: '4', ...all });
  expect(cluster.story).toEqual(['0.5 s', 'writing', '+/app/config +/app/gone -/app/order', 'finished']);
  await cluster.undo('/app/', { to: String(done?.inverse?.to), until: String(done?.inverse?.until), ...all });
  expect(['config', 'order', 'gone'].map((name) => cluster.valueAt(`/app/${name}`))).toEqual([
    'wanted',
    'the only copy',
    undefined,
  ]);
});

test('an archiver that buffers revisions is given its minute, and no more', async () => {
  const cluster = await withLaggingArchive();
  const view = async () => ({
    ...cluster.view,
    archive: { id: cluster.history.archive.id, state: 'following', archivedRevision: '4' } as const,
  });
  await expect(cluster.undo('/app/', { to: '4', prune: true }, { view })).rejects.toThrow('could be lost');
  expect(cluster.story.length * 0.5).toBe(70);
});

test('another cluster’s archive brings keys back, but removes none, and promises no inverse', async () => {
  const cluster = await MemoryCluster.with({ '/app/a': 'old', '/app/b': 'old' });
  const to = cluster.change({ '/app/a': null, '/app/b': 'new' });
  const ports = { view: async () => ({ ...cluster.view, archive: null }) };
  await expect(cluster.undo('/app/', { to, overwrite: true }, ports)).rejects.toThrow(
    'does not write to this archive',
  );
  expect((await cluster.undo('/app/', { to }, ports)).done).toMatchObject({ written: 1, inverse: null });
});

test('nothing is written without consent, without the audit log, or over a quota that filled meanwhile', async () => {
  const cluster = await MemoryCluster.with({ '/app/a': 'old' });
  const to = cluster.delete('/app/');
  expect((await cluster.undo('/app/', { to }, { confirm: async () => false })).done).toBeNull();
  const audit = () => Promise.reject(new Error('no audit log'));
  await expect(cluster.undo('/app/', { to }, { audit })).rejects.toThrow('no audit log');
  let dbSizeBytes = 0;
  const filling = {
    view: async () => ({
      ...cluster.view,
      members: [{ dbSizeBytes, dbSizeInUseBytes: null, quotaBytes: 1000 }],
    }),
    confirm: async () => {
      dbSizeBytes = 990;
      return true;
    },
  };
  await expect(cluster.undo('/app/', { to }, filling)).rejects.toMatchObject({ code: 'over-quota' });
  expect(cluster.story).toEqual([]);
});

test('the inverse covers a write whose answer was lost', async () => {
  const cluster = await MemoryCluster.with({ '/app/a': 'old' });
  const to = cluster.delete('/app/');
  const { client } = cluster;
  const writeIf: typeof client.writeIf = async (...args) => {
    await client.writeIf(...args);
    throw new Error('no answer');
  };
  const { done } = await cluster.undo('/app/', { to }, { client: { ...client, writeIf } });
  expect(done).toMatchObject({ written: 0, inverse: { to: 4n, until: 5n }, failure: {} });
  expect(cluster.story).toContain('stopped');
});
