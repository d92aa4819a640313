import { expect, test } from 'vitest';
import { createClientCertificates } from '../../src/framework/tls/client-certificates.ts';
import { timesOf } from '../../src/reconcile/clocks.ts';
import { startApiServer } from '../../src/runtime/scheduler/api-server.ts';
import { ACCEPTED, apiOf, gateOf } from '../framework/api/api-fixture.ts';
import { CONFIG } from '../framework/fixtures.ts';
import { sampleView } from '../framework/sample-view.ts';
import { tlsRecordOf } from '../framework/tls/tls-record.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { seenWithClocks } from '../reconcile/seen-clocks.ts';
import { createMemoryAuthorities } from '../sim/memory-authorities.ts';
import { createVirtualClock } from '../sim/virtual-clock.ts';
import { runCli } from './run-cli.ts';

const TOKEN = 'the-token-that-has-all-rights';

test('before the cluster has formed, tls issue prints no empty list of endpoints', async (context) => {
  const clock = createVirtualClock();
  const authorities = createMemoryAuthorities(clock);
  const tls = tlsRecordOf([await authorities.create(null)]);
  const certificates = createClientCertificates({
    authorities,
    tls: () => tls,
    commands: { submit: ACCEPTED },
    config: CONFIG,
    times: () => timesOf(seenWithClocks(clock.wallMs(), 0)),
    ids: { uuid: () => 'id' },
  });

  const view = { ...sampleView(), endpoints: { client: [], peer: [] } };
  const api = apiOf(view, { certificates: () => certificates, gate: gateOf(TOKEN) });
  const server = await startApiServer(() => api, { listen: '127.0.0.1', port: 0 });
  context.onTestFinished(() => server.close());

  const { code, stdout, stderr } = await runCli(
    ['tls', 'issue', 'alice', '--out', temporaryDirectory(context)],
    {
      ETCD_MESOS_SCHEDULER: `127.0.0.1:${server.port}`,
      ETCD_MESOS_API_TOKEN: TOKEN,
    },
  );

  expect(code, stderr).toBe(0);
  expect(stdout).toContain('The cluster has no endpoints');
  expect(stdout).toContain('export ETCDCTL_CERT=');
  expect(stdout).not.toMatch(/ENDPOINTS=|--etcd-servers=/);
});
