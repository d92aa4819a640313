import { expect, test } from 'vitest';
import { reachOld } from '../../../src/framework/recovery/old-members.ts';
import { surveyOld } from '../../../src/framework/recovery/old-survey.ts';
import type { OldMember } from '../../../src/framework/recovery/recovery-ports.ts';
import { createOldEtcd, OLD_URLS } from '../../sim/old-etcd.ts';
import { createChance } from '../../sim/prng.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';

/* Who vouches for the data of a move (rule M3). */

const [A = '', B = '', C = ''] = OLD_URLS;
const BALANCER = 'http://10.0.9.1:2379';
const { signal } = new AbortController();

type Change = (member: OldMember) => Partial<OldMember>;

const dead: Change = () => ({ status: () => Promise.reject(new Error('refused')) });
const damaged: Change = () => ({ hashKv: async () => ({ hash: 1, compactRevision: '0' }) });
const behind: Change = ({ status }) => ({
  status: async (within) => ({ ...(await status(within)), revision: '2' }),
});
const otherUsers: Change = () => ({ authState: async () => ({ isEnabled: true, revision: 99n }) });
const hanging: Change = () => ({ hashKv: () => new Promise(() => undefined) });

/** Every unknown address leads to the member A. */
async function survey(changes: Readonly<Record<string, Change>>, from = OLD_URLS) {
  const clock = createVirtualClock();
  const old = createOldEtcd(clock, createChance(1).stream('old'), () => undefined);
  for (const key of 'xyz') old.put(key);
  const asked = new Set<string>();
  const oldMember = async (url: string): Promise<OldMember> => {
    asked.add(url);
    const own = OLD_URLS.includes(url) ? url : A;
    return { ...old.member(own), ...changes[own]?.(old.member(own)) };
  };
  const ports = { clock, recovery: { oldMember } };
  const first = await clock.during(reachOld(ports, { from, clusterId: null }, signal));
  const found = await clock.during(surveyOld(ports, { from, first, isUrgent: false }, signal));
  const source = async (): Promise<string> =>
    (await clock.during(reachOld(ports, { from, clusterId: null, survey: found.survey }, signal))).url;
  return { ...found, asked, source };
}

test.for(Object.entries({ damaged, behind, otherUsers }))(
  'a member that is %s is named, and is not the source',
  async ([, change]) => {
    const found = await survey({ [A]: change }, [A]);
    expect(found).toMatchObject({
      hashed: { revision: '4' },
      survey: { agreeing: [B, C], differing: [{ name: 'old-a' }] },
    });
    expect(await found.source()).not.toBe(A);
  },
);

test('a member that differs can still lift the fence if no other answers', async () => {
  const changes = { [A]: damaged };
  const { source } = await survey(changes);
  Object.assign(changes, { [B]: dead, [C]: dead });
  expect(await source()).toBe(A);
});

test.for(Object.entries({ dead, hanging }))('a member that is %s has no vote', async ([, change]) => {
  expect((await survey({ [B]: change })).survey).toMatchObject({
    voters: 3,
    agreeing: [A, C],
    differing: [],
  });
});

test('two addresses of one member are one vote', async () => {
  const { hashed, disagreement } = await survey({ [A]: damaged, [C]: dead }, [A, BALANCER, B]);
  expect(hashed).toBeUndefined();
  expect(disagreement).toContain('no majority of the 3 voters agrees');
});

test('a majority that lacks writes vouches for nothing', async () => {
  expect((await survey({ [A]: behind, [B]: behind })).disagreement).toContain('the majority lacks writes');
});

test('a load balancer is told from a member', async () => {
  expect((await survey({}, [BALANCER])).survey).toMatchObject({
    isDirect: false,
    agreeing: [BALANCER, B, C],
  });
  expect((await survey({}, [BALANCER, C])).survey?.isDirect).toBe(true);
});

test('no advertised address is tried that lacks TLS, or that is this host’s', async () => {
  const secure = 'https://10.0.8.1:2379';
  expect([...(await survey({}, [secure])).asked]).toEqual([secure]);
  const local: Change = (member) => ({
    members: async (within) =>
      (await member.members(within)).map((one) => ({ ...one, clientUrls: ['http://localhost:2379'] })),
  });
  expect([...(await survey({ [A]: local }, [A])).asked]).toEqual([A]);
});

test('before the hold, no two members hash at once (rule H6)', async () => {
  const events: string[] = [];
  const noted: Change = (member) => ({
    hashKv: (...request) => {
      events.push('begin');
      return member.hashKv(...request).finally(() => events.push('end'));
    },
  });
  await survey({ [A]: noted, [B]: noted, [C]: noted });
  expect(events.join(' ')).toBe('begin end begin end begin end');
});
