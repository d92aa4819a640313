import { describe, expect, test } from 'vitest';
import { createApi } from '../../../src/framework/api/api.ts';
import type { SubmitCommand } from '../../../src/framework/api/api-commands.ts';
import { createMetrics } from '../../../src/framework/view/metrics.ts';
import { spaceAnswerSchema } from '../../../src/protocol/api/answers.ts';
import { debugOffersSchema, type OfferReport } from '../../../src/protocol/api/offer-report.ts';
import { silentLogger } from '../../silent-logger.ts';
import { sampleMember, sampleView } from '../sample-view.ts';
import {
  AS_OWNER,
  apiOf,
  bodyOf,
  FAR,
  FORMING,
  gateOf,
  get,
  LEADS,
  NEAR,
  NO_FULLS,
  NO_RECOVERIES,
  REPORT,
} from './api-fixture.ts';

describe('endpoints', () => {
  test('are listed, and each has its addresses', async () => {
    expect(await bodyOf(sampleView(), '/v1/endpoints')).toEqual(['client', 'etcd-servers', 'peer']);
    expect(await bodyOf(sampleView(), '/v1/endpoints/client')).toEqual({
      address: ['10.0.0.1:31001', '10.0.0.2:31001', '10.0.0.3:31001'],
      dns: ['node-0.example:31001', 'node-1.example:31001', 'node-2.example:31001'],
      url: ['http://10.0.0.1:31001', 'http://10.0.0.2:31001', 'http://10.0.0.3:31001'],
      srv: '_etcd-client._tcp.etcd.mesos',
      vip: 'client.etcd.l4lb.thisdcos.directory:2379',
    });
    expect(await bodyOf(sampleView(), '/v1/endpoints/peer')).toMatchObject({
      address: ['10.0.0.1:31000', '10.0.0.2:31000', '10.0.0.3:31000'],
      srv: '_etcd-server._tcp.etcd.mesos',
    });
    expect(await bodyOf(sampleView(), '/v1/endpoints/peer')).not.toHaveProperty('vip');
    const servers = await get(sampleView(), '/v1/endpoints/etcd-servers');
    expect(servers.headers.get('content-type')).toMatch(/^text\/plain/);
    expect(await servers.text()).toBe('http://10.0.0.1:31001,http://10.0.0.2:31001,http://10.0.0.3:31001\n');
  });

  test('have exactly the content type that the DC/OS web interface expects', async () => {
    const response = await get(sampleView(), '/v1/endpoints/client');
    expect(response.headers.get('content-type')).toBe('application/json');
  });

  test('have the right host names if agents share an address', async () => {
    const at = (index: number) =>
      sampleMember(index, {
        host: '10.0.0.1',
        ports: { peer: 31_000 + 3 * index, client: 31_001 + 3 * index, supervisor: 31_002 + 3 * index },
      });
    const view = sampleView({
      members: [at(0), at(1)],
      endpoints: { client: ['http://10.0.0.1:31001', 'http://10.0.0.1:31004'], peer: [] },
    });
    expect(await bodyOf(view, '/v1/endpoints/client')).toMatchObject({
      dns: ['node-0.example:31001', 'node-1.example:31004'],
    });
  });

  test('have brackets around an agent’s name that is an IPv6 address', async () => {
    const view = sampleView({
      members: [sampleMember(0, { host: 'fd00::1', hostname: 'fd00::1' })],
      endpoints: { client: ['http://[fd00::1]:31001'], peer: [] },
    });
    expect(await bodyOf(view, '/v1/endpoints/client')).toMatchObject({ dns: ['[fd00::1]:31001'] });
  });

  test('keep the brackets of IPv6', async () => {
    const view = sampleView({
      members: [sampleMember(0, { host: 'fd00::1' })],
      endpoints: { client: ['http://[fd00::1]:31001'], peer: [] },
    });
    expect(await bodyOf(view, '/v1/endpoints/client')).toMatchObject({
      address: ['[fd00::1]:31001'],
      dns: ['node-0.example:31001'],
    });
  });

  test('are not reported as empty by a scheduler that has not read its record yet', async () => {
    const view = sampleView({ epoch: null, members: [], endpoints: { client: [], peer: [] } });
    expect((await get(view, '/v1/endpoints')).status).toBe(503);
  });

  test('are missing after an uninstall, with the command that allows a new cluster', async () => {
    const view = sampleView({ ...FORMING, uninstall: { confirmed: true, done: true, skipped: [] } });
    const answer = await get(view, '/v1/endpoints/client');

    expect(await answer.json()).toMatchObject({
      hint: 'For a new cluster, run etcd-mesos uninstall --forget.',
    });
  });

  test('are missing before the cluster has formed, with the reason', async () => {
    const view = sampleView({
      ...FORMING,
      epoch: { number: 1, attempt: 1, phase: 'preparing', clusterId: null },
    });
    expect(await bodyOf(view, '/v1/endpoints')).toEqual([]);
    for (const name of ['client', 'peer', 'etcd-servers']) {
      const answer = await get(view, `/v1/endpoints/${name}`);
      expect(answer.status).toBe(503);
      expect(await answer.text()).toContain('no offer has 8 cpus: 4 are missing');
    }
    expect((await get(null, '/v1/endpoints')).status).toBe(503);
    expect((await get(sampleView(), '/v1/endpoints/admin')).status).toBe(404);
  });
});

describe('the API', () => {
  test('returns the complete view', async () => {
    expect(await bodyOf(sampleView(), '/v1/view')).toEqual(sampleView());
    expect((await get(null, '/v1/view')).status).toBe(503);
  });

  test('returns the framework ID in an array, or 404 before there is one', async () => {
    expect(await bodyOf(sampleView(), '/v1/state/frameworkId')).toEqual(['3f0b-0000']);
    const view = sampleView({ framework: { name: 'etcd', id: null, generation: 1 } });
    expect((await get(view, '/v1/state/frameworkId')).status).toBe(404);
  });

  test('explains offers in the format of DC/OS', async () => {
    const memory = { requirement: 'mem', ok: false, needed: 512, offered: 12, missing: 500, unit: 'MB' };
    const report: OfferReport = {
      summaries: [
        {
          slot: 'etcd-0',
          sinceMs: 0,
          lastMs: 61_000,
          looked: 9,
          fitted: 0,
          failed: [{ requirement: 'mem', offers: 9 }],
        },
      ],
      explanations: [
        {
          atMs: 0,
          slot: 'etcd-0',
          offerId: 'o-1',
          agentId: 'a-1',
          hostname: 'node-0',
          zone: 'z1',
          outcome: 'fail',
          explanation: 'mem: 512 MB needed, 12 MB free, 500 MB missing',
          requirements: [memory],
        },
      ],
    };
    for (const path of ['/v1/debug/offers', '/v2/debug/offers']) {
      const answer: unknown = await (
        await apiOf(sampleView(), { offers: report }).request(path, {}, FAR)
      ).json();
      expect(debugOffersSchema.parse(answer)).toEqual(answer);
      expect(answer).toEqual({
        summary: [
          {
            'pod-instance-name': 'etcd-0',
            since: '1970-01-01T00:00:00.000Z',
            last: '1970-01-01T00:01:01.000Z',
            looked: 9,
            fitted: 0,
            failed: [{ requirement: 'mem', offers: 9 }],
          },
        ],
        offers: [
          {
            timestamp: '1970-01-01T00:00:00.000Z',
            'pod-instance-name': 'etcd-0',
            outcome: 'fail',
            explanation: 'mem: 512 MB needed, 12 MB free, 500 MB missing',
            requirements: [memory],
            offer: { id: 'o-1', agent_id: 'a-1', hostname: 'node-0', zone: 'z1' },
          },
        ],
      });
    }
  });

  test('serves the tarball with its checksum', async () => {
    const path = '/v1/artifacts/etcd-mesos.tar.gz';
    const answer = await get(null, path);
    expect(answer.headers.get('etag')).toBe(`"${'ab'.repeat(32)}"`);
    expect(answer.headers.get('content-length')).toBe('9');
    expect(await answer.text()).toBe('a tarball');
    const again = await get(null, path, { headers: { 'if-none-match': `"${'ab'.repeat(32)}"` } });
    expect([again.status, await again.text()]).toEqual([304, '']);
    const head = await get(null, path, { method: 'HEAD' });
    expect([head.status, head.headers.get('content-length'), await head.text()]).toEqual([200, '9', '']);
    expect((await get(null, '/v1/artifacts/other')).status).toBe(404);
  });

  test('reports unknown paths and methods in JSON', async () => {
    const missing = await get(sampleView(), '/v1/nothing');
    expect(missing.status).toBe(404);
    expect(await missing.json()).toEqual({
      error: 'there is no path /v1/nothing',
      hint: 'GET / lists all paths.',
    });
    const wrong = await get(sampleView(), '/v1/pod', { method: 'POST' });
    expect([wrong.status, wrong.headers.get('allow')]).toEqual([405, 'GET, HEAD']);
    expect((await get(sampleView(), '/reseed')).status).toBe(404);
  });

  test('indents JSON by two spaces and ends it with a newline', async () => {
    const text = await (await get(sampleView(), '/v1/pod')).text();
    expect(text).toBe('[\n  "etcd-0",\n  "etcd-1",\n  "etcd-2"\n]\n');
  });

  test('requires a token for the space report, because it contains key names', async () => {
    expect((await get(sampleView(), '/v1/space')).status).toBe(403);
    const near = await apiOf(sampleView()).request('http://127.0.0.1/v1/space', AS_OWNER, NEAR);
    const answer = spaceAnswerSchema.parse(await near.json());
    expect(answer.members[0]).toMatchObject({ slot: 'etcd-0', dbSizeBytes: 20_480, quotaBytes: 2 ** 31 });
    expect(answer.prefixes).toEqual({ slot: 'etcd-1', report: REPORT });
  });

  test('lists alarms with the slots of their members', async () => {
    const alarm = { memberId: '91bc3c398fb3c146', alarm: 'NOSPACE' };
    const members = [0, 1, 2].map((index) => sampleMember(index, { alarms: [alarm] }));
    expect(await bodyOf(sampleView({ members }), '/v1/alarms')).toEqual([{ ...alarm, slot: 'etcd-2' }]);
    expect(await bodyOf(sampleView(), '/v1/alarms')).toEqual([]);
  });

  test('submits defragmentations and disarmed alarms, or reports what is wrong', async () => {
    const commands: unknown[] = [];
    const submit: SubmitCommand = (command) => {
      commands.push(command);
      return Promise.resolve({ outcome: 'done', message: 'accepted' });
    };
    const post = async (path: string) =>
      await apiOf(sampleView(), { submit }).request(
        `http://127.0.0.1${path}`,
        { ...AS_OWNER, method: 'POST' },
        NEAR,
      );
    expect((await post('/v1/defragment')).status).toBe(200);
    expect((await post('/v1/defragment?slot=etcd-1&force=true')).status).toBe(200);
    expect((await post('/v1/alarms/nospace/disarm')).status).toBe(200);
    const by = '127.0.0.1';
    expect(commands).toEqual([
      { kind: 'defragment', slot: null, by, force: false },
      { kind: 'defragment', slot: 'etcd-1', by, force: true },
      { kind: 'disarm', alarm: 'NOSPACE', by },
    ]);
    expect((await post('/v1/defragment?force=yes')).status).toBe(400);
    const unknown = await post('/v1/defragment?slot=etcd-9');
    expect([unknown.status, await unknown.json()]).toEqual([
      404,
      { error: 'Pod etcd-9 not found', hint: 'There are etcd-0, etcd-1, etcd-2.' },
    ]);
    // If the parameter were ignored, all members would be defragmented.
    const mistyped = await post('/v1/defragment?solt=etcd-1');
    expect([mistyped.status, await mistyped.json()]).toEqual([
      400,
      {
        error: '/v1/defragment does not accept the parameter solt',
        hint: 'It accepts slot, force. Nothing was changed.',
      },
    ]);
    expect((await post('/v1/alarms/nospace/disarm?force=true')).status).toBe(400);
    expect(commands).toHaveLength(3);
    expect((await post('/v1/alarms/other/disarm')).status).toBe(404);
  });

  test('lists every route at /', async () => {
    const { routes } = (await bodyOf(sampleView(), '/')) as { routes: { path: string }[] };
    expect(routes.map((route) => route.path)).toContain('/v1/endpoints/:name');
  });

  test('returns 500 without details if a source fails', async () => {
    const app = createApi({
      view: () => {
        throw new Error('a secret detail');
      },
      offers: () => ({ summaries: [], explanations: [] }),
      metrics: createMetrics(),
      submit: () => Promise.resolve({ outcome: 'done', message: 'accepted' }),
      measure: () => Promise.resolve({ slot: null, problem: 'none' }),
      fulls: NO_FULLS,
      ...NO_RECOVERIES,
      liveness: () => LEADS,
      artifacts: [],
      gate: gateOf(null),
      logger: silentLogger,
    });
    const answer = await app.request('/v1/view', {}, FAR);
    expect(answer.status).toBe(500);
    expect(await answer.text()).not.toContain('secret');
  });
});
