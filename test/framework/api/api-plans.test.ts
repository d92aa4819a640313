import { describe, expect, test } from 'vitest';
import type { SubmitCommand } from '../../../src/framework/api/api-commands.ts';
import type { PublishedView } from '../../../src/protocol/api/view.ts';
import type { CommandAnswer } from '../../../src/reconcile/command-answers.ts';
import { sampleView } from '../sample-view.ts';
import { ACCEPTED, AS_OWNER, apiOf, bodyOf, FAR, get, NEAR, PHASE } from './api-fixture.ts';

describe('plans', () => {
  const plan = (status: PublishedView['plans'][number]['status']): PublishedView['plans'][number] => ({
    name: 'deploy',
    status,
    strategy: 'serial',
    phases: [{ id: 'a', name: 'etcd', status, strategy: 'parallel', steps: [] }],
    errors: [],
  });

  test.each([
    ['COMPLETE', 200],
    ['IN_PROGRESS', 202],
    ['WAITING', 202],
  ] as const)('that are %s return status %i', async (status, code) => {
    const view = sampleView({ plans: [plan(status)] });
    expect(await bodyOf(view, '/v1/plans')).toEqual(['deploy']);
    const answer = await get(view, '/v1/plans/deploy');
    expect(answer.status).toBe(code);
    const { name: _, ...body } = plan(status);
    expect(await answer.json()).toEqual(body);
  });

  test('that do not exist return 404', async () => {
    expect((await get(sampleView(), '/v1/plans/nope')).status).toBe(404);
    expect(
      (await apiOf(sampleView()).request('/v1/plans/nope/continue', { ...AS_OWNER, method: 'POST' }, NEAR))
        .status,
    ).toBe(404);
  });

  test('can be continued with a token, but not without one', async () => {
    const app = apiOf(sampleView({ plans: [plan('WAITING')] }));
    const path = 'http://127.0.0.1/v1/plans/deploy/continue';
    expect((await app.request(path, { method: 'POST' }, FAR)).status).toBe(403);
    const answer = await app.request(path, { ...AS_OWNER, method: 'POST' }, NEAR);
    expect([answer.status, await answer.json()]).toEqual([
      200,
      { message: 'Received cmd: continue', detail: 'accepted' },
    ]);
  });

  test.each([
    ['start', 'start', null],
    ['pause', 'interrupt', null],
    ['interrupt', 'interrupt', null],
    ['resume', 'continue', null],
    ['restart?phase=etcd', 'restart', null],
    ['restart?phase=p1&step=s1', 'restart', 'etcd-0:[server]'],
    ['forceComplete?phase=etcd&step=etcd-0:[server]', 'forceComplete', 'etcd-0:[server]'],
  ] as const)('accept %s, with phases and steps by name or ID', async (path, verb, step) => {
    const commands: unknown[] = [];
    const view = sampleView({ plans: [{ ...plan('WAITING'), name: 'update', phases: [PHASE] }] });
    const submit: SubmitCommand = (command) => {
      commands.push(command);
      return ACCEPTED(command);
    };
    const app = apiOf(view, { submit });
    const answer = await app.request(
      `http://127.0.0.1/v1/plans/update/${path}`,
      { ...AS_OWNER, method: 'POST' },
      NEAR,
    );
    expect(answer.status).toBe(200);
    expect(commands).toEqual([{ kind: 'plan', plan: 'update', verb, step, force: false, by: '127.0.0.1' }]);
  });

  test.each([
    ['restart?phase=nope', 404, 'There is only etcd.'],
    ['restart?phase=etcd&step=nope', 404, 'There is only etcd-0:[server].'],
    ['restart?step=etcd-0:[server]', 400, 'the phase and step parameters are both required'],
    ['start?force=yes', 400, 'force must be true or false, not yes'],
    ['restart?pahse=etcd', 400, '/v1/plans/update/restart does not accept the parameter pahse'],
    ['forceComplete', 400, 'the phase and step parameters are both required'],
    ['forceComplete?phase=etcd', 400, 'only a single step can be skipped'],
    ['explode', 404, 'there is no path'],
  ] as const)('reject %s: %i', async (path, status, text) => {
    const view = sampleView({ plans: [{ ...plan('WAITING'), name: 'update', phases: [PHASE] }] });
    const answer = await apiOf(view).request(
      `http://127.0.0.1/v1/plans/update/${path}`,
      { ...AS_OWNER, method: 'POST' },
      NEAR,
    );
    expect(answer.status).toBe(status);
    expect(await answer.text()).toContain(text);
  });

  test('return 409 for a rejected command, and 208 for a repeated one', async () => {
    const ask = async (answer: CommandAnswer) =>
      await apiOf(sampleView({ plans: [plan('WAITING')] }), {
        submit: () => Promise.resolve(answer),
      }).request('http://127.0.0.1/v1/plans/deploy/start', { ...AS_OWNER, method: 'POST' }, NEAR);
    const refused = await ask({ outcome: 'refused', message: 'not that', hint: 'But this.' });
    expect([refused.status, await refused.json()]).toEqual([409, { error: 'not that', hint: 'But this.' }]);
    const already = await ask({ outcome: 'already', message: 'long ago' });
    expect([already.status, await already.text()]).toEqual([
      208,
      'Command has already been reported or completed: long ago\n',
    ]);
  });

  test('an uninstall must say whether the data may be destroyed', async () => {
    const ask = (body: string) =>
      apiOf(sampleView()).request(
        'http://127.0.0.1/v1/uninstall',
        { ...AS_OWNER, method: 'POST', body },
        NEAR,
      );
    expect((await ask('{}')).status).toBe(400);
    expect((await ask('not json')).status).toBe(400);
    expect(await (await ask('{"destroyData":true}')).json()).toEqual({
      outcome: 'done',
      message: 'accepted',
    });
  });

  test('only `true` gives up the writes that no backup has', async () => {
    const submitted: unknown[] = [];
    const submit: SubmitCommand = (command) => ACCEPTED(command).finally(() => submitted.push(command));

    for (const discardUnarchived of [true, 'false']) {
      const body = JSON.stringify({ destroyData: true, discardUnarchived });
      await apiOf(sampleView(), { submit }).request(
        'http://127.0.0.1/v1/uninstall',
        { ...AS_OWNER, method: 'POST', body },
        NEAR,
      );
    }

    const usual = { kind: 'uninstall', by: 'operator', destroyData: true };
    expect(submitted).toEqual([{ ...usual, discardUnarchived: true }, usual]);
  });

  test('an uninstall can be cancelled, but not once the service is uninstalled', async () => {
    const submitted: unknown[] = [];
    const cancel = async (view: PublishedView) => {
      const submit: SubmitCommand = (command) => ACCEPTED(command).finally(() => submitted.push(command));
      const api = apiOf(view, { submit });
      return await api.request('http://127.0.0.1/v1/uninstall/cancel', { ...AS_OWNER, method: 'POST' }, NEAR);
    };
    expect((await cancel(sampleView())).status).toBe(200);
    expect(submitted).toMatchObject([{ kind: 'cancel-uninstall' }]);
    const late = await cancel(sampleView({ uninstall: { confirmed: true, done: true, skipped: [] } }));
    expect([late.status, submitted.length]).toEqual([409, 1]);
  });

  test('only an uninstall that has finished is forgotten', async () => {
    let calls = 0;
    const forgetUninstall = () => {
      calls += 1;
      return Promise.resolve({ outcome: 'done', message: 'forgotten' } as const);
    };
    const forget = async (uninstall: PublishedView['uninstall']) => {
      const api = apiOf(sampleView({ uninstall }), { forgetUninstall });
      const response = await api.request(
        'http://127.0.0.1/v1/uninstall/forget',
        { ...AS_OWNER, method: 'POST' },
        NEAR,
      );
      return [response.status, calls];
    };
    expect(await forget(null)).toEqual([200, 0]);
    expect(await forget({ confirmed: true, done: false, skipped: [] })).toEqual([409, 0]);
    expect(await forget({ confirmed: true, done: true, skipped: [] })).toEqual([200, 1]);
  });

  test('a service that is uninstalled counts as healthy', async () => {
    const view = sampleView({
      uninstall: { confirmed: true, done: true, skipped: [] },
      health: { state: 'unknown', voters: 0, healthyVoters: 0, leader: null },
    });
    expect((await get(view, '/v1/health')).status).toBe(200);
  });
});
