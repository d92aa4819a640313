import { describe, expect, test } from 'vitest';
import { putBookmark } from '../../src/backup/archiver/bookmark.ts';
import { withLog } from '../../src/backup/catalogue/catalogue.ts';
import { changeCatalogue } from '../../src/backup/catalogue/stored-catalogue.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { never } from '../backup/sample-log.ts';
import { TwoLocations } from './two-locations.ts';

async function bookmark(
  site: TwoLocations,
  end: { readonly archiveId: string; readonly epoch: number; readonly revision: string },
): Promise<void> {
  const store = await openDirectoryArchiveStore(site.path('state/bookmark'));
  await putBookmark({ store, bookmarks: store, bytesMax: 0 }, { ...end, clusterId: 'abc', atMs: 1 }, never);
}

async function restoreReport(site: TwoLocations): Promise<unknown> {
  const { code, stdout, stderr } = await site.restore('--json');
  expect(code, stderr).toBe(0);
  return JSON.parse(stdout);
}

describe('writes that were archived, and that no location has', () => {
  test('are named by each reader if the catalogue knows them', async (context) => {
    const site = new TwoLocations(context, 'follower', { 'archive-copy': undefined });
    const { archive } = await site.write('first', 20);
    const entry = { epoch: 1, firstSegment: 1, lastRevision: '30' };
    await changeCatalogue(archive, (catalogue) => withLog(catalogue, entry), never);
    const note = 'revision 30 of epoch 1 was archived, but no location that was read has it';

    expect(await restoreReport(site)).toMatchObject({
      revision: '20',
      highestKnownRevision: '30',
      notes: [expect.stringContaining(note)],
    });
    expect((await site.run('backup', 'log')).stderr).toContain(note);
    expect((await site.run('backup', 'list')).stdout).toContain(note);
  });

  test.for(['follower', 'scheduler'] as const)(
    'are named, and a restore raises above them, if the locations are older than a %s’s bookmark',
    async (host, context) => {
      const site = new TwoLocations(context, host);
      await site.write('first', 20);
      await site.write('second', 20);
      await bookmark(site, { archiveId: 'a1', epoch: 2, revision: '1000000050' });

      expect(await restoreReport(site)).toMatchObject({
        revision: '20',
        headRevision: '2000000050',
        notes: [expect.stringContaining('revision 1000000050 of epoch 2 was archived')],
      });
    },
  );

  test('are not claimed if the second location has them, or if they are of another archive', async (context) => {
    const site = new TwoLocations(context);
    await site.write('first', 20);
    await site.write('second', 30);
    const report = { revision: '30', notes: [expect.stringContaining('is used, because the first')] };

    await bookmark(site, { archiveId: 'a1', epoch: 1, revision: '30' });
    expect(await restoreReport(site)).toMatchObject(report);

    await bookmark(site, { archiveId: 'a2', epoch: 1, revision: '40' });
    expect(await restoreReport(site)).toMatchObject(report);
  });
});
