import { expect, test } from 'vitest';
import { isPortFree } from '../../../src/local/cluster/port-range.ts';
import { merge } from '../../../src/runtime/dcos/package-template.ts';
import { listMembers } from '../../e2e/etcd-on-mesos.ts';
import { skipUnless, skipWithout } from '../../needs.ts';
import { makeCertificates } from '../../runtime/certificates.ts';
import { renderApp } from '../cosmos.ts';
import { EXAMPLE_OF_2015, oldDefaults } from '../old-options.ts';
import { startStrictMode } from './strict-mode.ts';
import { AGENT, awaitMembers, startTestDcos } from './test-dcos.ts';

test.for<[string, number | null, object]>([
  ['the defaults of revision 0', 0, {}],
  ['the defaults of revision 1', 1, {}],
  ['the example of mesosphere/etcd-mesos', null, EXAMPLE_OF_2015],
  ['a renamed service without auto-reseed', 1, { etcd: { 'framework-name': 'old', 'auto-reseed': false } }],
])('three members start with %s', async ([, revision, changes], context) => {
  const options = merge(revision === null ? {} : oldDefaults(context, revision), changes);
  const dcos = await startTestDcos(context);
  await awaitMembers(await dcos.deploy(renderApp(options)));
});

test('a member can use the ports 2379 and 2380', async (context) => {
  const options = { node: { count: 1 }, etcd: { client_port: 2379, peer_port: 2380 } };
  const areFree = await Promise.all([2379, 2380, 2381].map(isPortFree));
  skipUnless(context, !areFree.includes(false), 'the ports 2379 to 2381 are free');
  const dcos = await startTestDcos(context, [{ hostname: 'agent-1', ...AGENT, ports: [2379, 2381] }]);
  await awaitMembers(await dcos.deploy(renderApp(options)), 1);
  expect(await listMembers('http://127.0.0.1:2379')).toMatchObject([{ peerUrls: ['http://127.0.0.1:2380'] }]);
});

test('a service with an account starts in strict mode', async (context) => {
  skipWithout(context, 'openssl');
  const dcos = await startTestDcos(context);
  const certificates = await makeCertificates('IP:127.0.0.1');
  context.onTestFinished(async () => await certificates.remove());
  const master = await startStrictMode(context, dcos, certificates);
  const service = { service_account_secret: 'etcd/principal', service_account: 'etcd-principal' };
  const app = renderApp({ service, mesos: { master } });
  await awaitMembers(await dcos.deploy(app, certificates.caFile));
});
