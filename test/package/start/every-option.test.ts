import { mkdir, readdir } from 'node:fs/promises';
import path from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import { createOrderKey, fingerprintOf } from '../../../src/protocol/signature.ts';
import { buildArtifact } from '../../../src/runtime/artifact/artifact.ts';
import { merge } from '../../../src/runtime/dcos/package-template.ts';
import { runCli } from '../../cli/run-cli.ts';
import { s3ServerProgram, startS3Server } from '../../contract/archive-store/s3-server.ts';
import { isRealMesos } from '../../mesos-under-test.ts';
import { skipUnless, skipWithout } from '../../needs.ts';
import { type Certificates, makeCertificates } from '../../runtime/certificates.ts';
import { until } from '../../wait.ts';
import { renderApp } from '../cosmos.ts';
import { API_TOKEN, EVERY_OPTION } from '../every-option.ts';
import { startStrictMode } from './strict-mode.ts';
import { AGENT, awaitMembers, startTestDcos, type TestDcos, WAIT_MS_MAX } from './test-dcos.ts';

test('every option, in strict mode with a secret store', async (context) => {
  const dcos = await startTestDcos(context);
  const { endpoint, certificates } = await startS3(context, dcos);
  const master = await startStrictMode(context, dcos, certificates);
  // A first start waits until it has seen that the copy is empty too.
  const archive = {
    s3_endpoint: endpoint,
    copy_s3_endpoint: endpoint,
    copy_s3_url: 's3://bucket/far',
    copy_s3_region: 'us-east-1',
  };
  await expectWorking(dcos, merge(EVERY_OPTION.withSecretStore, { archive, mesos: { master } }));
});

test('every option, with the secrets and the archive in directories', async (context) => {
  const dcos = await startTestDcos(context);
  const directory = path.join(dcos.directory, 'archive');
  await mkdir(directory);
  // The local Mesos has no operator call that reserves resources.
  if (isRealMesos) await reserveAgents(dcos, 'databases');
  const service = isRealMesos ? {} : { pre_reserved_role: '' };
  const directories = {
    archive: { directory, copy_directory: path.join(dcos.directory, 'copy') },
    scheduler: { secrets_directory: dcos.secretsDirectory },
  };
  await expectWorking(dcos, merge(EVERY_OPTION.withSecretsDirectory, { ...directories, service }));
  expect(await readdir(directory)).not.toEqual([]);
});

test('every option, with plain credentials and an external tarball', async (context) => {
  const dcos = await startTestDcos(context);
  const { endpoint } = await startS3(context, dcos);
  const tarball = await buildArtifact({ cacheDirectory: dcos.directory });
  const artifact = {
    uri: `file://${tarball.path}`,
    sha256: tarball.sha256,
    etcd_version: tarball.etcdVersion,
  };
  await expectWorking(
    dcos,
    merge(EVERY_OPTION.withPlainCredentials, { archive: { s3_endpoint: endpoint }, artifact }),
  );
});

/** Starts both schedulers. A backup through the standby shows that the token and the archive settings have arrived. */
async function expectWorking(dcos: TestDcos, options: Parameters<typeof merge>[0]): Promise<void> {
  const orderKey = createOrderKey();
  await dcos.addSecrets({
    'api-token': API_TOKEN,
    'archive-key': '0123456789abcdef'.repeat(4),
    'order-key': orderKey.pem,
    'zk-auth': 'etcd:password',
    password: 'password',
  });
  // A rehearsal would need an archive to restore.
  const archive = { rehearse_into: '' };
  const scheduler = { order_key_fingerprint: fingerprintOf(orderKey.key) };
  const app = { ...renderApp(merge(options, { archive, scheduler })), instances: 2 };
  await awaitMembers(await dcos.deploy(app));
  for (const task of dcos.marathon.running(app.id)) {
    const args = ['backup', 'now', `--scheduler=${task.scheduler.apiUrl()}`];
    await until('a backup succeeds', WAIT_MS_MAX, async () => {
      const { code, stderr } = await runCli(args, { ETCD_MESOS_API_TOKEN: API_TOKEN }, null, WAIT_MS_MAX);
      expect(code, stderr).toBe(0);
      return true;
    });
  }
}

async function startS3(
  context: TestContext,
  dcos: TestDcos,
): Promise<{ readonly endpoint: string; readonly certificates: Certificates }> {
  const program = s3ServerProgram() ?? '';
  skipUnless(context, program !== '', 'versitygw');
  skipWithout(context, 'openssl');
  const certificates = await makeCertificates('IP:127.0.0.1');
  context.onTestFinished(async () => await certificates.remove());
  await dcos.addSecrets({ ca: certificates.ca, cert: certificates.certificate, key: certificates.key });
  const tls = ['cert', 'key'].flatMap((name) => [`--${name}`, path.join(dcos.secretsDirectory, name)]);
  const server = await startS3Server(program, tls);
  context.onTestFinished(async () => await server.close());
  const { accessKeyId, secretAccessKey } = server.credentials;
  await dcos.addSecrets({
    aws: `[default]\naws_access_key_id=${accessKeyId}\naws_secret_access_key=${secretAccessKey}\n`,
  });
  return { endpoint: `https://127.0.0.1:${server.port}`, certificates };
}

async function reserveAgents({ mesos }: TestDcos, role: string): Promise<void> {
  const amounts = { cpus: AGENT.cpus, mem: AGENT.memMb, disk: AGENT.diskMb };
  for (const [index, { ports }] of mesos.agents.entries()) {
    const [begin, end] = ports;
    const resources = [
      ...Object.entries(amounts).map(([name, value]) => ({ name, type: 'SCALAR', scalar: { value } })),
      { name: 'ports', type: 'RANGES', ranges: { range: [{ begin, end }] } },
    ].map((resource) => ({ ...resource, reservations: [{ type: 'DYNAMIC', role }] }));
    const response = await fetch(`${mesos.masterUrl}/api/v1`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({
        type: 'RESERVE_RESOURCES',
        reserve_resources: { agent_id: { value: mesos.agentId(index) }, resources },
      }),
    });
    expect(response.status, await response.text()).toBe(202);
  }
}
