import { expect, test } from 'vitest';
import { ProofTaker } from '../../../src/backup/archiver/proof-taker.ts';
import { RevisionWatcher } from '../../../src/backup/archiver/revision-watcher.ts';
import type { Gap } from '../../../src/backup/format/documents.ts';
import { USUAL_EVENTS_MAX } from '../../../src/etcd/event-list.ts';
import { EtcdError } from '../../../src/etcd/port.ts';
import { encodeFields } from '../../../src/etcd/protobuf.ts';
import { silentLogger } from '../../silent-logger.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { clock, until } from '../../wait.ts';
import { createFakeMember, FAKE_CLUSTER } from '../fake-member.ts';
import { never, sampleQueue } from '../sample-log.ts';
import { watchAnswer } from '../watch-answer.ts';

/** An event that puts a key with a lease. */
const leasedPut = (revision: bigint, lease: bigint): Buffer =>
  encodeFields([
    [
      2,
      encodeFields([
        [1, Buffer.from('key')],
        [2, revision],
        [3, revision],
        [4, 1n],
        [6, lease],
      ]),
    ],
  ]);

test('a restored member with a diverged history is detected at the last known revision', async () => {
  const member = createFakeMember();
  const queue = sampleQueue();
  const over = new AbortController();
  const gaps: Gap[] = [];
  let isForked = false;
  const begins: bigint[] = [];
  const watcher = new RevisionWatcher({
    clusterId: FAKE_CLUSTER,
    start: 2n,
    members: async () => await Promise.resolve([{ url: 'http://m0' }]),
    connect: (url) => {
      const client = member.connect(url);
      return {
        ...client,
        async *watchAll(from, signal) {
          begins.push(from);
          for await (const answer of client.watchAll(from, signal)) {
            const events = isForked
              ? [...answer.events].map((event) => Buffer.concat([event, encodeFields([[9, 1n]])]))
              : answer.events;
            yield { ...answer, events };
          }
        },
      };
    },
    queue,
    clock,
    logger: silentLogger,
    onGap: (gap) => gaps.push(gap),
  });
  void watcher.run(over.signal);
  const seen = async (revision: bigint) =>
    await until(`revision ${revision}`, 20_000, () => watcher.status().seenRevision === revision);
  member.write(3);
  await seen(4n);
  member.breakAll();
  member.write(1);
  await seen(5n);
  expect(begins).toEqual([2n, 4n]);
  expect(gaps).toEqual([]);
  isForked = true;
  member.breakAll();
  member.write(1);
  await seen(6n);
  expect(gaps).toEqual([{ reason: 'lost', from: '5', to: '5' }]);
  // Only revisions that were already received are compacted, so nothing is lost.
  member.compact(7n);
  member.breakAll();
  member.write(2);
  await seen(8n);
  expect(gaps).toHaveLength(1);
  over.abort();
});

test('no hash is recorded if a different cluster listens on the member’s address', async () => {
  const member = createFakeMember();
  const proofTakerOf = (clusterId: string) =>
    new ProofTaker({
      clusterId,
      member: () => 'http://m0',
      seenRevision: () => 1n,
      connect: (url) => member.connect(url),
      clock,
      logger: silentLogger,
      intervalMs: 1000,
    });
  expect(await proofTakerOf(FAKE_CLUSTER).take(never)).toMatchObject({ revision: '1' });
  expect(await proofTakerOf('def').take(never)).toBeNull();
});

test('a problem is reported only when the watch has failed on every member', async () => {
  const fake = createFakeMember().connect('http://m0');
  const over = new AbortController();
  const problemsAtConnect: (string | null)[] = [];

  const watcher: RevisionWatcher = new RevisionWatcher({
    clusterId: FAKE_CLUSTER,
    start: 2n,
    members: () => Promise.resolve(['m0', 'm1', 'm2'].map((url) => ({ url }))),
    connect: (url) => {
      if (problemsAtConnect.push(watcher.status().problem) === 4) over.abort();
      return { ...fake, status: () => Promise.reject(new EtcdError('unavailable', `${url} is down`)) };
    },
    queue: sampleQueue({}),
    clock,
    logger: silentLogger,
    onGap: () => expect.fail('there is none'),
  });
  await watcher.run(over.signal);

  expect(problemsAtConnect).toEqual([null, null, null, 'm2 is down']);
});

test('fragments are asked for only from a response that was too large until the watch has caught up', async () => {
  let aheadMs = 0;
  const watches: unknown[] = [];
  const over = new AbortController();
  const fake = createFakeMember().connect('http://m0');
  const answer = (revision: bigint, isFragment = false) => ({
    ...watchAnswer({ clusterId: FAKE_CLUSTER, memberId: 'f', revision }, [leasedPut(revision, 0n)]),
    isFragment,
  });
  await new RevisionWatcher({
    clusterId: FAKE_CLUSTER,
    start: 2n,
    members: () => Promise.resolve([{ url: 'http://m0' }, { url: 'http://m1' }]),
    connect: (url) => ({
      ...fake,
      close: () => undefined,
      status: async (signal) => ({ ...(await fake.status(signal)), revision: '3' }),
      async *watchAll(start, _signal, isWhole) {
        if (watches.push([url, start, isWhole]) === 3) over.abort();
        if (isWhole)
          await Promise.reject(new EtcdError(over.signal.aborted ? 'aborted' : 'answer-too-large', ''));
        aheadMs += 60_000;
        yield* [answer(2n, true), { ...answer(2n), revision: 3n }, answer(3n)];
      },
    }),
    queue: sampleQueue({}),
    clock: { ...clock, monotonicMs: () => clock.monotonicMs() + aheadMs },
    logger: silentLogger,
    onGap: () => expect.fail('there is none'),
  }).run(over.signal);
  expect(watches).toEqual([
    ['http://m0', 2n, true],
    ['http://m0', 2n, false],
    ['http://m0', 3n, true],
  ]);
});

test.each([
  ['fits into a response', true, 1, ['2 in fragments', '2 whole'], []],
  ['fits, and takes etcd long to split', true, 600_000, ['2 in fragments', '2 whole'], []],
  [
    'does not fit',
    false,
    20_000,
    ['2 in fragments', '2 whole', '2 in fragments', '3 whole'],
    [{ reason: 'lost', from: '2', to: '2' }],
  ],
])(
  'a watch that is far behind gets past a huge revision that %s',
  async (_, fits, fragmentMs, wanted, gaps) => {
    const [time, over] = [createVirtualClock(), new AbortController()];
    const seen = { watches: [] as string[], gaps: [] as Gap[] };
    const fake = createFakeMember().connect('http://m0');
    const header = { clusterId: FAKE_CLUSTER, memberId: 'f', revision: 1000n };
    const huge = watchAnswer(header, new Array(USUAL_EVENTS_MAX + 1).fill(leasedPut(2n, 0n)));
    const status = { ...(await fake.status(never)), revision: '1000' };
    const watcher = new RevisionWatcher({
      clusterId: FAKE_CLUSTER,
      start: 2n,
      members: () => Promise.resolve([{ url: 'http://m0' }]),
      connect: () => ({
        ...fake,
        status: () => Promise.resolve(status),
        async *watchAll(start, signal, isWhole) {
          seen.watches.push(`${start} ${isWhole ? 'whole' : 'in fragments'}`);
          if (start === 2n && isWhole && !fits) throw new EtcdError('answer-too-large', '');
          if (!isWhole) await time.sleep(fragmentMs, signal);
          if (start === 2n) yield { ...huge, isFragment: !isWhole };
          if (isWhole) yield watchAnswer(header, [leasedPut(3n, 0n)]);
          await time.sleep(600_000, signal);
        },
      }),
      queue: {
        hasRoom: true,
        room: () => Promise.resolve(),
        ampleRoom: () => Promise.resolve(),
        addRevisions: () => undefined,
        addGap: () => undefined,
      },
      clock: time,
      logger: silentLogger,
      onGap: (gap) => seen.gaps.push(gap),
    });
    const running = watcher.run(over.signal);
    await time.advance(30_000);
    over.abort();
    await running;
    expect(seen).toEqual({ watches: wanted, gaps });
    expect(watcher.status().seenRevision).toBe(3n);
  },
);
