import { expect, onTestFinished, test } from 'vitest';
import { Pace, type Rest } from '../../../src/backup/upkeep/pace.ts';
import type { EtcdStatus } from '../../../src/etcd/port.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { createFakeMember } from '../fake-member.ts';
import { never } from '../sample-log.ts';

const [PIECE_MS, WORK_MS] = [5, 60_000];

function setUp() {
  const clock = createVirtualClock({ settleTurns: 4 });
  const ended = new AbortController();
  onTestFinished(() => ended.abort());
  const state = {
    isUrgent: false,
    connections: 0,
    /** What the second of two members does on top of an answer that takes 20 ms. */
    trouble: (_asked: number): Promise<Partial<EtcdStatus>> => Promise.resolve({}),
  };
  const pace = new Pace({
    members: () => ['well', 'troubled'],
    connect: (url) => {
      let asked = 0;
      state.connections += 1;
      return {
        status: async () => {
          await clock.sleep(20);
          asked += 1;
          const changes = url === 'troubled' ? await state.trouble(asked) : {};
          return { ...(await createFakeMember().connect(url).status(never)), ...changes };
        },
        close: () => {
          state.connections -= 1;
        },
      };
    },
    isUrgent: () => state.isUrgent,
    clock,
    ended: ended.signal,
  });
  const work = async (rest: Rest, pieceMs: number): Promise<void> => {
    for (let doneMs = 0; doneMs < WORK_MS; doneMs += pieceMs) await clock.sleep(pieceMs).then(rest);
  };
  /** How many times as long as alone a minute of work takes. */
  const slowdown = async (rest = pace.rest, pieceMs = PIECE_MS): Promise<number> => {
    const startMs = clock.monotonicMs();
    await clock.during(work(rest, pieceMs));
    return (clock.monotonicMs() - startMs) / WORK_MS;
  };
  const slowly = async (asked: number): Promise<Partial<EtcdStatus>> => {
    if (asked > 1) await clock.sleep(10);
    return {};
  };
  return { clock, state, pace, slowdown, slowly };
}

test('work beside members that are far away but well soon runs at full speed, and leaves no connection', async () => {
  const { clock, state, slowdown } = setUp();
  expect(await slowdown()).toBeLessThan(1.1);
  await clock.runUntilIdle(10_000);
  expect(state.connections).toBe(0);
});

test.for(['answers slowly', 'falls behind', 'fails', 'hangs'] as const)(
  'work yields to a member that %s, but does not starve',
  async (trouble) => {
    const { state, slowdown, slowly } = setUp();
    const troubles = {
      'answers slowly': slowly,
      'falls behind': () => Promise.resolve({ raftAppliedIndex: '1' }),
      fails: () => Promise.reject(new Error('refused')),
      hangs: () => new Promise<never>(() => undefined),
    };
    state.trouble = troubles[trouble];
    expect(await slowdown()).toSatisfy((factor: number) => factor > 4.5 && factor <= 5);
  },
);

test('work does not rest in an outage, nor if it waits for its store anyway', async () => {
  const { state, pace, slowdown, slowly } = setUp();
  state.trouble = slowly;
  expect(await slowdown(pace.rest, 500)).toBe(1);
  state.isUrgent = true;
  expect(await slowdown()).toBe(1);
});
