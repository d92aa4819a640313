import { expect, test } from 'vitest';
import { editJson, editLine } from '../../src/cli/history/edit-text.ts';
import { selectionOf } from '../../src/undo/history/selection.ts';
import type { LoggedEdit } from '../../src/undo/summary/edit-log.ts';
import { readEdits } from '../../src/undo/summary/read-edits.ts';
import { at, encrypted, helmRelease, object } from './kube-values.ts';
import type { MemoryCluster } from './memory-cluster.ts';
import { ALL, below, shopWith } from './shop.ts';

const RECORD = 'secrets/shop/sh.helm.release.v1.web.v';
const SETTINGS = 'configmaps/shop/web';

const FORMS = [
  ['readable', helmRelease],
  ['encrypted', (status: string) => encrypted(status)],
] as const;

/** Writes as Helm does. Returns the revision at which the new record was pending, and nothing else had changed. */
function upgrade(
  cluster: MemoryCluster,
  form: typeof helmRelease,
  version: number,
  from: number | null,
): string {
  cluster.change(below({ [RECORD + version]: form('pending-upgrade') }));
  const pending = cluster.change(below({ [SETTINGS]: object('web', [], { data: { version } }) }));

  if (from !== null) cluster.change(below({ [RECORD + from]: form('superseded') }));
  cluster.change(below({ [RECORD + version]: form(from === null ? 'failed' : 'deployed') }));
  return pending;
}

async function installed(form: typeof helmRelease): Promise<MemoryCluster> {
  const cluster = await shopWith({ [`${RECORD}1`]: form('pending-install'), [SETTINGS]: object('web') });
  cluster.change(below({ [`${RECORD}1`]: form('deployed') }));
  return cluster;
}

const recordsOf = (cluster: MemoryCluster): (string | undefined)[] =>
  [1, 2, 3].map((version) => cluster.valueAt(at(RECORD + version)));

async function releaseRows(cluster: MemoryCluster, after: bigint): Promise<LoggedEdit[]> {
  await cluster.archive();
  const { history } = cluster;
  const { ancestry, revision: last } = await history.plan('head', undefined);
  const selection = selectionOf({ kind: 'prefix', text: ALL });
  const reading = { selection, etcdPrefixes: ['/registry'], history, decryption: null, readsBackup: true };

  const items = await Array.fromAsync(readEdits({ ancestry, after, last }, reading));
  return items.flatMap((item) => (item.kind === 'edit' && item.release ? item : []));
}

const textOf = (row: LoggedEdit): string => editLine(row, false).trim().split(/ +/).slice(2).join(' ');

test('each operation has a row at its first write, which leads back to the version that was deployed', async () => {
  const cluster = await installed(helmRelease);
  const before = cluster.revision;
  const pending = upgrade(cluster, helmRelease, 2, null);
  upgrade(cluster, helmRelease, 3, 1);
  cluster.change(below({ [`${RECORD}3`]: helmRelease('uninstalling') }));
  cluster.delete(RECORD);
  cluster.change(below({ [`${RECORD}3`]: helmRelease('deployed') }));

  const rows = await releaseRows(cluster, before);
  expect(rows.map(textOf)).toEqual([
    'release shop/web helm upgrade, version 2. To go back: helm rollback web 1 --namespace shop',
    'release shop/web helm upgrade, version 3. To go back: helm rollback web 1 --namespace shop',
    'release shop/web helm uninstall, version 3',
  ]);
  expect(rows.map((row) => editJson(row, false))[0]).toMatchObject({
    kind: 'edit',
    revision: pending,
    command: 'helm rollback web 1 --namespace shop',
  });
});

test('the row of an encrypted record does not claim that the version before had succeeded', async () => {
  const cluster = await installed(encrypted);
  const before = cluster.revision;
  upgrade(cluster, encrypted, 2, 1);

  expect((await releaseRows(cluster, before)).map(textOf)).toEqual([
    expect.stringContaining('unless version 1 had failed: helm rollback web 1'),
  ]);
});

test.for(FORMS)(
  'an undo into an upgrade reverts the objects, and leaves the %s records',
  async ([, form]) => {
    const cluster = await installed(form);
    const to = upgrade(cluster, form, 2, 1);
    upgrade(cluster, form, 3, 2);
    const records = recordsOf(cluster);

    const { plan } = await cluster.undo(ALL, { to, overwrite: true, prune: true });
    expect(cluster.valueAt(at(SETTINGS))).toBe(object('web'));
    expect(recordsOf(cluster)).toEqual(records);
    expect(plan.treatments.get('helmUnfinished')?.count).toBe(3);
  },
);

test.for(FORMS)('an undo to before an upgrade takes the %s records back too', async ([, form]) => {
  const cluster = await installed(form);
  const to = String(cluster.revision);
  upgrade(cluster, form, 2, 1);

  await cluster.undo(ALL, { to, overwrite: true, prune: true });
  expect(recordsOf(cluster)).toEqual([form('deployed'), undefined, undefined]);
});

test('the rollback that has freed a stuck release is not pruned', async () => {
  const cluster = await installed(helmRelease);
  cluster.change(below({ [`${RECORD}2`]: helmRelease('pending-upgrade') }));
  const to = cluster.change(below({ [`${RECORD}3`]: helmRelease('deployed') }));

  await cluster.undo(ALL, { to, prune: true });
  expect(recordsOf(cluster)[2]).toBe(helmRelease('deployed'));
});

test.for([false, true])('a deleted release comes back without its pending record', async (beforeDeletion) => {
  const cluster = await installed(helmRelease);
  cluster.change(below({ [`${RECORD}2`]: helmRelease('pending-upgrade') }));
  const to = cluster.delete(RECORD);

  await cluster.undo(ALL, { to, beforeDeletion });
  expect(recordsOf(cluster)).toEqual([helmRelease('deployed'), undefined, undefined]);
});
