import { expect, test } from 'vitest';
import { createFollowerApi } from '../../src/follower/follower-api.ts';
import { FOLLOWER_SERIES } from '../../src/follower/follower-metrics.ts';
import { followerStatusSchema } from '../../src/protocol/api/follower-status.ts';
import type { FollowerView } from '../../src/protocol/api/follower-view.ts';
import { createRegistry } from '../../src/protocol/api/metric-series.ts';
import { createLogger } from '../../src/runtime/log/logger.ts';
import { FAR, gateOf, NO_FULLS } from '../framework/api/api-fixture.ts';
import { sampleArchive } from '../framework/sample-view.ts';
import { AWAY, END_PIN, SERVING, STANDBY, sampleFollower } from './sample-follower.ts';

const metrics = createRegistry(FOLLOWER_SERIES);

async function ask(changes: Partial<FollowerView>, path: string, init: RequestInit = {}): Promise<Response> {
  const api = createFollowerApi({
    saveBookmark: () => Promise.resolve(),
    view: () => ({ ...sampleFollower(changes), uptimeMs: 0 }),
    fulls: NO_FULLS,
    metrics,
    gate: gateOf('secret'),
    auditLog: () => Promise.resolve([]),
    log: createLogger({ level: 'silent' }),
  });
  return await api.request(path, init, FAR);
}

function gapUpTo(to: string): Partial<FollowerView> {
  return { archive: sampleArchive({ gaps: [{ reason: 'compacted', from: '5', to }] }) };
}

test.for<[string, Partial<FollowerView>, number, string[]]>([
  ['a writer', {}, 200, []],
  ['a standby', STANDBY, 200, []],
  ['a standby without etcd', { ...STANDBY, endpoints: [AWAY] }, 503, ['etcd-away']],
  ['a writer without etcd', { endpoints: [AWAY] }, 503, ['etcd-away', 'archive-unproven']],
  ['one endpoint away', { endpoints: [SERVING, AWAY] }, 200, ['endpoint-away']],
  [
    'another history',
    { endpoints: [{ ...AWAY, state: 'diverged' }] },
    503,
    ['endpoint-diverged', 'archive-unproven'],
  ],
  [
    'a store that is away',
    { archive: sampleArchive({ state: 'away' }) },
    503,
    ['archive-away', 'archive-unproven'],
  ],
  ['no full backup', { archive: sampleArchive({ lastFull: null }) }, 503, ['archive-unproven']],
  [
    'an older loss',
    {
      archive: sampleArchive({ lastSurvey: { atMs: 0, problem: null, damage: ['x'], reachesPresent: true } }),
    },
    200,
    ['archive-damaged'],
  ],
  ['an open gap', gapUpTo('9007199254740950'), 503, ['archive-gap', 'gap-unchecked']],
  ['a closed gap', gapUpTo('7'), 200, ['gap-unchecked']],
  ['an end pin', { endPins: [END_PIN] }, 200, ['history-ended']],
  [
    'a large etcd 3.4',
    { usersProblem: 'old', isTooLargeToHash: true },
    200,
    ['users-unread', 'too-large-to-hash'],
  ],
])('the health and the codes of %s', async ([, changes, status, codes]) => {
  const response = await ask(changes, '/v1/follower');
  const { warnings, conditions } = followerStatusSchema.parse(await response.json());

  expect([...warnings, ...conditions].map(({ code }) => code)).toEqual(codes);
  expect((await ask(changes, '/v1/health')).status).toBe(status);
});

test('a full backup needs the token and the writer', async () => {
  expect((await ask({}, '/v1/backup', { method: 'POST' })).status).toBe(401);

  const writer = { host: 'cp2', archivedRevision: '9', lastFull: null };
  const refused = await ask({ ...STANDBY, writer }, '/v1/backup', {
    method: 'POST',
    headers: { authorization: 'Bearer secret' },
  });
  expect(await refused.json()).toMatchObject({
    error: 'this follower is a standby',
    hint: expect.stringContaining('on cp2'),
  });
});

test.for([
  ['an emptied etcd', '1', true],
  ['an etcd that has only overtaken the pin', '5000', true],
  ['an etcd that was restored above the pin', '1000000554', false],
] as const)('an end pin advises a restore only until it is done: %s', ([, revision, isAdvised]) => {
  const endPins = [{ ...END_PIN, revision: '554' }];
  const { warnings } = sampleFollower({ endPins, endpoints: [{ ...SERVING, revision }] });
  const message = warnings.find(({ code }) => code === 'history-ended')?.message ?? '';

  expect(message).toContain('unpin end-of-epoch-1');
  expect(message.includes('--to pin:end-of-epoch-1')).toBe(isAdvised);
});
