import { generateKeyPairSync } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { OPEN_BY_DEFAULT, releasedProgram } from '../compatibility/released-program.ts';
import { connectTo } from '../contract/zookeeper/real.ts';
import { lacksZooKeeper, skipUnless, skipWithout } from '../needs.ts';
import { until } from '../wait.ts';
import { startZooKeeper } from '../zookeeper-server.ts';
import { PHASE_MS_MAX, startTrial } from './trial.ts';

test('a scheduler locks ZooKeeper only if Mesos and the members accept it', async (context) => {
  skipWithout(context, 'etcd', 'setpriv');
  skipUnless(context, !lacksZooKeeper(), 'ZooKeeper');
  const released = await releasedProgram(context, OPEN_BY_DEFAULT);
  const zooKeeper = await startZooKeeper();
  const stranger = connectTo([zooKeeper.port], { credentials: null });
  const trial = await startTrial('refused', 1, { isOpen: true });
  context.onTestFinished(async ({ task }) => {
    await trial.end(task.result?.state === 'fail');
    await stranger.close();
    await zooKeeper.dispose();
  });

  const secretFile = (name: string, text: string | Buffer): string => {
    writeFileSync(join(trial.directory, name), text, { mode: 0o600 });
    return join(trial.directory, name);
  };
  const newKey = (name: string): string =>
    secretFile(name, generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' }));
  const ownKey = newKey('own.pem');
  const login = ['--zk-auth-file', secretFile('zk-auth', 'etcd:secret\n')];

  const place = ['--cluster-size', '1', '--zk-framework-persist', `zk://${zooKeeper.address}/state`];
  const start = (key: string, ...args: readonly string[]) =>
    trial.start(...place, '--order-key-file', key, ...args);
  const serveWithoutLogin = async (own = start(ownKey)): Promise<void> => {
    await until('a healthy cluster', PHASE_MS_MAX, async () => (await own.view()).health.state === 'healthy');
    await own.stop();
  };
  // Only an earlier release creates a cluster without a login.
  await serveWithoutLogin(
    trial.startBuilt(released, ...place, '--order-key-file', ownKey, '--artifact=checkout'),
  );

  const { stderr } = await start(ownKey, ...login, '--principal', 'another').ended;
  expect(stderr).toContain('principal cannot be changed');
  await serveWithoutLogin();

  const unsigned = start(newKey('other.pem'), ...login);
  await until('the refusal of its orders', PHASE_MS_MAX, async () => {
    const { mesos, blocked } = await unsigned.view();
    return mesos.subscribed && blocked.some(({ code }) => code === 'order-refused');
  });
  await unsigned.stop();
  await serveWithoutLogin();

  start(ownKey, ...login);
  const read = async () => await (await stranger.session()).get('/state/etcd/record');
  await expect
    .poll(() => read().catch((error: unknown) => error), { timeout: PHASE_MS_MAX })
    .toMatchObject({ code: 'no-auth' });
});
