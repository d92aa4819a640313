import { rmSync } from 'node:fs';
import { expect, type TestContext, test } from 'vitest';
import { type Backups, openBackups } from '../../../src/backup/reading/open-backups.ts';
import type { ArchiveStore } from '../../../src/backup/store/store-port.ts';
import { findBackupSources } from '../../../src/install/setup/backup-sources.ts';
import { TwoLocations, timeOf, type WrittenEpoch } from '../../cli/two-locations.ts';
import { never, sampleRevisions, sampleWriter } from '../sample-log.ts';

/** Opens a location that ends at revision 20 and a spool that ends at 25, as an undo does. */
async function openForUndo(
  context: TestContext,
  onPause: (written: WrittenEpoch) => Promise<void>,
): Promise<Backups> {
  const site = new TwoLocations(context);
  const written = await site.write('first', 20);
  await site.spool('state', written, 21, 25);

  const given = {
    config: site.path('config'),
    archive: site.path('first'),
    keyFile: site.path('config/first.key'),
  };
  const sources = await findBackupSources(given, true);
  const sleep: typeof sources.clock.sleep = (ms, signal) =>
    ms < 1000 ? onPause(written) : sources.clock.sleep(ms, signal);

  return await openBackups(
    { ...sources, clock: { ...sources.clock, sleep } },
    { moments: [{ target: { kind: 'head' } }], followsWriter: true },
    { onNote: () => undefined, signal: never },
  );
}

test('an undo reads the spool if nobody writes to the location', async (context) => {
  const { chosen } = await openForUndo(context, async () => undefined);

  expect(chosen).toMatchObject({ spool: expect.stringContaining('state/spool'), ends: [{ revision: 25n }] });
});

test('an undo does without the spool if the location grows, so that it sees later writes too', async (context) => {
  const { chosen } = await openForUndo(context, async (written) => {
    const log = await sampleWriter(written, 2);
    await log.write({ atMs: timeOf(1, 21), leases: [], revisions: sampleRevisions(21n, 21n) });
    await log.close();
  });

  expect(chosen.spool).toBeNull();
});

test('a spool that is stored while it is opened costs no write, and needs no note', async (context) => {
  const site = new TwoLocations(context, 'follower', {
    'archive-copy': 'none',
    'archive-copy-key-file': undefined,
  });
  const written = await site.write('first', 20);
  await site.spool('state', written, 21, 25);
  const given = {
    config: site.path('config'),
    archive: site.path('first'),
    keyFile: site.path('config/first.key'),
  };
  const sources = await findBackupSources(given, true);

  const storeSpool = async (): Promise<void> => {
    const log = await sampleWriter(written, 2);
    await log.write({ atMs: timeOf(1, 25), leases: [], revisions: sampleRevisions(21n, 25n) });
    await log.close();
    rmSync(site.path('state/spool'), { recursive: true });
  };
  let reads = 0;
  const spools = sources.spools.map((spool) => ({
    ...spool,
    open: async (signal: AbortSignal): Promise<ArchiveStore | null> => {
      const store = await spool.open(signal);
      if (store === null) return null;

      const read: ArchiveStore['read'] = async function* (key, options) {
        reads += 1;
        if (reads === 2) await storeSpool();
        yield* store.read(key, options);
      };
      return { ...store, read };
    },
  }));

  const notes: string[] = [];
  const control = { onNote: (note: string) => notes.push(note), signal: never };
  const { chosen } = await openBackups({ ...sources, spools }, { moments: [] }, control);

  expect(notes).toEqual([]);
  expect(chosen).toMatchObject({ spool: null, ends: [{ revision: 25n }] });
});
