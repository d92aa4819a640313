import { copyFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { PROXY_REPORT_HEADER } from '../../../src/protocol/api/proxy-report.ts';
import { runCli } from '../../cli/run-cli.ts';
import { endpointAt } from '../../member-access.ts';
import { lacksZooKeeper, skipUnless } from '../../needs.ts';
import { PHASE_MS_MAX, type Trial } from '../../production/trial.ts';
import { createKvClient } from '../../real-etcd/kv-client.ts';
import { startRecoveryTrial } from '../../recovery/trial.ts';
import { clock, freePorts } from '../../wait.ts';
import { startZooKeeper } from '../../zookeeper-server.ts';
import { serve } from '../fake-member.ts';
import { startProxy } from '../proxy-process.ts';

/** Waits until the scheduler's warning about proxies matches. It is empty if there is none. */
async function awaitWarning(trial: Trial, pattern: RegExp): Promise<void> {
  const warning = async (): Promise<string> =>
    (await trial.scheduler().view()).warnings.find(({ code }) => code === 'proxy-cut-off')?.message ?? '';
  await expect.poll(warning, { timeout: PHASE_MS_MAX, interval: 250 }).toMatch(pattern);
}

test('status names the proxies that a closed cluster does not let in, also if they watch ZooKeeper', async (context) => {
  skipUnless(context, !lacksZooKeeper(), 'ZooKeeper');
  const zooKeeper = await startZooKeeper();
  context.onTestFinished(() => zooKeeper.dispose());
  const trial = await startRecoveryTrial(context);
  const authFile = join(trial.directory, 'zk-auth');
  writeFileSync(authFile, 'etcd:secret\n', { mode: 0o600 });
  trial.start(
    `--zk-framework-persist=zk://${zooKeeper.address}/etcd`,
    `--zk-auth-file=${authFile}`,
    `--order-key-file=${join(trial.directory, 'order-key.pem')}`,
  );
  const tokenFile = join(trial.directory, 'wrong.token');
  writeFileSync(tokenFile, 'a-token-that-was-removed\n', { mode: 0o600 });
  await (await trial.startProxy()).awaitStatus('the good proxy', ({ ready }) => ready);
  const refused = await trial.startProxy(`--proxy-token-file=${tokenFile}`);
  const tokenless = await startProxy(context, [`--scheduler=${trial.apiUrl}`]);
  await refused.awaitStatus('the node', ({ sources }) => sources[0]?.state === 'ok');

  await awaitWarning(trial, /^2 proxies .*: 127.0.0.1 has no .*; 127.0.0.1 has no /);
  const printed = (await trial.command('status', '--warnings')).replaceAll(/\s+/g, ' ');
  for (const words of [
    'is healthy',
    'no valid certificate',
    'no --proxy-token-file',
    'etcd-mesos proxy status',
  ])
    expect(printed).toContain(words);
  expect(await (await fetch(`${trial.apiUrl}/v1/metrics/prometheus`)).text()).toContain(
    'etcd_mesos_warnings{code="proxy-cut-off"} 1',
  );

  copyFileSync(trial.proxyTokenFile, tokenFile);
  await tokenless.end('SIGKILL');
  await awaitWarning(trial, /^$/);
  expect((await refused.status()).ready).toBe(true);
  const client = createKvClient(endpointAt(refused.url), clock);
  await client.put('served', 'again', AbortSignal.timeout(PHASE_MS_MAX)).finally(client.close);
});

test('status names a proxy that reaches the supervisors of an open cluster, but not etcd', async (context) => {
  const trial = await startRecoveryTrial(context, { isOpen: true });
  trial.start();
  const { record } = await trial.settled('three members');
  // In place of a firewall, a relay shows the proxy client ports at which nothing listens.
  const closed = await freePorts(3);
  let isClosed = true;
  const relay = createServer(({ url, headers }, response) => {
    const report = { [PROXY_REPORT_HEADER]: String(headers[PROXY_REPORT_HEADER] ?? '') };
    const hide = (text: string): string =>
      record.seats.reduce(
        (all, { ports }, at) => all.replaceAll(`:${ports.client}"`, `:${closed[at]}"`),
        text,
      );
    fetch(`${trial.apiUrl}${url}`, { headers: report })
      .then((answer) => answer.text())
      .then((text) => response.end(isClosed ? hide(text) : text))
      .catch(() => response.destroy());
  });
  const proxy = await startProxy(context, [`--scheduler=${(await serve(context, relay)).url}`]);
  const clients = setInterval(() => connect(proxy.port, '127.0.0.1').on('error', () => undefined), 2_000);
  context.onTestFinished(() => clearInterval(clients));

  await awaitWarning(trial, /^1 proxy .*: 127.0.0.1 cannot connect to the client ports$/);
  const { stdout } = await runCli(['proxy', 'status', `--proxy=${proxy.statusUrl}`]);
  expect(stdout).toMatch(/^not ready.*the connections to the client port/s);

  isClosed = false;
  await awaitWarning(trial, /^$/);
});
