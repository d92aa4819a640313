import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { MINUTE_MS } from '../../../src/base/duration.ts';
import { command, messageFields, option, sentences } from '../../../src/base/message.ts';
import { lineOf } from '../../../src/base/shell-quote.ts';
import type { Answer } from '../../../src/install/start/platform.ts';
import { awaitServing, ensureBackup } from '../../../src/install/start/verify.ts';
import { createWaiter, type Waiter } from '../../../src/install/start/waiting.ts';
import type { PublishedView } from '../../../src/protocol/api/view.ts';
import { sampleArchive, sampleView } from '../../framework/sample-view.ts';
import { createVirtualClock, type VirtualClock } from '../../sim/virtual-clock.ts';

let printed: string[] = [];
let clock: VirtualClock;
let waiter: Waiter;
beforeEach(() => {
  clock = createVirtualClock();
  waiter = createWaiter(clock);
  printed = [];
  vi.spyOn(process.stderr, 'write').mockImplementation((text) => printed.push(String(text).trim()) > 0);
});
afterEach(() => {
  vi.restoreAllMocks();
});

test('a cause that begins with the word does not say it twice', () => {
  waiter.createReport()(['waiting for a majority']);
  expect(printed).toEqual(['waiting: for a majority']);
});

test('a slow wait says what it is for, and a quick one says nothing', async () => {
  const waits = [
    waiter.wait('for the quick one', clock.sleep(500)),
    waiter.wait('for the slow one', clock.sleep(9_000)),
  ];
  await clock.advance(4_000);
  expect(printed).toEqual(['waiting: for the slow one']);

  await clock.advance(60_000);
  await Promise.all(waits);
  expect(printed).toHaveLength(1);
});

test('a loop names a cause when it appears or returns, but not when only its time runs on', () => {
  const report = waiter.createReport();
  report(['etcd-0 is silent for 58s']);
  report(['etcd-0 is silent for 1m2s']);
  report(['etcd-1 is silent for 1s']);
  report(['etcd-1 is silent for 2s', 'etcd-0 is silent for 1s']);

  expect(printed.map((line) => /etcd-\d/.exec(line)?.[0])).toEqual(['etcd-0', 'etcd-1', 'etcd-0']);
});

test('a wait that has failed leaves no timer behind', async () => {
  await expect(waiter.wait('for it', Promise.reject(new Error('refused')))).rejects.toThrow('refused');
  expect(clock.pending).toBe(0);
});

function awaitCluster(
  state: PublishedView['health']['state'],
  blocked: PublishedView['blocked'] = [],
): Promise<unknown> {
  const healthy = sampleView();
  const view = { ...healthy, blocked, health: { ...healthy.health, state } };
  const answer: Answer = { state: 'answers', view, tasks: new Map(), notes: [] };
  const scheduler = {
    look: async () => answer,
    command: (...words: readonly string[]) => ({ run: [], typed: lineOf(['dcos', 'etcd', ...words]) }),
  };
  const waiting = { directory: 'my etcd', isConfirmed: false, needsMaster: false };
  return clock.during(awaitServing(scheduler, waiting, waiter));
}

test('the wait for a cluster ends after 30 minutes, and is not silent if the scheduler names no obstacle', async () => {
  const startMs = clock.monotonicMs();
  await expect(awaitCluster('forming')).rejects.toMatchObject({ code: 'not-serving' });

  expect(clock.monotonicMs() - startMs).toBe(30 * MINUTE_MS);
  expect(printed).toEqual(['waiting: for healthy members. The cluster’s state is forming']);
});

test('a cluster that lacks a member is accepted after a minute', async () => {
  const startMs = clock.monotonicMs();
  await expect(awaitCluster('degraded')).resolves.toMatchObject({ state: 'answers' });

  expect((clock.monotonicMs() - startMs) / MINUTE_MS).toBeCloseTo(1, 1);
});

test('an obstacle names the directory’s keys, and commands that reach this cluster', async () => {
  const message = sentences`lower ${option('--mem')}, run ${command('member replace', 'a b')}, or see ${command('backup list')}`;
  await awaitCluster('degraded', [{ code: 'no-offer', slot: null, ...messageFields(message) }]);

  expect(printed).toEqual([
    `waiting: lower "mem", run dcos etcd member replace 'a b', or see etcd-mesos backup list --config 'my etcd'`,
  ]);
});

test.for([
  ['after the scheduler’s next try', 11_000, 'following'],
  ['even if the archive stays away', MINUTE_MS, 'away'],
] as const)('the first backup is asked for %s', async ([, awayMs, expected]) => {
  const endMs = clock.monotonicMs() + awayMs;
  const stateNow = () => (clock.monotonicMs() < endMs ? 'away' : 'following');
  const askedIn: string[] = [];
  const scheduler = {
    look: async (): Promise<Answer> => {
      const view = sampleView({ archive: sampleArchive({ state: stateNow(), lastVerification: null }) });
      return { state: 'answers', view, tasks: new Map(), notes: [] };
    },
    command: (): never => {
      askedIn.push(stateNow());
      throw new Error('no program');
    },
  };

  await expect(
    clock.during(ensureBackup(scheduler, { mayBeAway: false, before: null }, waiter)),
  ).rejects.toThrow('no program');
  expect(askedIn).toEqual([expected]);
});

test.for([
  ['is slow to open', { state: 'starting', id: null }, false],
  ['does not respond', { state: 'away', id: null }, false],
  ['is refused', { state: 'refused', id: null }, true],
  ['is a new one', { state: 'following', id: 'another' }, true],
] as const)('a backup was verified before the start, and the archive %s', async ([, changes, isTaken]) => {
  const lastVerification = { atMs: 1, revision: '1', proofsCompared: 0, problems: [] };
  const before = sampleView({ archive: sampleArchive({ lastVerification }) });
  const view = sampleView({ archive: sampleArchive({ ...changes, lastVerification: null }) });
  const scheduler = {
    look: async (): Promise<Answer> => ({ state: 'answers', view, tasks: new Map(), notes: [] }),
    command: (): never => {
      throw new Error('no program');
    },
  };

  const ensured = ensureBackup(scheduler, { mayBeAway: false, before }, waiter).then(
    () => false,
    () => true,
  );
  expect(await clock.during(ensured, 5 * MINUTE_MS)).toBe(isTaken);
});
