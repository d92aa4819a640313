import { expect, test } from 'vitest';
import { emptySlot, sampleMember, sampleView } from '../sample-view.ts';
import { apiOf, bodyOf, FAR, gateOf, get } from './api-fixture.ts';

const PATH = '/v1/metrics/targets';
const ports = { peer: 1, client: 2, supervisor: 3 };
const members = [
  { ...sampleMember(0), host: 'fd00::1', hostname: 'a', zone: null, ports },
  emptySlot('etcd-1'),
];

test('the targets are the placed members: etcd itself, or its supervisor once there is TLS', async () => {
  const labels = { framework: 'etcd', cluster_uuid: 'c', slot: 'etcd-0', agent: 'a', zone: '' };
  const open = sampleView({ members, cluster: 'c' });
  expect(await bodyOf(open, PATH)).toEqual([{ targets: ['[fd00::1]:2'], labels }]);
  const lists = { notices: [], authorities: [], members: [], issued: [] };
  const tls = { wanted: 'required' as const, isChanging: true, servesPlain: true, servesTls: true, ...lists };
  expect(await bodyOf({ ...open, tls }, PATH)).toEqual([{ targets: ['[fd00::1]:3'], labels }]);
});

test('a scheduler that does not know the members yet does not empty the list', async () => {
  for (const view of [null, sampleView({ epoch: null, members: [] })])
    expect((await get(view, PATH)).status).toBe(503);
});

test('the diagnostics need a token, but no status', async () => {
  const found = { versions: {}, options: {}, log: [], members: [], missing: [] };
  const api = apiOf(null, { gate: gateOf('token'), diagnostics: () => Promise.resolve(found) });
  expect((await api.request('/v1/diagnostics', {}, FAR)).status).toBe(401);
  const answer = await api.request('/v1/diagnostics', { headers: { authorization: 'Bearer token' } }, FAR);
  expect(await answer.json()).toEqual(found);
});
