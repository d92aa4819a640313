import { globSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { TLS_KEY } from '../../src/backup/format/object-keys.ts';
import { stateOf } from '../e2e/scheduler-process.ts';
import { expectSameMembers, PHASE_MS_MAX } from '../production/trial.ts';
import { startLoad } from '../proxy/cluster/load.ts';
import { startProxy } from '../proxy/proxy-process.ts';
import { startRecoveryTrial } from '../recovery/trial.ts';
import { canWrite } from '../tls/requests.ts';
import { until } from '../wait.ts';
import { releasedProgram, WITH_TLS } from './released-program.ts';

test('a cluster that 0.3 has closed is taken over and given back, and its proxy fails no request', async (context) => {
  const released = await releasedProgram(context, WITH_TLS);
  const trial = await startRecoveryTrial(context);
  const args = [`--archive=${trial.archive}`, `--order-key-file=${join(trial.directory, 'order-key.pem')}`];
  trial.startBuilt(released, ...args);
  const before = await trial.inStage('closed');
  const proxyArgs = [`--scheduler=${trial.apiUrl}`, `--proxy-token-file=${trial.proxyTokenFile}`];
  const proxy = await startProxy(context, proxyArgs, {}, [], released);
  await until('the proxy to serve', PHASE_MS_MAX, () => canWrite(proxy.port, {}));
  const load = startLoad(context, proxy.url, 2, 50);
  const expectServing = async (): Promise<void> => {
    await trial.members();
    await load.awaitWrites();
    expect([await canWrite(proxy.port, {}), load.failures]).toEqual([true, []]);
    expectSameMembers(before, await trial.inStage('closed'));
  };

  await trial.scheduler().stop();
  trial.start(...args);
  await until(
    'the key to be archived',
    PHASE_MS_MAX,
    () => globSync(join(trial.archive, TLS_KEY)).length > 0,
  );
  await trial.issue('alice');
  await expectServing();

  await trial.scheduler().stop();
  trial.startBuilt(released, ...args);
  await expectServing();

  // That release's proxy takes whatever CA the scheduler names.
  await trial.scheduler().stop();
  for (const file of globSync([join(stateOf(trial.directory), 'ca-*'), join(trial.archive, TLS_KEY)]))
    rmSync(file);
  trial.start(...args);
  await proxy.awaitStatus('the proxy to learn of the lost key', ({ warnings }) =>
    warnings.join().includes('is lost'),
  );
  await expectServing();
});
