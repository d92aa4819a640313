import { describe, expect, test } from 'vitest';
import { CatalogueVersions, type KnownVersions } from '../../../src/archiving/catalogue-versions.ts';
import { HostPasses } from '../../../src/archiving/host.ts';
import type { CheckedAccess } from '../../../src/archiving/place-check.ts';
import { PlaceWatch } from '../../../src/archiving/place-watch.ts';
import { ownEpochsOf } from '../../../src/archiving/takeover.ts';
import { readCatalogue } from '../../../src/backup/catalogue/stored-catalogue.ts';
import { CATALOGUE_PREFIX, fullDataKey, segmentKey } from '../../../src/backup/format/object-keys.ts';
import { type Archive, reopenArchive } from '../../../src/backup/log/archive.ts';
import { type ArchiveStore, ArchiveStoreError, readWhole } from '../../../src/backup/store/store-port.ts';
import { forReading } from '../../../src/backup/store/unreadable-parts.ts';
import { retain } from '../../../src/backup/upkeep/retention.ts';
import { DAY_MS, HOUR_MS } from '../../../src/base/duration.ts';
import {
  type Age,
  agedArchive,
  DAY_SEGMENTS,
  fullAt,
  type Place,
  packAll,
  secondOf,
} from '../../backup/aged-archive.ts';
import { never, sampleArchive, sampleWriter } from '../../backup/sample-log.ts';
import { silentLogger } from '../../silent-logger.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { sampleArchive as sampleView } from '../sample-view.ts';

/* A service that only checks a location against its catalogue. The test plays the writer. */

const MINUTE_MS = 60_000;

/** @param second what makes it a second location */
function startService(
  place: Place & { readonly head: number; readonly fulls: readonly string[] },
  second?: Partial<CheckedAccess>,
) {
  const clock = createVirtualClock();
  const passes = new HostPasses();
  passes.add({ archiveId: 'a1', epoch: 1, hasData: true, members: [], revision: 0n, sign: null });
  const saved: KnownVersions[] = [];
  const state = {
    load: async () => saved.at(-1) ?? [],
    save: async (next: KnownVersions) => void saved.push(next),
  };

  const create = (): PlaceWatch => {
    const open = async (signal: AbortSignal) => {
      const whole = forReading(await reopenArchive(service.archive, signal));
      return { ...ownEpochsOf(whole, 1), whole };
    };
    const versions = new CatalogueVersions(state);
    return new PlaceWatch({
      place: { name: second ? 'copy' : 'archive', open, access: { location: 'there', ...second } },
      progress: () => ({
        ...sampleView({ archivedRevision: String(service.head) }),
        lastFull: { name: service.full },
      }),
      reopen: () => undefined,
      shared: { passes, versions, pace: undefined, clock, log: silentLogger, ended: never },
    });
  };

  const service = {
    clock,
    archive: place.archive,
    head: place.head,
    full: place.fulls.at(-1) ?? '',
    found: () => watch.published(),
    run: async (durationMs: number, stepMs = MINUTE_MS): Promise<void> => {
      for (let leftMs = durationMs; leftMs > 0; leftMs -= stepMs) {
        await clock.advance(stepMs);
        await watch.tick();
      }
    },
    restart: async (meanwhile: () => unknown = () => undefined): Promise<void> => {
      await watch.afterWriting();
      await meanwhile();
      watch = create();
      await watch.beforeWriting(service.archive, never);
    },
    takeFull: async (): Promise<void> => {
      service.full = await fullAt(place, service.head, clock.wallMs());
    },
  };
  let watch = create();
  return service;
}

/** Has a segment for each revision, and full backups at 10, 20 and 30. */
async function inDirectory(second?: Partial<CheckedAccess>) {
  const store = createMemoryArchiveStore();
  const place = await sampleArchive(store);
  const writer = await sampleWriter(place, 1, { segmentBytesMax: 1 });
  for (let revision = 1; revision <= 40; revision += 1) await writer.write(secondOf(revision));
  const fulls = [await fullAt(place, 10), await fullAt(place, 20), await fullAt(place, 30)];

  const service = startService({ ...place, head: 40, fulls }, second);
  await service.restart();
  await service.run(MINUTE_MS);
  expect(service.found()).toMatchObject({ damage: [], reachesPresent: true });

  const write = async (): Promise<void> => {
    service.head += 1;
    await writer.write(secondOf(service.head));
  };
  const lose = (part: string): void => {
    for (const key of store.objects.keys()) if (key.includes(part)) store.objects.delete(key);
  };
  return { service, store, fulls, write, lose };
}

async function truncate({ store }: Archive, key: string): Promise<void> {
  const bytes = await readWhole(store, key, { bytesMax: 1e9, signal: never });
  await store.put(key, bytes.subarray(0, -40), { ifAbsent: false, signal: never });
}

const lossesIn = async (archive: Archive) => (await readCatalogue(archive, never)).catalogue.losses;
const pruneTo = (archive: Archive, keepFulls: number, clock: ReturnType<typeof createVirtualClock>) =>
  retain(archive, { keepFulls, keepMs: 0 }, { clock, signal: never });

describe('a loss', () => {
  test('warns for a day, also over restarts, and stays in the catalogue until the retention has passed it', async () => {
    const { service, fulls, lose } = await inDirectory();
    await service.restart(() => lose(fulls[0] ?? ''));
    await service.run(MINUTE_MS);
    const damage = [expect.stringMatching(`full backup ${fulls[0]} of .* is missing`)];
    expect(service.found()).toMatchObject({ damage, reachesPresent: true });

    await service.restart();
    await service.run(23 * HOUR_MS, HOUR_MS);
    expect(service.found()?.damage).toEqual(damage);

    await service.run(HOUR_MS, HOUR_MS);
    expect([service.found()?.damage, (await lossesIn(service.archive)).length]).toEqual([[], 1]);

    await pruneTo(service.archive, 1, service.clock);
    await service.run(MINUTE_MS);
    expect([service.found()?.damage, await lossesIn(service.archive)]).toEqual([[], []]);
  });

  test('warns for as long as the present cannot be restored, and no pruning cuts its day short', async () => {
    const { service, lose } = await inDirectory();
    lose(segmentKey(1, 35));
    await service.run(3 * DAY_MS, DAY_MS);
    expect(service.found()).toMatchObject({
      damage: [expect.stringContaining(segmentKey(1, 35))],
      reachesPresent: false,
    });

    await service.takeFull();
    await pruneTo(service.archive, 1, service.clock);
    await service.run(20 * HOUR_MS, 10 * HOUR_MS);
    expect(service.found()).toMatchObject({ damage: [expect.any(String)], reachesPresent: true });

    await service.run(DAY_MS, DAY_MS);
    expect(service.found()?.damage).toEqual([]);
  });

  test('ends when the operator puts the object back', async () => {
    const { service, store, fulls, lose } = await inDirectory();
    const key = fullDataKey(1, fulls[1] ?? '');
    const bytes = store.objects.get(key) ?? expect.unreachable();
    lose(key);
    await service.run(MINUTE_MS);
    expect(service.found()?.damage).toEqual([`${key} is missing`]);

    store.objects.set(key, bytes);
    await service.run(MINUTE_MS);
    expect([service.found()?.damage, await lossesIn(service.archive)]).toEqual([[], []]);
  });

  test('of the log’s end during a stop is noted before the writer fills it in again', async () => {
    const { service, store, write, lose } = await inDirectory();
    await write();
    const key = [...store.objects.keys()].findLast((name) => name.includes('/log/')) ?? '';
    const bytes = store.objects.get(key) ?? expect.unreachable();

    await service.restart(() => {
      lose(key);
      service.head = 0;
    });
    store.objects.set(key, bytes);
    service.head = 41;
    await service.run(MINUTE_MS);
    expect(service.found()).toMatchObject({
      damage: [expect.stringContaining('no longer reached revision 41')],
      reachesPresent: true,
    });
  });

  test('is a segment that was cut short, even before it was first seen', async () => {
    const { service, write } = await inDirectory();
    await write();
    await write();
    await truncate(service.archive, segmentKey(1, 42));
    await service.run(MINUTE_MS);
    expect(service.found()).toMatchObject({
      damage: [expect.stringContaining('is cut short')],
      reachesPresent: false,
    });

    await service.takeFull();
    await service.run(MINUTE_MS);
    expect(service.found()).toMatchObject({
      damage: [expect.stringContaining('is cut short')],
      reachesPresent: true,
    });
  });

  test('is reported although the location takes no writes', async () => {
    const { service, store, fulls, lose } = await inDirectory();
    const put: ArchiveStore['put'] = () => Promise.reject(new ArchiveStoreError('full', 'no room'));
    service.archive = { ...service.archive, store: { ...store, put } };
    lose(fulls[0] ?? '');

    await service.run(2 * MINUTE_MS);
    expect(service.found()).toMatchObject({ problem: null, damage: [expect.stringContaining('is missing')] });
  });

  test('is not what a pruning by hand has deleted', async () => {
    const { service } = await inDirectory();
    expect(await pruneTo(service.archive, 1, service.clock)).toBeGreaterThan(20);

    await service.run(2 * MINUTE_MS);
    expect(service.found()).toMatchObject({ damage: [], reachesPresent: true });
  });
});

describe('the remembered version', () => {
  test('shows after a restart that a location is older, whatever else has changed its catalogue since', async () => {
    const { service, store, write } = await inDirectory();
    const older = [...store.objects];
    await write();

    await service.restart(async () => {
      store.objects.clear();
      for (const [key, bytes] of older) store.objects.set(key, bytes);
      service.head = 40;
      for (const keepFulls of [3, 2]) await pruneTo(service.archive, keepFulls, service.clock);
    });
    const damage = [expect.stringContaining('gone back to an older state')];
    expect(service.found()).toMatchObject({ damage, reachesPresent: null });

    await service.restart();
    await service.run(MINUTE_MS);
    expect(service.found()).toMatchObject({ damage, reachesPresent: true });
  });

  test('shows that a catalogue is gone, and a listing makes a new one', async () => {
    const { service, fulls, lose } = await inDirectory();
    await service.restart(() => lose(CATALOGUE_PREFIX));
    await service.run(MINUTE_MS);

    expect(service.found()?.damage).toEqual([
      expect.stringContaining('it was empty, or had lost its catalogue'),
    ]);
    expect((await readCatalogue(service.archive, never)).catalogue).toMatchObject({
      fulls: fulls.map((name) => ({ name })),
      logs: [{ epoch: 1, firstSegment: 1, lastRevision: '40' }],
    });
  });
});

describe('two days after a second location was found empty', () => {
  async function loseMount(isOwnDisk: boolean) {
    const access = { isOnOwnDisk: () => Promise.resolve(isOwnDisk), givenUp: null as string | null };
    const { service, store, lose } = await inDirectory(access);
    let mounted = new Map<string, Buffer>();
    const empty = async (): Promise<void> => {
      await service.restart(() => lose(CATALOGUE_PREFIX));
      await service.run(2 * DAY_MS, DAY_MS / 2);
      await service.restart();
    };

    await service.restart(() => {
      mounted = new Map(store.objects);
      lose(CATALOGUE_PREFIX);
    });
    await service.run(2 * DAY_MS, DAY_MS / 2);
    await service.restart();
    return { service, store, access, mounted, empty, lose, damage: () => service.found()?.damage ?? [] };
  }

  test('it has no warning if it is another disk', async () => {
    expect((await loseMount(false)).damage()).toEqual([]);
  });

  test('it has one on the host’s own disk, until the mount is back', async () => {
    const { service, store, mounted, lose, damage } = await loseMount(true);
    expect(damage()).toEqual([expect.stringContaining('on this host’s own disk')]);

    await service.restart(() => {
      lose('');
      for (const [key, bytes] of mounted) store.objects.set(key, bytes);
    });
    expect(damage()).toEqual([]);
  });

  test('an operator’s word ends that warning for good, but not the next', async () => {
    const { service, access, empty, damage } = await loseMount(true);
    const word = /--archive-given-up.([\w-]+)/.exec(damage().join())?.[1] ?? expect.unreachable();

    for (const givenUp of [word, null, word]) {
      access.givenUp = givenUp;
      await service.restart();
      expect(damage()).toEqual([]);
    }

    await empty();
    expect(damage()).toEqual([expect.stringContaining('on this host’s own disk')]);
  });
});

describe('a bucket', () => {
  const BUSY: Age = { old: 0, written: 700, tail: 650, fullEvery: 7950, isPacked: true };

  /** After five hours, the surveys are an hour apart. One has just run. */
  async function watched(age: Partial<Age> = {}) {
    const aged = await agedArchive({ ...BUSY, ...age });
    const service = startService(aged);
    await service.run(5 * HOUR_MS, HOUR_MS);
    expect(service.found()).toMatchObject({ damage: [], reachesPresent: true });
    return { ...aged, service };
  }

  const pack = 'epochs/00000001/packs/0000000/000000000001-000000000499';
  test.for([
    ['a segment', () => segmentKey(1, 600)],
    ['the last segment', () => segmentKey(1, 700)],
    ['a pack', () => pack],
    ['the full backup', (full: string) => fullDataKey(1, full)],
  ] as const)('shows within ten minutes that %s is missing or cut short', async ([, keyOf]) => {
    for (const hurt of [truncate, ({ store }: Archive, key: string) => store.remove(key, never)]) {
      const { service, archive } = await watched();
      await hurt(archive, keyOf(service.full));

      await service.run(10 * MINUTE_MS);
      expect(service.found()).toMatchObject({
        damage: expect.arrayContaining([expect.any(String)]),
        reachesPresent: false,
      });
    }
  });

  test('takes packing for no loss', async () => {
    const aged = await watched({ written: 520, tail: 510 });
    const writer = await sampleWriter(aged, 1);
    for (let revision = 521; revision <= 560; revision += 1) await writer.write(secondOf(revision));
    aged.service.head = 560;
    await packAll(aged);

    await aged.service.run(70 * MINUTE_MS, 10 * MINUTE_MS);
    expect(await aged.archive.store.head(pack, never)).not.toBeNull();
    expect(aged.service.found()).toMatchObject({ damage: [], reachesPresent: true });
  });

  test('is checked between the surveys with a dozen requests, whatever its age, and says when', async () => {
    const costs: number[] = [];
    for (const days of [1, 30]) {
      const { service, bucket } = await watched({ old: days * DAY_SEGMENTS });
      costs.push(await bucket.cost(() => service.run(10 * MINUTE_MS)));

      const { atMs = 0, presentAtMs } = service.found() ?? {};
      expect(presentAtMs).toBe(atMs + 9 * MINUTE_MS);
    }
    expect(costs[1]).toBe(costs[0]);
    expect(costs[0]).toBeLessThanOrEqual(12);
  });
});
