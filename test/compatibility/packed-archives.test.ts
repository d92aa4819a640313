import { join } from 'node:path';
import { expect, test } from 'vitest';
import { upgradeArchive } from '../../src/backup/log/archive.ts';
import type * as fulls from '../../src/backup/log/full.ts';
import { partsOf } from '../../src/backup/store/store-port.ts';
import { retain } from '../../src/backup/upkeep/retention.ts';
import { verifyArchive } from '../../src/backup/upkeep/verify.ts';
import { fullAt, packAll, secondOf } from '../backup/aged-archive.ts';
import { buildInMemory } from '../backup/recovery/build-in-memory.ts';
import { hashOf, puts, snapshotOf } from '../backup/recovery/model-archive.ts';
import * as current from '../backup/sample-log.ts';
import { createMemoryArchiveStore } from '../sim/memory-archive-store.ts';
import { clock } from '../wait.ts';
import { FIRST, RELEASES, releasedSources, WITH_COPY, WITH_TLS } from './released-program.ts';

const { never } = current;

test.for([...RELEASES, WITH_TLS, WITH_COPY])(
  'what release $name wrote into a bucket is restored, continued, packed and pruned',
  async (release, context) => {
    const sources = await releasedSources(context, release);
    const released = (await import(join(sources, 'test/backup/sample-log.ts'))) as typeof current;
    const module = release === FIRST ? 'src/backup/full.ts' : 'src/backup/log/full.ts';
    const { putFull } = (await import(join(sources, module))) as typeof fulls;
    // The release knows only its own class of errors, so it gets its own store.
    const stores = (await import(join(sources, 'test/sim/memory-archive-store.ts'))) as {
      createMemoryArchiveStore: typeof createMemoryArchiveStore;
    };
    const theirs = stores.createMemoryArchiveStore({ grows: false });
    const old = await released.sampleArchive(theirs);
    const data = partsOf(await snapshotOf(puts(2, 2)));
    const about = {
      memberId: 'f',
      etcdVersion: '3.5.30',
      revisionAtLeast: '1',
      reason: 'test',
      madeFrom: null,
    };
    const content = { data, pieces: data, about };
    await putFull({ ...old, generation: 1, clock: { ...clock, wallMs: () => 2000 } }, content, never);
    const oldWriter = await released.sampleWriter(old, 1);
    for (let revision = 1; revision <= 450; revision += 1) await oldWriter.write(secondOf(revision));

    const store = createMemoryArchiveStore({ grows: false });
    for (const [key, bytes] of theirs.objects) store.objects.set(key, bytes);
    const recover = () => buildInMemory({ kind: 'archive', epoch: 1, target: 'head' }, { archive: store });
    const expectRecovered = async (last: number): Promise<void> =>
      expect(await hashOf((await recover()).bytes)).toBe(await hashOf(await snapshotOf(puts(2, last))));
    await expectRecovered(450);
    const found = await current.sampleArchive(store);
    const place = { ...found, archive: await upgradeArchive(found.archive, never) };
    const writer = await current.sampleWriter(place, 2);
    for (let revision = 451; revision <= 540; revision += 1) await writer.write(secondOf(revision));
    await packAll(place);
    expect(store.objects.size).toBeLessThan(60);
    await expectRecovered(540);

    for (const [key, bytes] of store.objects) theirs.objects.set(key, bytes);
    await expect(oldWriter.write(secondOf(451))).rejects.toMatchObject({ code: 'unsupported' });

    await fullAt(place, 510);
    await retain(place.archive, { keepFulls: 1, keepMs: 0 }, { clock, signal: never });
    expect([...store.objects.keys()].filter((key) => key.includes('/packs/'))).toEqual([]);
    expect((await verifyArchive(place.archive, { signal: never })).problems).toEqual([]);
    expect((await recover()).revision).toBe('540');
  },
);
