import { Hono } from 'hono';
import { describe, expect, test } from 'vitest';
import { mountRoutes } from '../../../src/framework/api/api-access.ts';
import type { ApiEnvironment } from '../../../src/framework/api/api-routes.ts';
import { scaleRoute } from '../../../src/framework/api/api-scale.ts';
import type { CommandAnswer } from '../../../src/reconcile/command-answers.ts';
import type { OperatorCommand } from '../../../src/reconcile/commands.ts';
import { sampleView } from '../sample-view.ts';
import { AS_OWNER, gateOf } from './api-fixture.ts';

const DONE: CommandAnswer = { outcome: 'done', message: 'the cluster goes from 3 to 5 members' };

function apiOf(answer: CommandAnswer = DONE) {
  const submitted: OperatorCommand[] = [];
  const app = new Hono<ApiEnvironment>();
  const submit = (command: OperatorCommand): Promise<CommandAnswer> => {
    submitted.push(command);
    return Promise.resolve(answer);
  };
  mountRoutes(app, [scaleRoute({ view: () => sampleView(), submit })], gateOf(null));
  const post = async (body: string) => {
    const headers = { ...AS_OWNER.headers, 'x-etcd-mesos-operator': 'alice@desk' };
    const near = { remoteAddress: '127.0.0.1' };
    return await app.request('/v1/scale', { method: 'POST', headers, body }, near);
  };
  return { submitted, post };
}

describe('POST /v1/scale', () => {
  test('submits the size and the operator', async () => {
    const { submitted, post } = apiOf();
    const response = await post('{"size": 5}');
    expect([response.status, await response.json()]).toEqual([200, DONE]);
    expect(submitted).toEqual([{ kind: 'scale', size: 5, by: 'alice@desk at 127.0.0.1' }]);
  });

  test.each([
    [
      '{"size": 4}',
      'invalid cluster size 4; a cluster must have 1, 3, 5 or 7 members (4 members tolerate no more failures than 3 would)',
    ],
    ['{"size": 9}', 'invalid cluster size 9; a cluster must have 1, 3, 5 or 7 members'],
    ['{"size": "5"}', 'the body must contain a numeric size'],
    ['five', 'the body must contain a numeric size'],
  ])('rejects %s without submitting it', async (body, error) => {
    const { submitted, post } = apiOf();
    const response = await post(body);
    expect([response.status, await response.json()]).toEqual([400, expect.objectContaining({ error })]);
    expect(submitted).toEqual([]);
  });

  test('reports why the command was rejected', async () => {
    const { post } = apiOf({ outcome: 'refused', message: 'no quorum', hint: 'wait' });
    const response = await post('{"size": 1}');
    expect([response.status, await response.json()]).toEqual([409, { error: 'no quorum', hint: 'wait' }]);
  });
});
