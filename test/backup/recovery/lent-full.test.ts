import { expect, test } from 'vitest';
import { BUCKETS } from '../../../src/backup/backend/backend.ts';
import { withNewestFullOf } from '../../../src/backup/recovery/lent-full.ts';
import { type ArchiveStore, ArchiveStoreError } from '../../../src/backup/store/store-port.ts';
import { encodeFields } from '../../../src/etcd/protobuf.ts';
import { never } from '../sample-log.ts';
import { type Built, buildInMemory } from './build-in-memory.ts';
import { ModelArchive, puts, snapshotOf } from './model-archive.ts';

interface State {
  readonly at: number;
  readonly authRevision: number;
  readonly isOn?: boolean;
}

/** Its only user and its only role have this name. */
async function snapshotWith(name: string, { at, authRevision, isOn = false }: State): Promise<Buffer> {
  return await snapshotOf(puts(2, at), {
    buckets: {
      auth: [
        ['authRevision', Buffer.from([0, 0, 0, 0, 0, 0, 0, authRevision])],
        ['authEnabled', Buffer.from([Number(isOn)])],
      ],
      authUsers: [[name, encodeFields([[1, name]])]],
      authRoles: [[name, encodeFields([[1, name]])]],
    },
  });
}

/** The archive has the log up to revision 30, and the copy only a full backup. */
async function placesWith(own: State, other: State): Promise<readonly [ModelArchive, ModelArchive]> {
  const [archive, copy] = [await ModelArchive.create(), await ModelArchive.create()];
  await archive.log(puts(11, 30));
  await archive.full(await snapshotWith('archive', own));
  await copy.full(await snapshotWith('copy', other));
  return [archive, copy];
}

async function summaryOf({ backend, authentication, revision }: Built): Promise<readonly unknown[]> {
  const names = [BUCKETS.authUsers, BUCKETS.authRoles].map(async (name) =>
    String((await (await backend.database.root.bucket(name))?.last())?.key),
  );
  return [...new Set(await Promise.all(names)), authentication, revision];
}

const HEAD = { kind: 'archive', epoch: 1, target: 'head' } as const;
const OLD = { at: 10, authRevision: 5 };

test.for([
  ['users have changed', OLD, { at: 20, authRevision: 6 }, ['copy', false]],
  ['authentication was enabled', OLD, { ...OLD, at: 20, isOn: true }, ['copy', true]],
  ['authentication was disabled', { ...OLD, isOn: true }, { at: 20, authRevision: 6 }, ['copy', false]],
  [
    'a later backup was built from an old one',
    { ...OLD, at: 25 },
    { at: 20, authRevision: 6 },
    ['copy', false],
  ],
  ['the copy lags', { at: 20, authRevision: 6 }, { ...OLD, isOn: true }, ['archive', false]],
] as const)('the place with the newer users gives them if %s', async ([, own, other, expected]) => {
  const [{ archive }, copy] = await placesWith(own, other);
  const { store } = await withNewestFullOf(copy.archive, archive, never);
  expect(await summaryOf(await buildInMemory(HEAD, { archive: store }))).toEqual([...expected, '30']);
  const disk = await snapshotWith('disk', { at: 28, authRevision: 4 });
  const inputs = { archive: store, salvaged: { committed: disk, 'whole-log': disk } };
  const built = await buildInMemory({ kind: 'disk', addArchive: true }, inputs);
  expect(await summaryOf(built)).toEqual([...expected, '30']);
});

test('if the other place’s backup cannot be read, the recovery goes on and names the loss', async () => {
  const [{ archive }, copy] = await placesWith(OLD, { at: 20, authRevision: 6 });
  const read: ArchiveStore['read'] = (key, options) => {
    if (key.endsWith('/data')) throw new ArchiveStoreError('denied', 'access denied');
    return copy.store.read(key, options);
  };
  const { store } = await withNewestFullOf(
    { ...copy.archive, store: { ...copy.store, read } },
    archive,
    never,
  );
  const built = await buildInMemory(HEAD, { archive: store });
  expect(await summaryOf(built)).toEqual(['archive', false, '30']);
  expect(built.notes.at(-1)).toMatch(/^Changes to users, roles or passwords .* are lost/);
});
