import { describe, expect, test } from 'vitest';
import { copyAndCheck } from '../../../src/backup/copy/checked-copy.ts';
import { openCopy } from '../../../src/backup/copy/open-copy.ts';
import type { ArchiveFormat } from '../../../src/backup/format/documents.ts';
import { WATCH_KEY } from '../../../src/backup/format/object-keys.ts';
import type { Archive } from '../../../src/backup/log/archive.ts';
import { UnwatchedTimeError } from '../../../src/backup/restore/inexact-time.ts';
import { planRestore, restorableRanges } from '../../../src/backup/restore/restore-plan.ts';
import { orAborted } from '../../../src/base/deadline.ts';
import { EtcdError, type StreamClient } from '../../../src/etcd/port.ts';
import { createSystemIds } from '../../../src/runtime/machine/ids.ts';
import { periodOf } from '../../../src/undo/history/changes.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { failingStore } from '../failing-store.ts';
import { createFakeMember } from '../fake-member.ts';
import { contentOf, never, sampleArchive, sampleRevisions, shown } from '../sample-log.ts';
import { type Run, type RunOptions, start } from './archiver-run.ts';

const MINUTE_MS = 60_000;

/** A cluster at revision 3, and an archiver that can lose sight of it. */
class World {
  readonly clock = createVirtualClock({ settleTurns: 4 });
  readonly member = createFakeMember();
  readonly store: ReturnType<typeof createMemoryArchiveStore>;
  isStoreAway = false;
  hasLeader = true;
  place!: Awaited<ReturnType<typeof sampleArchive>>;
  run!: Run;
  #generation = 0;
  /** While this is pending, no answer arrives, and no connection fails either. */
  #silence = Promise.resolve();

  private constructor(grows: boolean) {
    this.store = createMemoryArchiveStore({ grows });
  }

  static async create(format: ArchiveFormat, grows: boolean, options: RunOptions = {}): Promise<World> {
    const world = new World(grows);
    world.place = await sampleArchive(world.store, 'a1', format);
    await world.begin(options);

    world.member.write(2);
    await world.level();
    return world;
  }

  async begin(options: RunOptions = {}): Promise<void> {
    this.#generation += 1;
    this.run = start(this.member, this.place, {
      clock: this.clock,
      generation: this.#generation,
      store: failingStore(this.store, () => this.isStoreAway),
      connect: (url) => this.#connect(url),
      ...options,
    });
    await this.level();
  }

  async level(): Promise<void> {
    await this.clock.runUntil(() => {
      const { archivedRevision, lastFull, state } = this.run.archiver.status();
      return archivedRevision === this.member.revision && lastFull !== null && state === 'following';
    }, 10 * MINUTE_MS);
  }

  async stop(): Promise<void> {
    await this.clock.during(this.run.stop());
  }

  /** Nothing that the archiver does on its way out reaches the store. */
  async crash(): Promise<void> {
    this.isStoreAway = true;
    await this.stop();
    this.isStoreAway = false;
  }

  /** Returns the function that lets the answers through again. */
  silence(): () => void {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#silence = promise;
    return resolve;
  }

  /** Lets time pass, and returns the time in the middle of it. */
  async pass(durationMs: number): Promise<number> {
    await this.clock.advance(durationMs);
    return this.clock.wallMs() - durationMs / 2;
  }

  /** Writes two revisions, and returns a time between them. */
  async writeTwice(apartMs = MINUTE_MS): Promise<number> {
    this.member.write(1);
    const betweenMs = await this.pass(apartMs);
    this.member.write(1);
    return betweenMs;
  }

  /** Returns the revision that the time selects, or the two that its refusal names. */
  async resolve(atMs: number, archive: Archive = this.place.archive): Promise<string> {
    try {
      const options = { nowMs: this.clock.wallMs(), signal: never };
      return String((await planRestore(archive, { kind: 'time', atMs }, options)).revision);
    } catch (error) {
      if (!(error instanceof UnwatchedTimeError)) throw error;
      return /any revision from (\d+ to \d+)/.exec(error.message)?.[1] ?? error.message;
    }
  }

  #connect(url: string): StreamClient {
    const client = this.member.connect(url);
    const hear = (signal: AbortSignal): Promise<void> =>
      orAborted(signal, this.#silence).catch(() => Promise.reject(new EtcdError('aborted', 'aborted')));

    return {
      ...client,
      // A fake's hashes do not belong to its data.
      hashKv: () => Promise.reject(new EtcdError('unavailable', 'no hash')),
      status: async (signal) => {
        await hear(signal);
        const status = await client.status(signal);
        return this.hasLeader ? status : { ...status, leaderId: null };
      },
      async *watchAll(from, signal) {
        for await (const response of client.watchAll(from, signal)) {
          await hear(signal);
          yield response;
        }
      },
    };
  }
}

/** Each keeps the archiver away while `meanwhile` runs. */
const ABSENCES: Record<string, (world: World, meanwhile: () => Promise<void>) => Promise<void>> = {
  'a stop': async (world, meanwhile) => {
    await world.stop();
    await meanwhile();
    await world.begin();
  },
  'a crash': async (world, meanwhile) => {
    await world.crash();
    await meanwhile();
    await world.begin();
  },
  'a silent connection': async (world, meanwhile) => {
    const end = world.silence();
    await meanwhile();
    end();
  },
};

describe.for([
  { format: 1, grows: true },
  { format: 2, grows: true },
  { format: 3, grows: false },
] as const)('in format $format', ({ format, grows }) => {
  test.for(Object.entries(ABSENCES))('only the times within %s are refused', async ([, beAway]) => {
    const world = await World.create(format, grows);
    const idleMs = await world.pass(2 * MINUTE_MS);

    let awayMs = 0;
    await beAway(world, async () => {
      awayMs = await world.writeTwice();
    });
    await world.level();
    const backMs = await world.pass(4_000);
    const watchedMs = await world.writeTwice(200);
    await world.level();
    await world.stop();

    const to = await openCopy(world.place.archive, { store: createMemoryArchiveStore(), keyHint: '' }, never);
    const copying = copyAndCheck(
      { from: world.place.archive, to, clock: world.clock, ids: createSystemIds() },
      never,
    );
    expect(await world.clock.during(copying)).toMatchObject({ problems: [], copyProblems: [] });

    for (const archive of [world.place.archive, to]) {
      const times = [idleMs, awayMs, backMs, watchedMs];
      const resolved = await Promise.all(times.map((atMs) => world.resolve(atMs, archive)));
      expect(resolved).toEqual(['3', '3 to 5', '5', '6']);
    }
    expect(shown((await contentOf(world.place)).revisions)).toEqual(shown(sampleRevisions(2n, 7n)));
  });
});

test.for(Object.entries(ABSENCES))('%s without writes refuses nothing', async ([, beAway]) => {
  const world = await World.create(2, true);

  let awayMs = 0;
  await beAway(world, async () => {
    awayMs = await world.pass(MINUTE_MS);
  });
  await world.pass(1_000);
  world.member.write(1);
  await world.level();
  await world.stop();

  expect(await world.resolve(awayMs)).toBe('3');
});

test('the moment just before a stop was watched', async () => {
  const world = await World.create(2, true);
  const beforeMs = await world.pass(10);
  await world.stop();
  await world.writeTwice();
  await world.begin();
  await world.stop();

  expect(await world.resolve(beforeMs)).toBe('3');
});

test('a hiccup refuses nothing', async () => {
  const world = await World.create(2, true);
  await world.pass(10_900);

  const end = world.silence();
  const betweenMs = await world.writeTwice(1_400);
  end();
  await world.level();
  await world.stop();

  expect(await world.resolve(betweenMs)).toBe('3');
});

test('a frozen process does not take the time of its thaw for that of the writes', async () => {
  const world = await World.create(2, true);
  const frozenMs = world.clock.wallMs() + MINUTE_MS / 2;

  world.member.write(2);
  world.clock.jumpWall(MINUTE_MS);
  await world.level();
  await world.stop();

  expect(await world.resolve(frozenMs)).toBe('3 to 5');
});

test('a member without a leader does not show that nothing is written', async () => {
  const world = await World.create(2, true);

  world.hasLeader = false;
  const cutOffMs = await world.pass(MINUTE_MS);
  world.member.write(2);
  world.hasLeader = true;
  await world.level();
  await world.stop();

  expect(await world.resolve(cutOffMs)).toBe('3 to 5');
});

test.for(['absent', 'damaged'])('if the mark is %s, the period begins with the last write', async (fault) => {
  const world = await World.create(2, true);
  const lastWriteMs = world.clock.wallMs();
  const idleMs = await world.pass(MINUTE_MS);
  await world.stop();

  if (fault === 'absent') world.store.objects.delete(WATCH_KEY);
  else world.store.objects.set(WATCH_KEY, Buffer.from('{}'));
  await world.writeTwice();
  await world.begin();
  await world.stop();

  expect(await world.resolve(idleMs)).toBe('3 to 5');
  const { archive } = world.place;
  const plan = await planRestore(archive, { kind: 'head' }, { nowMs: world.clock.wallMs(), signal: never });
  expect(lastWriteMs - (plan.earliestMs ?? 0)).toBeLessThan(1_000);
  expect(await restorableRanges(archive, plan.ancestry, never)).toMatchObject([
    { toEarliestMs: plan.earliestMs },
  ]);
});

test('a full queue stops the watch, and the writes of that time are late', async () => {
  const world = await World.create(2, true, { limits: { waitingBytesMax: 1 } });

  world.isStoreAway = true;
  world.member.write(1);
  await world.pass(10_000);
  const stoppedMs = await world.writeTwice();
  await world.pass(10_000);
  world.isStoreAway = false;
  await world.level();
  await world.stop();

  // The member went on answering, so revision 6 is known to be later.
  expect(await world.resolve(stoppedMs)).toBe('4 to 5');
});

test('the period survives the spool, whose last write begins the next one', async () => {
  const spoolStore = createMemoryArchiveStore();
  const spool: RunOptions['spool'] = () => Promise.resolve({ store: spoolStore, bytesMax: 1e6 });
  const world = await World.create(2, true, { spool });

  world.isStoreAway = true;
  const end = world.silence();
  const silentMs = await world.writeTwice();
  end();
  const idleMs = await world.pass(MINUTE_MS);
  world.member.write(1);
  const spooledMs = world.clock.wallMs();
  await world.pass(10_000);
  await world.crash();

  await world.writeTwice();
  await world.begin({ spool });
  await world.stop();

  expect([await world.resolve(silentMs), await world.resolve(idleMs)]).toEqual(['3 to 5', '5']);
  const options = { nowMs: world.clock.wallMs(), signal: never };
  const head = await planRestore(world.place.archive, { kind: 'head' }, options);
  expect(head).toMatchObject({ revision: 8n, earliestMs: spooledMs });
});

test('a range widens to all writes of the period', async () => {
  const world = await World.create(2, true);
  await world.stop();
  const time = { kind: 'time', atMs: await world.writeTwice() } as const;
  await world.begin();
  await world.pass(5_000);
  world.member.write(1);
  await world.level();
  await world.stop();

  const reading = { archive: world.place.archive, epoch: null, nowMs: world.clock.wallMs(), signal: never };
  expect(await periodOf({ ...reading, from: time, to: time })).toMatchObject({ after: 3n, last: 5n });
});
