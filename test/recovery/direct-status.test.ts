import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { resolveOptions } from '../../src/protocol/options/option-sources.ts';
import { serializeRecord } from '../../src/protocol/record/stored-record.ts';
import { openSchedulerState } from '../../src/runtime/state/scheduler-state.ts';
import { runCli } from '../cli/run-cli.ts';
import { record } from '../framework/fixtures.ts';
import { lacksZooKeeper } from '../needs.ts';
import { silentLogger } from '../silent-logger.ts';
import { startZooKeeper } from '../zookeeper-server.ts';

test.skipIf(lacksZooKeeper())('status --direct reads a protected record in ZooKeeper', async () => {
  const zooKeeper = await startZooKeeper();
  onTestFinished(() => zooKeeper.dispose());
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-direct-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  await writeFile(join(directory, 'auth'), 'etcd:secret', { mode: 0o600 });
  const place = ['--zk-framework-persist', `zk://${zooKeeper.address}/state`, '--state-dir', directory];
  const login = ['--zk-auth-file', join(directory, 'auth')];
  const argv = ['--master', `zk://${zooKeeper.address}/mesos`, ...place, ...login];
  const state = await openSchedulerState(
    resolveOptions({ argv, environment: {}, file: null }).options,
    silentLogger,
  );
  onTestFinished(() => state.close());
  await state.orderKey();
  const version = await state.store.save(serializeRecord(record({ seats: [] })), null);

  expect((await runCli(['status', '--direct', ...place, ...login])).stdout).toMatch(/record +epoch 1/);
  expect((await runCli(['status', '--direct', ...place])).stdout).toMatch(/record +cannot be read/);
  expect((await state.store.load())?.version).toBe(version);
});
