import { expect, onTestFinished, test, vi } from 'vitest';
import { NO_ARCHIVING } from '../../../src/framework/archiving/archiving.ts';
import type { PortAnswer, RecoveryPorts } from '../../../src/framework/recovery/recovery-ports.ts';
import { createRecoveryWork } from '../../../src/framework/recovery/recovery-work.ts';
import { supervisorUrlOf } from '../../../src/protocol/launch.ts';
import type { DataFile } from '../../../src/protocol/recovery/jobs.ts';
import { newRecovery } from '../../../src/reconcile/recovery/new-recovery.ts';
import { NO_REQUESTS, NO_RESULTS, type RecoveryRequests } from '../../../src/reconcile/recovery/requests.ts';
import { seenPlace } from '../../reconcile/places/seen-places.ts';
import { silentLogger } from '../../silent-logger.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { createFakeMembers, RECOVERY_PORTS, status } from '../fake-master.ts';
import { record, seat } from '../fixtures.ts';
import { OUTAGE } from '../sample-recovery.ts';

const SEAT = seat();
const RECORD = record({ epoch: { ...record().epoch, clusterId: 'abc' }, outage: OUTAGE });

function world(ports: Partial<RecoveryPorts>, archiving = NO_ARCHIVING, current = RECORD) {
  const clock = createVirtualClock({ settleTurns: 3 });
  const members = createFakeMembers(clock.sleep);
  const audited: object[] = [];
  const work = createRecoveryWork({
    clock,
    members,
    archiving,
    log: silentLogger,
    recovery: { ...RECOVERY_PORTS, ...ports },
    tickets: { issue: () => ({ schedulerUrl: '', ticket: '', sentAtMs: 0 }) },
    monitor: { report: () => undefined },
    audit: async (entry) => void audited.push(entry),
    onChange: () => undefined,
  });
  onTestFinished(work.stop);
  const request = async (requests: Partial<RecoveryRequests>, forMs = 10) => {
    for (let leftMs = forMs; leftMs > 0; leftMs -= 5_000) {
      work.afterPass({
        record: current,
        seen: { members: new Map() },
        decision: { requests: { ...NO_REQUESTS, ...requests } },
      });
      await clock.advance(Math.min(leftMs, 5_000));
    }
    return work.observe();
  };
  return { clock, members, audited, request };
}

test.each([
  ['responds', 'abc', 'refused', '', 'answers'],
  ['responds', 'def', 'foreign', '', 'closed'],
  ['silent', null, 'refused', '', 'frozen'],
  ['refused', null, 'refused', '', 'closed'],
  ['refused', null, 'responds', 'other-seat', 'closed'],
  ['refused', null, 'responds', SEAT.id, 'listens'],
  ['refused', null, 'silent', '', 'listens'],
  ['unknown', null, 'refused', '', 'unknown'],
  ['refused', null, 'unknown', '', 'unknown'],
] as const)(
  'peer port %s %s and supervisor port %s %s mean %s',
  async (peer, clusterId, supervisor, owner, state) => {
    const { members, request } = world({
      probe: (url) => Promise.resolve({ kind: url.endsWith('/members') ? peer : supervisor, clusterId }),
    });
    members.statuses.set(supervisorUrlOf(SEAT), status({ seat: owner }));
    expect((await request({ probe: [SEAT] })).addresses.get(SEAT.id)).toBe(state);
    expect(await request({})).toEqual(NO_RESULTS);
  },
);

test('a probe is repeated, and its result expires if it is not renewed', async () => {
  let answer = Promise.resolve<PortAnswer>({ kind: 'silent' });
  const { request } = world({ probe: () => answer });
  await request({ probe: [SEAT] });
  answer = Promise.resolve({ kind: 'refused' });
  expect((await request({ probe: [SEAT] }, 1_000)).addresses.get(SEAT.id)).toBe('closed');
  answer = new Promise(() => undefined);
  expect(await request({ probe: [SEAT] }, 7_000)).toEqual(NO_RESULTS);
});

test('a fence command is audited and retried until it succeeds, and its result covers only one task', async () => {
  let calls = 0;
  const { request, audited } = world({
    fence: async () => {
      calls += 1;
      if (calls !== 3) throw new Error('no power switch');
    },
  });
  const fenced = async (forMs: number, task = SEAT.task) =>
    (await request({ fence: [{ ...SEAT, task }] }, forMs)).fenced.get(SEAT.id)?.problem;
  expect([await fenced(14_000), calls]).toEqual(['no power switch', 2]);
  expect([await fenced(600_000), calls]).toEqual([null, 3]);
  expect(audited.at(-1)).toMatchObject({ what: 'fence-ended', hostname: SEAT.hostname, problem: null });
  expect(await fenced(10, 'next-task')).toBe('no power switch');
  await request({}, 600_000);
  expect(calls).toBe(4);
});

test('a fence command is not retried on an outdated request, or while etcd responds', async () => {
  let answer: PortAnswer = { kind: 'unknown' };
  const fence = vi.fn(() => Promise.reject(new Error('no power switch')));
  const { clock, request } = world({ fence, probe: () => Promise.resolve(answer) });
  await request({ fence: [SEAT] }, 6_000);
  fence.mockClear();
  await clock.advance(60_000);
  answer = { kind: 'responds', clusterId: 'abc' };
  await request({ fence: [SEAT] }, 60_000);
  expect(fence).not.toHaveBeenCalled();
  answer = { kind: 'unknown' };
  await request({ fence: [SEAT] }, 2_000);
  expect(fence).toHaveBeenCalledOnce();
});

test('a power check is repeated while it is requested, and only a changed answer is audited', async () => {
  const checkPower = vi.fn<NonNullable<RecoveryPorts['checkPower']>>(() => Promise.resolve('off'));
  checkPower.mockRejectedValueOnce(new Error('no controller'));
  const { request, audited } = world({ checkPower });
  const checked = async (forMs: number) => (await request({ power: [SEAT] }, forMs)).power.get(SEAT.id);
  expect(await checked(10)).toEqual({ answer: 'unknown', problem: 'no controller' });
  expect(await checked(1_000)).toEqual({ answer: 'off' });
  await checked(60_000);
  expect(audited).toMatchObject([{ answer: 'unknown' }, { answer: 'off' }]);
  checkPower.mockClear();
  expect(await request({}, 60_000)).toEqual(NO_RESULTS);
  expect(checkPower).not.toHaveBeenCalled();
});

test('a failed survey is retried, but archiving a file is given up', async () => {
  let isAway = true;
  const open = () => (isAway ? Promise.reject(new Error('away')) : Promise.resolve(null));
  const survey = async () => [seenPlace('archive', await open())];
  const { request } = world({}, { ...NO_ARCHIVING, open, survey });
  const requests = { survey: 's', archiveFile: { id: 'f', seat: SEAT, file: { sha256: 'a' } as DataFile } };
  expect(await request(requests)).toMatchObject({
    survey: { id: 's', places: [{ kind: 'unreadable', problem: 'away' }] },
    archivedFile: null,
  });
  await request(requests, 4_000);
  isAway = false;
  expect(await request(requests, 10_000)).toMatchObject({
    survey: { id: 's', places: [{ kind: 'absent' }] },
    archivedFile: { id: 'f', problem: 'away' },
  });
});

test('a restore learns that the archive accepts no writes', async () => {
  const flush = vi.fn(() => Promise.resolve()).mockRejectedValueOnce(new Error('disk full'));
  const recovery = newRecovery({
    cluster: 'c',
    epoch: 2,
    kind: 'restore',
    by: 'ann',
    freshId: 'a',
    wallMs: 1,
  });
  const { request } = world({}, { ...NO_ARCHIVING, flush }, { ...RECORD, recovery });
  expect((await request({ survey: 's' })).survey).toMatchObject({
    writeProblem: 'disk full',
  });
  expect((await request({ survey: 's' }, 2_000)).survey).not.toHaveProperty('writeProblem');
});
