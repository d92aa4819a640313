import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { UNSUPPORTED_CALLS, UNSUPPORTED_OPERATIONS } from '../../../src/local/master/state/unsupported.ts';
import { createMachines, firstOffer } from '../mesos-machines.ts';

describe('a request', () => {
  const post = (body: unknown, headers: Record<string, string> = {}) => ({
    path: '/api/v1/scheduler',
    headers,
    body: typeof body === 'string' ? body : JSON.stringify(body),
  });

  it.each([...UNSUPPORTED_CALLS])(
    'the call %s is not implemented, and the response includes its name',
    (type) => {
      const scheduler = createMachines().subscribe();
      const answer = scheduler.call({ type });
      expect(answer).toMatchObject({ status: 501, headers: { 'content-type': 'text/plain; charset=utf-8' } });
      expect(answer.body).toContain(type);
    },
  );

  it.each([...UNSUPPORTED_OPERATIONS])(
    'the operation %s is not implemented, and the request has no effect',
    (type) => {
      const scheduler = createMachines().subscribe();
      const offer = firstOffer(scheduler);
      const answer = scheduler.call({
        type: 'ACCEPT',
        accept: { offer_ids: [offer.id], operations: [{ type }] },
      });
      expect(answer.status).toBe(501);
      expect(answer.body).toContain(type);
      scheduler.launch(offer, 't');
      expect(scheduler.updates()).toEqual([]);
    },
  );

  it.each(['GET_ROLES', 'UPDATE_WEIGHTS', 'SUBSCRIBE'])(
    'the operator call %s is not implemented, and the response includes its name',
    (type) => {
      const answer = createMachines().operator({ type });
      expect(answer.status).toBe(501);
      expect(answer.body).toContain(type);
    },
  );

  it.each([
    ['{"type":', 'syntax error at line 1 near: '],
    ['{\n  type: 1}', 'syntax error at line 2 near: type: 1}'],
    ['[]', 'Failed to convert JSON into Call protobuf: Invalid input: expected object, received array'],
    ['{"type":"DECLINE","framework_id":{"value":"x"},"decline":{"offer_ids":"y"}}', 'decline.offer_ids'],
  ])('%j is invalid', (body, message) => {
    const answer = createMachines().request(post(body));
    expect(answer.status).toBe(400);
    expect(answer.body).toContain(message);
  });

  it('in protobuf is rejected', () => {
    const machines = createMachines();
    expect(machines.request(post('', { 'content-type': 'application/x-protobuf' })).status).toBe(501);
  });

  it.each([
    ['*/*', 200],
    ['application/*;q=0.5, text/html', 200],
    ['application/x-protobuf', 406],
  ])('that accepts %s gets %i', (accept, status) => {
    const scheduler = createMachines().subscribe();
    const call = { type: 'SUBSCRIBE', subscribe: { framework_info: scheduler.info } };
    expect(createMachines().request(post(call, { accept })).status).toBe(status);
  });

  it.each(['/state', '/master/state', '/slaves', '/tasks', '/version'])('GET %s is JSON', (path) => {
    const answer = createMachines().request({ method: 'GET', path });
    expect(answer).toMatchObject({ status: 200, headers: { 'content-type': 'application/json' } });
    expect(() => JSON.parse(answer.body) as unknown).not.toThrow();
  });

  it('GET /health is empty, and an unknown path is 404', () => {
    const machines = createMachines();
    expect(machines.request({ method: 'GET', path: '/health' })).toMatchObject({ status: 200, body: '' });
    expect(machines.request({ method: 'GET', path: '/nothing' })).toMatchObject({ status: 404 });
    expect(JSON.parse(machines.operator({ type: 'GET_HEALTH' }).body)).toEqual({
      type: 'GET_HEALTH',
      get_health: { healthy: true },
    });
    expect(machines.operator({ type: 'GET_VERSION' }).body).toContain('"version":"1.11.0"');
  });

  it('always gets a response', () => {
    const machines = createMachines();
    const scheduler = machines.subscribe();
    const framework_id = { value: scheduler.frameworkId };
    const type = fc.constantFrom(
      'ACCEPT',
      'DECLINE',
      'KILL',
      'RECONCILE',
      'ACKNOWLEDGE',
      'UPDATE_FRAMEWORK',
      'REVIVE',
    );
    const word = fc.constantFrom(
      'offer_ids',
      'operations',
      'value',
      'type',
      'RESERVE',
      'reserve',
      'resources',
      'task_id',
    );
    const json = fc.letrec((tie) => ({
      node: fc.oneof(
        { maxDepth: 5 },
        fc.constantFrom(null, true, 0, -1, 1e300, '', 'LAUNCH'),
        fc.array(tie('node'), { maxLength: 3 }),
        fc.dictionary(word, tie('node'), { maxKeys: 4 }),
      ),
    })).node;
    fc.assert(
      fc.property(type, json, (name, body) => {
        const { status } = scheduler.call({ type: name, framework_id, [name.toLowerCase()]: body });
        expect([200, 202, 400, 501]).toContain(status);
      }),
      { numRuns: 300 },
    );
  });
});
