import { describe, expect, it } from 'vitest';
import { LOG_ENTRIES_MAX, StateStoreError } from '../../../src/base/ports.ts';
import { createMetrics } from '../../../src/framework/view/metrics.ts';
import { type DrillReport, NAMED_MAX, NOT_MEASURED } from '../../../src/protocol/api/drill-report.ts';
import { DRILL_ID, DrillWorld } from '../../reconcile/drills/drill-world.ts';
import { apiOf, FAR, gateOf, NEAR } from '../api/api-fixture.ts';
import { sampleView } from '../sample-view.ts';

const TOKEN = 'the-token-of-the-operator';

const reportOf = (fields: Partial<DrillReport> = {}): DrillReport => ({
  ...NOT_MEASURED,
  id: 'first',
  name: 'lose-host',
  place: 'copy',
  startedAtMs: 500_000,
  outcome: 'passed',
  size: 3,
  etcdVersion: '3.6.0',
  problems: [],
  ...fields,
});

function clientOf(world: DrillWorld, configured: string | null = TOKEN) {
  const api = apiOf(sampleView(), {
    gate: gateOf(configured),
    submit: (command) => Promise.resolve(world.tell(command)),
    drills: () => ({ ...world.keeper, settings: undefined }),
  });
  const send = async (path: string, init: RequestInit, from: typeof FAR) => {
    const response = await api.request(`http://127.0.0.1${path}`, init, from);
    return { status: response.status, body: (await response.json()) as Record<string, unknown> };
  };
  return {
    get: (path: string) => send(path, {}, FAR),
    post: (path: string, body: unknown, token: string | null = TOKEN, from = NEAR) => {
      const headers: Record<string, string> = token === null ? {} : { authorization: `Bearer ${token}` };
      return send(path, { method: 'POST', headers, body: JSON.stringify(body) }, from);
    },
  };
}

async function metricsOf({ keeper }: DrillWorld): Promise<readonly string[]> {
  const text = await createMetrics().render({ ...sampleView(), drills: keeper.view() });
  return text.split('\n').filter((line) => /^etcd_mesos_(last_)?drill_(failed|timestamp)/.test(line));
}

describe('the routes of a live drill', () => {
  const open = ['/v1/live-drill/open', { id: DRILL_ID, name: 'kill-leader' }] as const;

  it('need the token, even over loopback', async () => {
    const world = new DrillWorld();
    expect(await clientOf(world, null).post(...open, null)).toMatchObject({ status: 403 });
    expect(await clientOf(world).post(...open, null)).toMatchObject({ status: 401 });
    expect(await clientOf(world).post(...open, 'another-token-altogether')).toMatchObject({ status: 401 });
    expect(world.record.drill).toBeUndefined();
    expect(await clientOf(world).post(...open)).toMatchObject({ status: 200 });
    const fault = await clientOf(world).post('/v1/live-drill/break', { id: DRILL_ID, slot: 'etcd-0' }, null);
    expect(fault.status).toBe(401);
  });

  it('offer no drill that can lose data', async () => {
    const answer = await clientOf(new DrillWorld()).post(open[0], { id: 'x', name: 'lose-majority' });
    expect(answer).toMatchObject({ status: 400, body: { error: expect.stringContaining('kill-leader') } });
  });

  it('tell the command why its drill has ended, also after a restart', async () => {
    const world = new DrillWorld();
    const { post } = clientOf(world);
    const beat = (id = DRILL_ID) => post('/v1/live-drill/heartbeat', { id, pauseMs: 5 });
    await post(...open);
    await world.run(500);
    expect((await beat()).body).toEqual({ ended: null });
    expect((await beat('other')).status).toBe(404);
    await post('/v1/live-drill/abort', {});
    await world.run(2_000);
    world.replaceScheduler();
    expect((await beat()).body).toEqual({
      ended: { outcome: 'aborted', reason: '127.0.0.1 aborted the drill' },
    });
  });

  it('do not let the command’s report undo a failure that the scheduler saw', async () => {
    const world = new DrillWorld();
    world.open('kill-leader');
    await world.run(500);
    world.break('etcd-0');
    world.pauseMs = 60_000;
    await world.run(2_000);
    const report = reportOf({ id: DRILL_ID, name: 'kill-leader', place: 'live', longestPauseMs: 60_000 });
    expect((await clientOf(world).post('/v1/drills', report)).status).toBe(200);
    expect(await world.keeper.history()).toMatchObject([
      { outcome: 'failed', longestPauseMs: 60_000, problems: ['writes stopped for longer than 10s'] },
    ]);
  });
});

describe('the history of drills', () => {
  it('keeps the newest reports across a restart, each once, and skips damaged entries', async () => {
    const world = new DrillWorld();
    const { get, post } = clientOf(world);
    const ids = Array.from({ length: LOG_ENTRIES_MAX + 5 }, (_, index) => `drill-${index}`);
    for (const id of [...ids, 'drill-200']) await post('/v1/drills', reportOf({ id }));
    const listed = async () =>
      ((await get('/v1/drills')).body['reports'] as DrillReport[]).map(({ id }) => id);
    expect(await listed()).toEqual(ids.slice(5));
    await world.store.append('drills', '{"id":');
    world.replaceScheduler();
    expect(await listed()).toEqual(ids.slice(6));
    expect((await get('/v1/drills/drill-100')).body).toEqual(reportOf({ id: 'drill-100' }));
    expect((await get('/v1/drills/drill-1')).status).toBe(404);
  });

  it.each([
    ['a malformed report', { ...reportOf(), outcome: 'fine' }, 400],
    ['a name that is no metric label', reportOf({ name: 'a"b' }), 400],
    ['an oversized report', reportOf({ problems: Array(NAMED_MAX).fill('€'.repeat(500)) }), 413],
    ['a live drill that never ran', reportOf({ place: 'live' }), 409],
    ['the ID of another drill', reportOf({ id: 'earlier', name: 'kill-etcd' }), 409],
  ])('refuses %s', async (_title, report, status) => {
    const world = new DrillWorld();
    await world.keeper.report(reportOf({ id: 'earlier' }));
    expect(await clientOf(world).post('/v1/drills', report)).toMatchObject({ status });
    expect(await world.keeper.history()).toEqual([reportOf({ id: 'earlier' })]);
  });

  it('takes no report from another machine without the token', async () => {
    expect((await clientOf(new DrillWorld()).post('/v1/drills', reportOf(), null, FAR)).status).toBe(401);
  });

  it('stores no control characters, no unknown fields and no time in the future', async () => {
    const world = new DrillWorld();
    const given = { ...reportOf({ fault: 'a\u001b[2Jb', startedAtMs: 9e15 }), extra: 'x' };
    await clientOf(world).post('/v1/drills', given);
    expect(await world.keeper.history()).toEqual([reportOf({ fault: 'a�[2Jb', startedAtMs: world.nowMs })]);
  });

  it('that cannot be written refuses a report, and does not keep an ended drill in the record', async () => {
    const world = new DrillWorld();
    world.store.append = () => Promise.reject(new StateStoreError('unavailable', 'the disk is full'));
    expect(await clientOf(world).post('/v1/drills', reportOf())).toMatchObject({ status: 503 });
    world.open('kill-leader');
    world.abort();
    await world.run(61_000, 1_000);
    expect([world.record.drill, await world.keeper.history()]).toEqual([undefined, []]);
  });

  it('gives metrics that an aborted drill neither clears nor refreshes', async () => {
    const world = new DrillWorld();
    const lastDrills = (seconds: number) => [
      `etcd_mesos_last_drill_timestamp_seconds{place="copy"} ${seconds}`,
      'etcd_mesos_last_drill_timestamp_seconds{place="live"} 0',
    ];
    expect(await metricsOf(world)).toEqual([]);
    await world.keeper.history();
    expect(await metricsOf(world)).toEqual(lastDrills(0));
    await world.keeper.report(reportOf({ id: 'a', outcome: 'failed', startedAtMs: 1_000 }));
    await world.keeper.report(reportOf({ id: 'b', outcome: 'aborted', startedAtMs: 2_000 }));
    const expected = (failed: number, seconds: number) => [
      `etcd_mesos_drill_failed{drill="lose-host",place="copy"} ${failed}`,
      `etcd_mesos_drill_timestamp_seconds{drill="lose-host",place="copy"} ${seconds}`,
      ...lastDrills(seconds),
    ];
    expect(await metricsOf(world)).toEqual(expected(1, 1));
    await world.keeper.report(reportOf({ id: 'c', startedAtMs: 3_000 }));
    expect(await metricsOf(world)).toEqual(expected(0, 3));
  });
});
