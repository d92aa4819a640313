import { expect, onTestFinished, test } from 'vitest';
import { LOG_ENTRIES_MAX, LOG_ENTRY_BYTES_MAX, StateStoreError } from '../../../src/base/ports.ts';
import { ENTRIES_MAX } from '../../../src/framework/timeline/timeline-entries.ts';
import { createTimelineKeeper } from '../../../src/framework/timeline/timeline-keeper.ts';
import type { TimelineEvent } from '../../../src/protocol/api/timeline.ts';
import type { PublishedView } from '../../../src/protocol/api/view.ts';
import { silentLogger } from '../../silent-logger.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { FORMING } from '../api/api-fixture.ts';
import { sampleArchive, sampleMember, sampleView } from '../sample-view.ts';

/** A status that is no event by itself. */
const QUIET = { ...FORMING, blocked: [] };
const event = (text: string, changes: Partial<TimelineEvent> = {}): TimelineEvent => ({
  slot: null,
  text,
  reason: 'a reason',
  level: 'notice',
  ...changes,
});
/** A word without digits for each number, so that the events do not count as repetitions. */
const wordOf = (number: number): string =>
  String(number).replace(/\d/g, (digit) => 'klmnopqrst'.charAt(+digit));

/** A store, and a scheduler that can be killed and started again. */
async function startWorld() {
  const clock = createVirtualClock();
  const world = {
    clock,
    view: sampleView(QUIET),
    log: [] as string[],
    appends: 0,
    isActive: true,
    answer: (): Promise<void> => Promise.resolve(),
    texts: () => keeper.read().entries.map(({ text }) => text),
    read: () => keeper.read(),
    note: async (one: TimelineEvent, thenMs = 1_000) => {
      keeper.note(one);
      await clock.advance(thenMs);
    },
    show: async (changes: Partial<PublishedView>, forMs = 6_000) => {
      world.view = sampleView(changes);
      await clock.advance(forMs);
    },
    restart: async () => {
      life.abort();
      life = new AbortController();
      keeper = create();
      void keeper.run(() => world.view, life.signal);
      await clock.settle();
    },
  };
  const store = {
    read: async () => await world.answer().then(() => world.log),
    append: async (_kind: string, entry: string) => {
      await world.answer();
      if (Buffer.byteLength(JSON.stringify(entry)) > LOG_ENTRY_BYTES_MAX) throw new Error('too large');
      world.log = [...world.log, entry].slice(-LOG_ENTRIES_MAX);
      world.appends += 1;
    },
  };
  const create = () =>
    createTimelineKeeper({ store, clock, log: silentLogger, isActive: () => world.isActive });
  let keeper = create();
  let life = new AbortController();
  onTestFinished(() => life.abort());
  await world.restart();
  return world;
}

test('the next scheduler has the events in their order, even if the clock was set back', async () => {
  const world = await startWorld();
  await world.note(event('first'));
  world.clock.jumpWall(-3_600_000);
  await world.note(event('second'));
  const before = world.read();
  await world.restart();
  expect(world.read()).toEqual(before);
  expect(world.texts()).toEqual(['first', 'second']);
});

test('a member that flaps for hours takes a few entries and a few writes', async () => {
  const world = await startWorld();
  await world.note(event('before'));
  for (let round = 0; round < 300; round += 1) {
    await world.note(event(`task ${round}f3a has failed`, { slot: 'etcd-1', level: 'warning' }), 10_000);
    await world.note(event('cluster is healthy', { level: 'good' }), 14_000);
  }
  await world.clock.advance(600_000);
  expect(world.appends).toBeLessThan(30);
  await world.restart();
  const { entries } = world.read();
  expect(entries.map(({ count }) => count)).toEqual([...Array(9).fill(1), 296, 296]);
  expect(world.texts().slice(-2)).toEqual(['task 299f3a has failed', 'cluster is healthy']);
  await world.note(event('cluster is healthy', { level: 'good' }), 1_000_000);
  await world.note(event('cluster is healthy', { level: 'good' }));
  expect(world.read().entries.at(-1)).toMatchObject({ count: 1 });
});

test('steps never push an event out, in memory or in the log', async () => {
  const world = await startWorld();
  await world.note(event('last night'));
  for (let step = 0; step < 3 * LOG_ENTRIES_MAX; step += 1) {
    await world.note(event(wordOf(step), { level: undefined }));
    if (step % 70 === 0) await world.restart();
  }
  await world.restart();
  expect(world.texts()).toHaveLength(ENTRIES_MAX + 1);
  expect(world.texts()[0]).toBe('last night');
});

test('a burst of huge messages fits into the log', async () => {
  const world = await startWorld();
  for (let at = 0; at < 40; at += 1)
    await world.note(event(wordOf(at) + '"'.repeat(99_999), { reason: '"\u0000'.repeat(99_999) }), 0);
  await world.clock.advance(1_000);
  await world.restart();
  expect(world.texts()).toHaveLength(40);
});

test.for([
  ['fails', () => Promise.reject(new StateStoreError('unavailable', 'the disk is full')), 'the disk is full'],
  ['hangs', null, 'does not respond'],
] as const)('while the store %s, events are kept and the timeline says so', async ([, fail, cause]) => {
  const world = await startWorld();
  await world.note(event('stored'));
  const { promise, resolve } = Promise.withResolvers<void>();
  world.answer = fail ?? (() => promise);
  await world.restart();
  await world.note(event('waiting'), 20_000);
  expect([world.texts(), world.read().problem]).toEqual([['waiting'], expect.stringContaining(cause)]);
  world.answer = () => Promise.resolve();
  resolve();
  await world.clock.advance(2_000);
  await world.restart();
  expect([world.texts(), world.read().problem]).toEqual([['stored', 'waiting'], null]);
});

test('damage is skipped and admitted, and another cluster’s events are ignored', async () => {
  const world = await startWorld();
  for (const text of ['one', 'two', 'three']) await world.note(event(text));
  world.log = [...world.log.map((batch) => batch.replace('two', 'twp')), ''];
  await world.restart();
  expect([world.texts(), world.read().problem]).toEqual([
    ['one', 'three'],
    expect.stringContaining('2 damaged'),
  ]);
  world.view = sampleView({ ...QUIET, cluster: 'another' });
  await world.restart();
  expect(world.texts()).toEqual([]);
});

test('nothing is written after the term has ended, or during an uninstall', async () => {
  const world = await startWorld();
  world.isActive = false;
  await world.note(event('late'));
  await world.show({ uninstall: { confirmed: true, done: false, skipped: [] } });
  world.isActive = true;
  await world.note(event('released'));
  expect(world.log).toEqual([]);
});

test('changes of the status become events, once each', async () => {
  const world = await startWorld();
  const lastVerification = {
    atMs: sampleView().atMs,
    revision: '7',
    proofsCompared: 1,
    problems: ['the hash differs'],
  };
  const trouble = {
    members: [sampleMember(0, { problem: 'its disk hangs', restarts: 1 })],
    warnings: [{ code: 'archive-away', message: 'no space left' }],
    archive: sampleArchive({ lastFull: null, lastVerification }),
  };
  await world.show(trouble);
  await world.show({ ...trouble, warnings: [{ code: 'archive-away', message: 'for 2s' }] });
  await world.show({ ...trouble, warnings: [] });
  expect(world.read().entries.map(({ level, text, reason }) => `${level}: ${text} (${reason})`)).toEqual([
    'warning: its supervisor restarted etcd (etcd had exited; 1 restart in this task)',
    'bad: a test restore failed (the hash differs)',
    'warning: has a problem (its disk hangs)',
    'good: the cluster is healthy (3 of 3 voters are healthy)',
    'bad: warning archive-away (no space left)',
    'notice: the warning archive-away has ended (it was: no space left)',
  ]);
});

test('an earlier scheduler’s test restore is no event', async () => {
  const world = await startWorld();
  await world.show({ archive: sampleArchive({ state: 'starting', lastFull: null, lastVerification: null }) });
  await world.show({ archive: sampleArchive() });
  expect(world.texts()).toEqual(['the cluster is healthy']);
});

test('a state that passes at once is no event, unless the quorum is lost', async () => {
  const world = await startWorld();
  for (const state of ['unknown', 'degraded', 'quorum-lost'] as const) {
    await world.show({ health: { state, voters: 3, healthyVoters: 1, leader: null } }, 2_000);
    await world.show({});
  }
  expect(world.texts()).toEqual(
    ['healthy', 'quorum-lost', 'healthy'].map((state) => `the cluster is ${state}`),
  );
});

test('each member’s warning and a full backup’s failed test are events, without etcd’s last words', async () => {
  const world = await startWorld();
  const slow = (slot: string) => ({ code: 'slow-disk', message: 'slow', slot });
  const { lastFull } = sampleArchive();
  await world.show({ warnings: [slow('etcd-1')] });
  await world.show({
    warnings: [slow('etcd-0'), slow('etcd-1')],
    members: [sampleMember(0, { problem: 'etcd exited with code 2: panic: key SECRET' })],
    archive: sampleArchive({
      lastFull: lastFull && { ...lastFull, failedTest: { atMs: sampleView().atMs, problem: 'no room' } },
      lastVerification: null,
    }),
  });
  expect(world.read().entries.map(({ slot, text, reason }) => `${slot}: ${text} (${reason})`)).toEqual([
    'null: the cluster is healthy (3 of 3 voters are healthy)',
    'etcd-1: warning slow-disk (slow)',
    'null: a test restore failed (no room)',
    'etcd-0: has a problem (etcd exited with code 2: (omitted))',
    'etcd-0: warning slow-disk (slow)',
  ]);
});

test('disks that are slow now and then make two events in hours, and a danger to the data one each time', async () => {
  const world = await startWorld();
  const slow = [0, 1, 2].map((at) => ({ code: 'slow-disk', message: 'slow', slot: `etcd-${at}` }));
  const countOf = (code: string): number =>
    world.read().entries.filter(({ text, level }) => text.includes(code) && level !== undefined).length;
  for (let round = 0; round < 4; round += 1) {
    await world.show({ warnings: [...slow, { code: 'archive-away', message: 'away' }] });
    await world.show({ warnings: [] }, 20 * 60_000);
  }
  expect([countOf('slow-disk'), countOf('archive-away')]).toEqual([2, 8]);
  expect(world.texts().filter((text) => text === 'warning slow-disk')).toHaveLength(12);
});

test('a deposed scheduler’s late write replaces nothing, but generations may start again', async () => {
  const world = await startWorld();
  const rule = async (generation: number, text: string): Promise<void> => {
    world.view = sampleView({ ...QUIET, framework: { ...world.view.framework, generation } });
    await world.restart();
    await world.note(event(text));
  };
  await rule(5, 'first');
  await world.note(event('late'));
  const late = world.log.splice(-1);
  await rule(6, 'successor');
  world.log.push(...late);
  await rule(1, 'record lost');
  await rule(2, 'next');
  await world.restart();
  expect(world.texts()).toEqual(['first', 'successor', 'record lost', 'next']);
});
