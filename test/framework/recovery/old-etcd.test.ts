import { expect, test } from 'vitest';
import { askingOld } from '../../../src/framework/recovery/old-etcd.ts';
import type { OldMember } from '../../../src/framework/recovery/recovery-ports.ts';
import type { OldAnswer } from '../../../src/reconcile/recovery/requests.ts';
import { createOldEtcd, OLD_URLS } from '../../sim/old-etcd.ts';
import { createChance } from '../../sim/prng.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';

const ALARM = 'abc';

/** Raises the alarm. The member that took it answers no read afterwards, and nor do the others if `stalls` is `all`. */
async function answerToFence(stalls: 'one' | 'all'): Promise<OldAnswer | undefined> {
  const clock = createVirtualClock();
  const old = createOldEtcd(clock, createChance(1).stream('old'), () => undefined);
  const stalled = new Set<string>();
  const oldMember = (url: string): Promise<OldMember> => {
    const member = old.member(url);
    return Promise.resolve({
      ...member,
      raiseAlarm: async (...request) => {
        await member.raiseAlarm(...request);
        for (const one of stalls === 'all' ? OLD_URLS : [url]) stalled.add(one);
      },
      confirmQuorum: async (signal) => {
        if (stalled.has(url)) await clock.sleep(60_000, signal);
        await member.confirmQuorum(signal);
      },
    });
  };
  const work = askingOld(
    { clock, recovery: { oldMember } },
    { from: OLD_URLS, clusterId: null },
    { id: 'fence', isUrgent: true, raise: ALARM },
  );
  const [answers, stop] = [[] as OldAnswer[], new AbortController()];
  const done = work((answer) => void answers.push(answer), stop.signal);
  await clock.runUntil(() => answers.length > 0, 10_000);
  stop.abort();
  await clock.during(done);
  return answers[0];
}

test('an old member that stalls in the middle of a request does not speak for its quorum', async () => {
  expect(await answerToFence('one')).toMatchObject({ state: { alarms: [ALARM] } });
});

test('if every old member stalls, the answer has no state and names them', async () => {
  const answer = await answerToFence('all');
  expect(answer?.state).toBeNull();
  for (const url of OLD_URLS) expect(answer?.problem).toContain(url);
});
