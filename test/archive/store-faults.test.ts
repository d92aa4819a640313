import { execFile } from 'node:child_process';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, test } from 'vitest';
import { ArchiveError } from '../../src/backup/errors.ts';
import { createArchive } from '../../src/backup/log/archive.ts';
import { verifyFull } from '../../src/backup/log/full.ts';
import { findAncestry } from '../../src/backup/restore/ancestry.ts';
import { restorableRanges } from '../../src/backup/restore/restore-plan.ts';
import {
  type ArchiveStore,
  ArchiveStoreError,
  type ObjectContent,
  partsOf,
} from '../../src/backup/store/store-port.ts';
import { verifyArchive } from '../../src/backup/upkeep/verify.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { type Place, start } from '../backup/archiver/archiver-run.ts';
import { createFakeMember } from '../backup/fake-member.ts';
import { listFulls } from '../backup/listings.ts';
import { contentOf, never, sampleArchive, sampleRevisions, shown } from '../backup/sample-log.ts';
import { scenarioEtcd } from '../real-etcd/binaries.ts';
import { createMemoryArchiveStore } from '../sim/memory-archive-store.ts';
import { clock, until } from '../wait.ts';
import { archiveEtcd, createArchiveTarget } from './archiving.ts';
import { expectSame, restoreTo } from './checks.ts';
import { startLoneEtcd } from './lone-etcd.ts';
import { modelAt } from './model.ts';
import { recordWatch } from './watch-recorder.ts';

/** The points at which a call to the store can fail. */
const FAULTS = ['before executing', 'after executing', 'halfway through'] as const;
type Fault = (typeof FAULTS)[number];

/** The number of faults tested in parallel. Each case spends time waiting for the archiver to retry. */
const LANES = 12;

const failure = () => new ArchiveStoreError('unavailable', 'injected by the test');

/** A store in which one call fails. `calls()` returns the number of calls so far. */
function faultyStore(store: ArchiveStore, failingCall: number, fault: Fault) {
  let calls = 0;
  const withFault = async <T>(work: () => Promise<T>, half: () => Promise<unknown>): Promise<T> => {
    calls += 1;
    if (calls !== failingCall) return await work();
    if (fault === 'after executing') await work();
    if (fault === 'halfway through') await half();
    throw failure();
  };
  const nothing = async (): Promise<void> => await Promise.resolve();
  const { growing } = store;
  const faulty: ArchiveStore = {
    ...store,
    // A failed upload stores nothing, but has already read part of the content.
    put: async (key, content, options) =>
      await withFault(
        async () => await store.put(key, content, options),
        async () => await takeHalf(content),
      ),
    head: async (key, signal) => await withFault(async () => await store.head(key, signal), nothing),
    read: async function* (key, options) {
      calls += 1;
      if (calls === failingCall && fault === 'before executing') throw failure();
      for await (const part of store.read(key, options)) {
        yield calls === failingCall && fault === 'halfway through'
          ? part.subarray(0, part.byteLength / 2)
          : part;
      }
      if (calls === failingCall) throw failure();
    },
    list: async function* (prefix, options) {
      calls += 1;
      if (calls === failingCall) throw failure();
      yield* store.list(prefix, options);
    },
    growing:
      growing === null
        ? null
        : {
            create: async (key, first, signal) => {
              const object = await withFault(async () => await growing.create(key, first, signal), nothing);
              let isBroken = false;
              return {
                close: object.close,
                append: async (bytes) => {
                  if (isBroken) throw failure();
                  try {
                    await withFault(
                      async () => await object.append(bytes),
                      async () => await object.append(bytes.subarray(0, bytes.byteLength / 2)),
                    );
                  } catch (error) {
                    isBroken = true;
                    throw error;
                  }
                },
              };
            },
          },
  };
  return { store: faulty, calls: () => calls };
}

async function takeHalf(content: ObjectContent): Promise<void> {
  let parts = 0;
  for await (const _ of partsOf(content)) {
    parts += 1;
    if (parts === 2) return;
  }
}

describe.for([
  ['that can append to objects', true],
  ['that stores only complete objects', false],
] as const)('a store %s', ([, grows]) => {
  /** Archives some revisions and full backups while one call fails. Returns the number of calls. */
  const archiveWith = async (failingCall: number, fault: Fault): Promise<number> => {
    const memory = createMemoryArchiveStore({ grows });
    const target = await sampleArchive(memory);
    const member = createFakeMember();
    const { store, calls } = faultyStore(memory, failingCall, fault);
    member.write(3);
    const run = start(member, target, { store, limits: { segmentBytesMax: 1_500 } });
    const awaitArchived = async () =>
      void (await until('all revisions are archived', 30_000, () => {
        const { archivedRevision, fullWanted } = run.archiver.status();
        return archivedRevision === member.revision && fullWanted === null;
      }));
    await awaitArchived();
    for (let round = 0; round < 4; round += 1) {
      member.write(6);
      await awaitArchived();
    }
    // A requested full backup is attempted only once, and its failure is reported.
    await run.archiver.fullNow('test').catch((error: unknown) => {
      expect(error).toMatchObject({ code: 'unavailable' });
    });
    await run.stop();
    await expectCompleteArchive(target, member.revision);
    return calls();
  };

  test('can fail once at any call without the archive losing or duplicating revisions', async () => {
    const calls = await archiveWith(0, 'before executing');
    expect(calls).toBeGreaterThan(20);
    // A failure causes a few additional calls.
    const tries = FAULTS.flatMap((fault) =>
      Array.from({ length: calls + 5 }, (_, at) => ({ at: at + 1, fault })),
    );
    const lane = async (): Promise<void> => {
      for (let next = tries.shift(); next !== undefined; next = tries.shift()) {
        try {
          await archiveWith(next.at, next.fault);
        } catch (error) {
          throw new Error(`call ${next.at} fails ${next.fault}`, { cause: error });
        }
      }
    };
    await Promise.all(Array.from({ length: LANES }, lane));
  });

  test('can be slow: the status reports the lag, and the archive eventually catches up', async () => {
    const memory = createMemoryArchiveStore({ grows });
    const target = await sampleArchive(memory);
    const member = createFakeMember();
    let [lagMsMax, waitingBytesMax] = [0, 0];
    const run = start(member, target, {
      store: slowStore(memory, 40),
      limits: { waitingBytesMax: 4_000, batchBytesMax: 1_000 },
    });
    await until(
      'the archive follows the member',
      30_000,
      () => run.archiver.status().archivedRevision === 1n,
    );
    member.write(400);
    await until('all revisions are archived', 60_000, () => {
      const { archivedRevision, lagMs, waitingBytes } = run.archiver.status();
      waitingBytesMax = Math.max(waitingBytesMax, waitingBytes);
      lagMsMax = Math.max(lagMsMax, lagMs);
      return archivedRevision === member.revision;
    });
    expect(waitingBytesMax).toBeLessThan(12_000);
    expect(lagMsMax).toBeGreaterThan(100);
    await run.stop();
    await expectCompleteArchive(target, member.revision);
  });
});

function slowStore(store: ArchiveStore, delayMs: number): ArchiveStore {
  const { growing } = store;
  return {
    ...store,
    put: async (key, content, options) => {
      await clock.sleep(delayMs);
      return await store.put(key, content, options);
    },
    growing:
      growing === null
        ? null
        : {
            create: async (key, first, signal) => {
              const object = await growing.create(key, first, signal);
              return {
                close: object.close,
                append: async (bytes) => {
                  await clock.sleep(delayMs);
                  await object.append(bytes);
                },
              };
            },
          },
  };
}

/** Checks that the log has only its initial gap, and that every full backup is valid. */
async function expectCompleteArchive(target: Place, last: bigint): Promise<void> {
  const { revisions, gaps } = await contentOf(target);
  expect(gaps.map(({ reason }) => reason)).toEqual(['begin']);
  const from = BigInt(gaps[0]?.to ?? 0) + 1n;
  expect(shown(revisions)).toEqual(shown(sampleRevisions(from, last)));
  const fulls = await listFulls(target.archive, target.epoch, never);
  expect(fulls.length).toBeGreaterThan(0);
  for (const full of fulls) await verifyFull(target.archive, full, never);
  const { problems } = await verifyArchive(target.archive, { signal: never });
  expect(problems.filter(({ problem }) => !problem.includes('are an incomplete frame'))).toEqual([]);
}

test('a full disk is reported, and archiving continues once there is space', async (context) => {
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-archive-'));
  const run = promisify(execFile);
  try {
    await run('mount', ['-t', 'tmpfs', '-o', 'size=512k', 'tmpfs', directory]);
  } catch (error) {
    await rm(directory, { recursive: true });
    context.skip(`no file system can be mounted here: ${String(error)}`);
  }
  try {
    const ballast = join(directory, 'ballast');
    await writeFile(ballast, Buffer.alloc(400 * 1024));
    const store = await openDirectoryArchiveStore(join(directory, 'archive'));
    const target = await sampleArchive(store);
    const member = createFakeMember();
    const archiving = start(member, target);
    await until('the first full backup', 30_000, () => archiving.archiver.status().lastFull);
    await until('the disk is full', 60_000, () => {
      if (archiving.archiver.status().state === 'following') member.write(200);
      return archiving.archiver.status().state === 'away';
    });
    const { problem, archivedRevision } = archiving.archiver.status();
    expect(problem).toMatch(/no space left|ENOSPC/i);
    await rm(ballast);
    await until(
      'archiving continues',
      60_000,
      () => archiving.archiver.status().archivedRevision === member.revision,
    );
    expect(member.revision).toBeGreaterThan(archivedRevision);
    await archiving.stop();
    await expectCompleteArchive(target, member.revision);
  } finally {
    await run('umount', [directory]);
    await rm(directory, { recursive: true });
  }
});

test('only one framework gets the archive if several create it at the same time', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-archive-'));
  for (let round = 0; round < 50; round += 1) {
    const root = join(directory, String(round));
    const owners = ['one', 'other', 'third'];
    const results = await Promise.allSettled(
      owners.map(async (owner) => {
        const store = await openDirectoryArchiveStore(root);
        return await createArchive(store, { archiveId: `archive of ${owner}`, owner, atMs: 1 }, never);
      }),
    );
    const refused = results.filter((each) => each.status === 'rejected');
    expect(refused).toHaveLength(2);
    for (const { reason } of refused) {
      expect(reason).toBeInstanceOf(ArchiveError);
      expect(reason).toMatchObject({ code: 'other-owner' });
    }
  }
  await rm(directory, { recursive: true });
});

describe('etcd, compacted while the archive storage is unavailable', () => {
  test('causes a recorded gap and a new full backup, and revisions in the gap cannot be restored', async () => {
    const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-archive-'));
    await mkdir(join(directory, 'data'));
    const etcd = await startLoneEtcd(scenarioEtcd(), join(directory, 'data'));
    const watch = recordWatch(etcd.url, 2n);
    const stop = new AbortController();
    try {
      const memory = createMemoryArchiveStore();
      const { clusterId } = await etcd.client.status(AbortSignal.timeout(10_000));
      const target = await createArchiveTarget(memory, clusterId);
      let isDown = false;
      const unreliable: ArchiveStore = {
        ...memory,
        put: async (key, content, options) => {
          if (isDown) throw failure();
          return await memory.put(key, content, options);
        },
        growing: {
          create: async (key, first, signal) => {
            if (isDown) throw failure();
            const object = await memory.growing?.create(key, first, signal);
            if (object === undefined) throw failure();
            return {
              close: object.close,
              append: async (bytes) => {
                if (isDown) throw failure();
                await object.append(bytes);
              },
            };
          },
        },
      };
      const archiver = archiveEtcd(
        { ...target, archive: { ...target.archive, store: unreliable } },
        etcd.url,
        {
          generation: 1,
          limits: { segmentMs: 0, waitingBytesMax: 20_000, batchBytesMax: 5_000, proofMs: 100 },
        },
        stop.signal,
      );
      const revision = async () => BigInt((await etcd.client.status(AbortSignal.timeout(10_000))).revision);
      const archived = async () => {
        const wanted = await revision();
        await until('all revisions are archived', 60_000, () => {
          const { archivedRevision, fullWanted } = archiver.status();
          return archivedRevision >= wanted && fullWanted === null;
        });
      };
      const write = async (times: number) => {
        for (let at = 0; at < times; at += 1) {
          await etcd.etcd3.kv.put({ key: Buffer.from(`key/${at % 7}`), value: Buffer.alloc(20_000, at) });
        }
      };
      await until('the first full backup', 30_000, () => archiver.status().lastFull);
      await write(20);
      await archived();
      isDown = true;
      // Write enough to fill the buffers of the archiver and the connection, so that the watch falls behind.
      for (let round = 0; round < 8; round += 1) {
        await write(100);
        const written = await revision();
        await watch.reach(written);
        await etcd.client.compact(String(written - 1n), true, AbortSignal.timeout(20_000));
      }
      await until('the archiver reports the outage', 30_000, () => archiver.status().state === 'away');
      expect(archiver.status().waitingBytes).toBeLessThan(10_000_000);
      isDown = false;
      await archived();
      await write(20);
      await archived();
      const last = await revision();
      await watch.reach(last);
      stop.abort();
      await archiver.ended;

      const { gaps, revisions } = await contentOf(target);
      expect(gaps.map(({ reason }) => reason)).toEqual(['begin', 'compacted']);
      const gap = gaps[1] ?? expect.fail('there is no gap');
      const isMissing = (at: bigint) => gaps.some(({ from, to }) => at >= BigInt(from) && at <= BigInt(to));
      expect(shown(revisions)).toEqual(
        shown(watch.revisions().filter((each) => !isMissing(each.revision) && each.revision <= last)),
      );
      await expect(restoreTo(target.archive, BigInt(gap.to) - 1n, directory)).rejects.toMatchObject({
        code: 'unreachable',
      });
      const ancestry = await findAncestry(target.archive, null, never);
      const ranges = await restorableRanges(target.archive, ancestry, never);
      expect(ranges).toHaveLength(2);
      for (const to of ranges.flatMap((range) => [range.from, range.to])) {
        const { backend, report, snapshot } = await restoreTo(target.archive, to, directory);
        expect(report.proofs.disagreeing).toEqual([]);
        await expectSame(backend, modelAt(watch.revisions(), to));
        await snapshot.remove();
      }
    } finally {
      stop.abort();
      watch.close();
      await etcd.stop();
      await rm(directory, { recursive: true, force: true });
    }
  });
});
