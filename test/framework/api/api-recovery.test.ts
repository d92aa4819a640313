import { describe, expect, test, vi } from 'vitest';
import { RestoreError } from '../../../src/backup/restore/restore-error.ts';
import { RECOVERY_REPORT, viewWith } from '../sample-recovery.ts';
import { sampleView } from '../sample-view.ts';
import { ACCEPTED, AS_OWNER, apiOf, FAR, NEAR } from './api-fixture.ts';

const WITH_OLD_DISK = viewWith({
  oldDisks: [{ seat: 's1', slot: 'etcd-1', hostname: 'agent-1', recovery: null, sinceMs: 1, state: 'kept' }],
});

describe('the recovery routes', () => {
  test('name no snapshot file once its disk is discarded or in use', async () => {
    const api = apiOf(sampleView(), { reports: () => Promise.resolve([RECOVERY_REPORT]) });
    expect(await (await api.request('/v1/recoveries/recovery-1', AS_OWNER, NEAR)).json()).toMatchObject({
      lateDisks: [{ found: { revision: '122', snapshot: '' } }],
    });
  });

  test('serve key names only to authorized clients', async () => {
    const api = apiOf(WITH_OLD_DISK, { reports: () => Promise.resolve([RECOVERY_REPORT]) });
    const list = await (await api.request('/v1/recoveries', {}, FAR)).text();
    expect(list).toContain('salvaged.db');
    expect(list).not.toContain('/secret');
    expect((await api.request('/v1/recoveries/recovery-1', {}, FAR)).status).toBe(403);
    expect(await (await api.request('/v1/recoveries/recovery-1', AS_OWNER, NEAR)).json()).toEqual(
      RECOVERY_REPORT,
    );
    expect((await api.request('/v1/recoveries/other', AS_OWNER, NEAR)).status).toBe(404);
  });

  test('have all fields of a report', async () => {
    const whole = structuredClone(RECOVERY_REPORT);
    Object.assign(whole.result ?? {}, { estimateMs: 100 });
    Object.assign(whole.lateDisks[0] ?? {}, { quorumAtMs: 1 });
    const api = apiOf(WITH_OLD_DISK, { reports: () => Promise.resolve([whole]) });
    const get = async (path: string) => await (await api.request(path, AS_OWNER, NEAR)).text();
    expect(JSON.parse(await get('/v1/recoveries/recovery-1'))).toEqual(whole);
    expect(JSON.parse(await get('/v1/recoveries/recovery-1?format=2'))).toEqual(whole);
    expect(await get('/v1/recoveries')).toMatch(/estimateMs.*quorumAtMs/s);
  });

  test.for([
    ['/v1/recover', '', { kind: 'recover', source: null, hostsOff: [], mayDropAuthentication: false }],
    ['/v1/recover', '{"allowNoAuthentication":true}', { mayDropAuthentication: true }],
    ['/v1/restore', '{"to":"17","replaces":2}', { point: { epoch: 1, target: '17' }, replaces: 2 }],
    ['/v1/old-disks/s1/discard', '', { kind: 'discard-disk', seat: 's1' }],
  ] as const)('POST %s %s submits a command if it is authorized', async ([path, body, command]) => {
    const submit = vi.fn(ACCEPTED);
    const api = apiOf(sampleView(), { submit });
    expect((await api.request(path, { method: 'POST', body }, FAR)).status).toBe(403);
    expect((await api.request(path, { ...AS_OWNER, method: 'POST', body }, NEAR)).status).toBe(200);
    expect(submit.mock.calls).toMatchObject([[command]]);
  });

  test.for([
    ['/v1/recover', '{"source":', 400, 'expected object'],
    ['/v1/recover', '{"sorce":"disks"}', 400, 'sorce'],
    ['/v1/recover', '{"source":"tape"}', 400, 'archive'],
    ['/v1/restore', '{"to":"17"}', 400, 'replaces'],
    ['/v1/restore', '{"to":"17","replaces":1}', 409, 'is in a gap'],
  ] as const)('POST %s %s changes nothing', async ([path, body, status, reason]) => {
    const submit = vi.fn(ACCEPTED);
    const resolveRestore = () => Promise.reject(new RestoreError('unreachable', 'revision 17 is in a gap'));
    const response = await apiOf(sampleView(), { submit, resolveRestore }).request(
      path,
      { ...AS_OWNER, method: 'POST', body },
      NEAR,
    );
    expect([response.status, await response.json()]).toMatchObject([
      status,
      { error: expect.stringContaining(reason) },
    ]);
    expect(submit).not.toHaveBeenCalled();
  });
});
