import { expect, onTestFinished, test } from 'vitest';
import { LEASES_MAX, LeaseGrants } from '../../../src/backup/archiver/lease-grants.ts';
import { LogQueue } from '../../../src/backup/archiver/log-queue.ts';
import { EtcdError } from '../../../src/etcd/port.ts';
import { silentLogger } from '../../silent-logger.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { createFakeMember } from '../fake-member.ts';
import { never, sampleRevisions } from '../sample-log.ts';

/** The lease stage between a watch that the test plays and a log that takes every entry at once. */
function setUp() {
  const [clock, stop, closed] = [createVirtualClock(), new AbortController(), new AbortController()];
  const queue = new LogQueue({ bytesMax: 1e9, batchBytesMax: 1e9, clock, spooling: null });
  const etcd = {
    url: 'http://m0' as string | null,
    /** `null` makes every request fail. */
    answerMs: 20 as number | null,
    ttlSeconds: 3600n as bigint | null,
    asked: [] as string[],
    requests: 0,
    requestsMax: 0,
  };
  const log = {
    /** How long each revision took from the watch to the log. */
    lagsMs: [] as number[],
    ttls: [] as { id: bigint; ttlSeconds: bigint | null; revision: bigint }[],
    fullsAt: [] as bigint[],
  };
  const leases = new LeaseGrants({
    member: () => etcd.url,
    connect: (url) => ({
      ...createFakeMember().connect(url),
      leaseTtl: async (_id, signal) => {
        etcd.asked.push(url);
        if (etcd.answerMs === null) throw new EtcdError('unavailable', 'no leader');
        etcd.requests += 1;
        etcd.requestsMax = Math.max(etcd.requestsMax, etcd.requests);
        await clock.sleep(etcd.answerMs, signal);
        etcd.requests -= 1;
        signal.throwIfAborted();
        return etcd.ttlSeconds;
      },
    }),
    queue,
    clock,
    logger: silentLogger,
    stopping: stop.signal,
    onMissing: (revision) => log.fullsAt.push(revision),
  });
  const ended = leases.run();
  const writeLog = async (): Promise<void> => {
    while (!closed.signal.aborted) {
      await queue.ready(0, closed.signal);
      const entry = await queue.peek(closed.signal);
      await queue.drop();
      if (entry?.kind !== 'batch') continue;
      const { atMs, revisions, leases: grants } = entry.batch;
      for (const one of revisions) log.lagsMs.push(clock.wallMs() - (one.atMs ?? atMs));
      for (const grant of grants) log.ttls.push({ ...grant, revision: revisions.at(-1)?.revision ?? 0n });
    }
  };
  void writeLog();
  onTestFinished(() => closed.abort());
  let revision = 1n;
  const write = (ids: readonly bigint[] = []): void => {
    revision += 1n;
    leases.addRevisions({
      atMs: clock.wallMs(),
      leases: ids,
      revisions: sampleRevisions(revision, revision),
    });
  };
  return { clock, queue, etcd, log, leases, write, stop, ended };
}

const idsUpTo = (count: number): bigint[] => Array.from({ length: count }, (_, at) => BigInt(at + 1));

test('5,000 writes a second with a lease each are logged as they come, and all TTLs follow', async () => {
  const { clock, log, write } = setUp();
  for (const id of idsUpTo(3000)) {
    write([id]);
    if (id % 50n === 0n) await clock.advance(10);
  }
  await clock.advance(10);
  expect(log.lagsMs).toHaveLength(3000);
  expect(Math.max(...log.lagsMs.slice(0, -1))).toBe(10);
  expect(new Set(log.ttls.map(({ id }) => id)).size).toBe(3000);
  // A restore from a full backup does not read the batches before it.
  expect(log.ttls.filter(({ id, revision }) => revision <= id)).toEqual([]);
  await clock.runUntilIdle();
  expect(log.fullsAt).toEqual([]);
});

test('the last write takes its own TTLs along, also those of a transaction with many leases', async () => {
  const { clock, etcd, log, write } = setUp();
  write(idsUpTo(1000));
  await clock.runUntilIdle();
  expect(log).toMatchObject({ lagsMs: [80], ttls: { length: 1000 }, fullsAt: [] });
  expect(etcd.requestsMax).toBe(256);
});

test('a backlog of leases leaves each turn of the event loop time for the watch and the writer', async () => {
  const { clock, etcd, write } = setUp();
  write(idsUpTo(1000));
  write([1001n]);
  await clock.settle();
  expect(etcd.asked).toHaveLength(16);
});

test('a member that hangs delays only the newest revision, by less than a second', async () => {
  const { clock, queue, etcd, log, write } = setUp();
  etcd.answerMs = 600_000;
  write([1n]);
  write([2n]);
  write();
  await clock.settle();
  expect(log.lagsMs).toEqual([0, 0]);
  expect(queue.inMemory(), 'what a recovery can read').toMatchObject([{ after: 3n, last: 4n }]);
  await clock.advance(1000);
  write();
  await clock.settle();
  expect(log.lagsMs).toEqual([0, 0, 800, 0]);
});

test('a TTL that comes late follows with the next revision', async () => {
  const { clock, etcd, log, write } = setUp();
  etcd.answerMs = 3000;
  write([1n]);
  await clock.advance(3500);
  write();
  await clock.runUntilIdle();
  expect(log).toMatchObject({ ttls: [{ id: 1n, ttlSeconds: 3600n, revision: 3n }], fullsAt: [] });
});

test('late TTLs that no revision follows ask for a full backup', async () => {
  const { clock, etcd, log, write } = setUp();
  etcd.answerMs = 1000;
  for (const id of idsUpTo(3)) {
    write([id]);
    await clock.advance(3000);
  }
  await clock.runUntilIdle();
  expect(log.fullsAt).toEqual([2n, 3n, 4n]);
});

test('a failed request is repeated on the member that is watched next, and waits while there is none', async () => {
  const { clock, etcd, log, write } = setUp();
  etcd.answerMs = null;
  write([1n]);
  await clock.advance(900);
  etcd.url = null;
  await clock.advance(60_000);
  [etcd.url, etcd.answerMs] = ['http://m1', 20];
  await clock.advance(200);
  write();
  await clock.runUntilIdle();
  expect(etcd.asked.at(-1)).toBe('http://m1');
  expect(log).toMatchObject({ ttls: [{ id: 1n, ttlSeconds: 3600n }], fullsAt: [] });
});

test.for([null, 600_000])(
  'a lease whose requests never succeed is left to a full backup',
  async (answerMs) => {
    const { clock, etcd, log, write } = setUp();
    etcd.answerMs = answerMs;
    write([1n]);
    await clock.runUntilIdle();
    expect(etcd.asked).toHaveLength(8);
    expect(log).toMatchObject({ ttls: [], fullsAt: [2n] });
  },
);

test('leases beyond the bound are left to a full backup, and the log goes on', async () => {
  const { clock, etcd, log, write } = setUp();
  etcd.url = null;
  write(idsUpTo(LEASES_MAX));
  await clock.advance(1000);
  expect(log.fullsAt).toEqual([]);
  write([BigInt(LEASES_MAX + 1)]);
  await clock.advance(1000);
  expect(log).toMatchObject({ lagsMs: { length: 2 }, fullsAt: [3n] });
});

test('a shutdown waits for the last TTLs, but not for a member that hangs', async () => {
  for (const [answerMs, length] of [
    [20, 300],
    [600_000, 0],
  ] as const) {
    const { clock, queue, etcd, log, write, stop, ended } = setUp();
    etcd.answerMs = answerMs;
    write(idsUpTo(300));
    stop.abort();
    etcd.url = null;
    await clock.during(ended, 1000);
    expect(log).toMatchObject({ lagsMs: { length: 1 }, ttls: { length } });
    expect(await queue.peek(never)).toBeNull();
  }
});

test('a TTL is read again after a minute in case the ID was reused, but an expired lease keeps its TTL', async () => {
  const { clock, etcd, log, write } = setUp();
  const logged = async (ttlSeconds: bigint | null, afterMs = 0): Promise<unknown> => {
    await clock.advance(afterMs);
    etcd.ttlSeconds = ttlSeconds;
    write([7n]);
    await clock.advance(100);
    return log.ttls.splice(0).map((grant) => grant.ttlSeconds);
  };
  expect(await logged(null)).toEqual([null]);
  expect(await logged(3600n), 'the ID of an ended lease is granted again').toEqual([3600n]);
  expect(await logged(60n)).toEqual([]);
  expect(await logged(60n, 60_000)).toEqual([60n]);
  expect(await logged(null, 60_000)).toEqual([]);
});

test('after a rewind, every TTL is read again when its key comes', async () => {
  const { clock, log, leases, write } = setUp();
  write([1n]);
  await clock.advance(100);
  write([2n]);
  leases.clear();
  await clock.advance(100);
  log.ttls.length = 0;
  write([1n, 2n]);
  await clock.runUntilIdle();
  expect(log.ttls.map(({ id }) => id)).toEqual([1n, 2n]);
});
