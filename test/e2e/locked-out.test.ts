import { expect, test } from 'vitest';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import { runCli } from '../cli/run-cli.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { scenarioEtcd } from '../real-etcd/binaries.ts';
import { startRecoveryTrial } from '../recovery/trial.ts';
import { enableAuthentication, etcdctlOf } from '../tls/proxy-users.ts';
import { until } from '../wait.ts';

test('a proxy is not ready while its user is missing or has no rights, and goes on forwarding', async (context) => {
  const trial = await startRecoveryTrial(context, { agents: 1 });
  trial.start('--cluster-size', '1');
  const { record } = await trial.settled('one member');
  const proxy = await trial.startProxy();
  const { tls } = await proxy.awaitStatus('the proxy to be ready', ({ ready }) => ready);
  const user = tls?.certificate?.name ?? expect.unreachable();

  const { flags } = await trial.issue('root', '--allow-root');
  const asRoot = etcdctlOf(scenarioEtcd(), `--endpoints=${record.seats.map(clientUrlOf).join()}`, ...flags);
  const asClient = etcdctlOf(scenarioEtcd(), `--endpoints=${proxy.url}`);
  const awaitLockout = (isLockedOut: boolean) =>
    until(`a lockout to be ${isLockedOut}`, PHASE_MS_MAX, async () => {
      const { warnings } = await trial.scheduler().view();
      return warnings.some(({ code }) => code === 'proxy-locked-out') === isLockedOut;
    });

  await enableAuthentication(asRoot, 'another');
  await awaitLockout(true);
  expect((await fetch(`${proxy.statusUrl}/readyz`)).status).toBe(503);
  expect(await runCli(['proxy', 'status', `--proxy=${proxy.statusUrl}`])).toMatchObject({
    code: 1,
    stdout: expect.stringContaining(`etcdctl user add ${user} `),
  });
  expect(await trial.command('status')).toContain(`acts as ${user}`);
  await expect(asClient('put app/key value')).rejects.toThrow('permission denied');

  await asRoot('role add app');
  await asRoot('role grant-permission app --prefix readwrite app/');
  await asRoot(`user add ${user} --no-password`);
  await asRoot(`user grant-role ${user} app`);
  await awaitLockout(false);
  expect((await proxy.status()).ready).toBe(true);
  await asClient('put app/key value');

  await asRoot(`user revoke-role ${user} app`);
  await awaitLockout(true);
});
