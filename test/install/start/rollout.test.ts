import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { Answer, Sighting } from '../../../src/install/start/platform.ts';
import { awaitRollout } from '../../../src/install/start/rollout.ts';
import { createWaiter } from '../../../src/install/start/waiting.ts';
import type { PublishedPlan, PublishedView } from '../../../src/protocol/api/view.ts';
import { sampleMember, sampleView } from '../../framework/sample-view.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';

const UPDATE: PublishedPlan = {
  name: 'update',
  status: 'IN_PROGRESS',
  strategy: 'serial',
  phases: [],
  errors: [],
};

const WITH_PAUSED_MEMBER: Partial<PublishedView> = {
  health: { state: 'degraded', voters: 3, healthyVoters: 2, leader: null },
  members: [
    sampleMember(0),
    sampleMember(1, { healthy: false, paused: { by: 'root', atMs: 1 } }),
    sampleMember(2),
  ],
};

beforeEach(() => {
  for (const stream of [process.stdout, process.stderr]) vi.spyOn(stream, 'write').mockReturnValue(true);
});
afterEach(() => void vi.restoreAllMocks());

function answerOf(view: Partial<PublishedView>): Sighting & Answer {
  return { state: 'answers', view: sampleView(view), tasks: new Map(), notes: [] };
}

/** The scheduler shows these in turn, and the last one for ever. */
async function watch(...sightings: readonly [Sighting, ...Sighting[]]): Promise<Answer> {
  const clock = createVirtualClock();
  let looks = 0;
  const scheduler = {
    look: async () => sightings[looks++] ?? sightings.at(-1) ?? sightings[0],
    command: (...words: readonly string[]) => ({ run: words, typed: words.join(' ') }),
  };

  const [answer] = await Promise.all([
    awaitRollout(scheduler, createWaiter(clock)),
    clock.advance(3 * 3_600_000),
  ]);
  return answer;
}

test('the wait outlasts an update, a silent scheduler and a missing member', async () => {
  const done = answerOf({ plans: [{ ...UPDATE, status: 'COMPLETE' }] });
  const silent = { state: 'silent', why: 'it restarts' } as const;

  expect(await watch(answerOf({ plans: [UPDATE] }), silent, answerOf({ size: 5 }), done)).toBe(done);
});

test.for<[Partial<PublishedPlan>, string]>([
  [{ command: 'update start --force' }, 'update start --force'],
  [{ status: 'ERROR' }, 'update status'],
  [{ paused: { by: 'root', atMs: 1 } }, 'update status'],
  [{}, 'status --warnings'],
])('an update with %o ends the wait with %s', async ([state, next]) => {
  await expect(watch(answerOf({ plans: [{ ...UPDATE, ...state }] }))).rejects.toMatchObject({
    code: 'step-failed',
    hint: `Next: ${next}`,
  });
});

test('a paused member is not waited for', async () => {
  const answer = answerOf(WITH_PAUSED_MEMBER);

  expect(await watch(answer)).toBe(answer);
});

test('an update beside a paused member ends the wait with the command that resumes it', async () => {
  await expect(watch(answerOf({ ...WITH_PAUSED_MEMBER, plans: [UPDATE] }))).rejects.toMatchObject({
    hint: 'Next: member resume etcd-1',
  });
});
