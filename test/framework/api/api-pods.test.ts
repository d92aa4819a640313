import { Hono } from 'hono';
import { describe, expect, test } from 'vitest';
import { mountRoutes } from '../../../src/framework/api/api-access.ts';
import { podRoutes } from '../../../src/framework/api/api-pods.ts';
import type { ApiEnvironment } from '../../../src/framework/api/api-routes.ts';
import type { PublishedView } from '../../../src/protocol/api/view.ts';
import type { CommandAnswer } from '../../../src/reconcile/command-answers.ts';
import type { OperatorCommand } from '../../../src/reconcile/commands.ts';
import { emptySlot, sampleMember, sampleView } from '../sample-view.ts';
import { AS_OWNER, bodyOf, gateOf, get } from './api-fixture.ts';

const NEAR = { remoteAddress: '127.0.0.1' };
const DONE: CommandAnswer = { outcome: 'done', message: 'etcd-1 is restarted in place', disruption: 'd-1' };

function apiOf(view: PublishedView = sampleView(), answer: CommandAnswer = DONE) {
  const submitted: OperatorCommand[] = [];
  const app = new Hono<ApiEnvironment>();
  const submit = (command: OperatorCommand): Promise<CommandAnswer> => {
    submitted.push(command);
    return Promise.resolve(answer);
  };
  mountRoutes(app, podRoutes({ view: () => view, submit }), gateOf(null));
  const send = async (path: string, method = 'POST') =>
    await app.request(
      path,
      { method, headers: { ...AS_OWNER.headers, 'x-etcd-mesos-operator': 'alice@desk' } },
      NEAR,
    );
  return { submitted, send };
}

describe('a command to a member', () => {
  test.each(['restart', 'replace', 'pause', 'resume'] as const)('%s names the operator', async (verb) => {
    const { submitted, send } = apiOf();
    const response = await send(`/v1/pod/etcd-1/${verb}`);
    expect(response.status).toBe(200);
    expect(await response.json()).toEqual({ pod: 'etcd-1', tasks: ['etcd-1-server'], ...DONE });
    const by = 'alice@desk at 127.0.0.1';
    expect(submitted).toEqual([{ kind: 'pod', verb, slot: 'etcd-1', by, force: false }]);
  });

  test('is forced with force=true', async () => {
    const { submitted, send } = apiOf();
    await send('/v1/pod/etcd-1/restart?force=true');
    expect(submitted).toMatchObject([{ force: true }]);
    const wrong = await send('/v1/pod/etcd-1/restart?force=maybe');
    expect([wrong.status, await wrong.json()]).toEqual([
      400,
      { error: 'force must be true or false, not maybe', hint: 'Nothing was changed.' },
    ]);
    expect(submitted).toHaveLength(1);
  });

  test('that is rejected has a reason and a hint', async () => {
    const { send } = apiOf(sampleView(), { outcome: 'refused', message: 'no quorum', hint: 'wait' });
    const response = await send('/v1/pod/etcd-1/restart');
    expect([response.status, await response.json()]).toEqual([409, { error: 'no quorum', hint: 'wait' }]);
  });

  test('for an unknown slot lists the existing ones', async () => {
    const { submitted, send } = apiOf();
    for (const path of ['/v1/pod/etcd-9/restart', '/v1/leader/move?to=etcd-9']) {
      const response = await send(path);
      expect([response.status, await response.json()]).toEqual([
        404,
        { error: 'Pod etcd-9 not found', hint: 'There are etcd-0, etcd-1, etcd-2.' },
      ]);
    }
    expect(submitted).toEqual([]);
  });

  test('cannot be a GET', async () => {
    const { submitted, send } = apiOf();
    expect((await send('/v1/pod/etcd-1/restart', 'GET')).status).toBe(405);
    expect(submitted).toEqual([]);
  });
});

test('the leadership is moved to a given slot, or to the most up-to-date member', async () => {
  const { submitted, send } = apiOf();
  expect((await send('/v1/leader/move?to=etcd-1')).status).toBe(200);
  expect((await send('/v1/leader/move')).status).toBe(200);
  const by = 'alice@desk at 127.0.0.1';
  expect(submitted).toEqual([
    { kind: 'move-leader', to: 'etcd-1', by },
    { kind: 'move-leader', to: null, by },
  ]);
});

describe('the status of a member', () => {
  const paused = { by: 'alice', atMs: 1 };
  const disruption = {
    id: 'd-1',
    kind: 'pause',
    slot: 'etcd-0',
    by: 'alice',
    reason: 'member pause',
    openedAtMs: 1,
    forced: false,
    step: 'about to begin',
  };
  test.each([
    ['that serves', {}, null, 'RUNNING'],
    ['that is about to be paused', {}, disruption, 'PAUSING'],
    ['whose etcd is being stopped', { paused }, null, 'PAUSING'],
    ['that is paused', { paused, phase: 'stopped' as const }, null, 'PAUSED'],
    ['that was resumed', { phase: 'stopped' as const }, null, 'STARTING'],
    ['whose task has ended', { paused, mesosState: 'TASK_FAILED' }, null, 'FAILED'],
  ])('%s', async (_what, changes, disrupted, status) => {
    const view = sampleView({ members: [sampleMember(0, changes)], disruption: disrupted });
    const response = await apiOf(view).send('/v1/pod/etcd-0/status', 'GET');
    expect(await response.json()).toMatchObject({ tasks: [{ name: 'etcd-0-server', status }] });
  });

  test('has the fields of TaskInfo and TaskStatus', async () => {
    const response = await apiOf().send('/v1/pod/etcd-0/info', 'GET');
    expect(await response.json()).toEqual([
      {
        info: expect.objectContaining({
          name: 'etcd-0-server',
          task_id: { value: 'etcd-0__0000-0000' },
          agent_id: { value: 'agent-0' },
          hostname: 'node-0.example',
        }) as unknown,
        status: expect.objectContaining({ state: 'TASK_RUNNING', healthy: true }) as unknown,
      },
    ]);
  });
});

describe('pods', () => {
  test('have the format of DC/OS', async () => {
    const successor = sampleMember(1, {
      seat: 'etcd-1-new',
      task: 'etcd-1__new',
      mesosState: 'TASK_STAGING',
    });
    const named = sampleMember(0, {
      nameTask: { task: 'etcd-0-client__0000', mesosState: 'TASK_RUNNING' },
    });
    const view = sampleView({ members: [emptySlot('etcd-2'), sampleMember(1), successor, named] });
    expect(await bodyOf(view, '/v1/pod')).toEqual(['etcd-0', 'etcd-1', 'etcd-2']);
    expect(await bodyOf(view, '/v1/pod/status')).toEqual({
      service: 'etcd',
      pods: [
        {
          name: 'etcd',
          instances: [
            {
              name: 'etcd-0',
              tasks: [
                { id: 'etcd-0__0000-0000', name: 'etcd-0-server', status: 'RUNNING' },
                { id: 'etcd-0-client__0000', name: 'etcd-0-client', status: 'RUNNING' },
              ],
            },
            {
              name: 'etcd-1',
              tasks: [
                { id: 'etcd-1__0000-0001', name: 'etcd-1-server', status: 'RUNNING' },
                { id: 'etcd-1__new', name: 'etcd-1-server', status: 'STAGING' },
              ],
            },
            { name: 'etcd-2', tasks: [] },
          ],
        },
      ],
    });
    expect(await bodyOf(view, '/v1/pod/etcd-2/status')).toEqual({ name: 'etcd-2', tasks: [] });
    const unknown = await get(view, '/v1/pod/etcd-9/status');
    expect(unknown.status).toBe(404);
    expect(await unknown.json()).toMatchObject({ error: 'Pod etcd-9 not found' });
  });
});
