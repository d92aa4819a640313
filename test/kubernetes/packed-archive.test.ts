import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { renderKubernetes } from '../../scripts/package/kubernetes-app.ts';
import { runCli } from '../cli/run-cli.ts';
import { s3ServerProgram, startS3Server } from '../contract/archive-store/s3-server.ts';
import { skipUnless } from '../needs.ts';
import { startMesosNames } from '../proxy/cluster/mesos-names.ts';
import { resultOf } from '../recovery/clients.ts';
import { startRecoveryTrial } from '../recovery/trial.ts';
import { addProxyToken } from '../tls/proxy-users.ts';
import { until } from '../wait.ts';
import { isReported, startConfigMaps } from './config-maps.ts';
import { makeSecrets, skipWithoutKubernetes, startControlPlane } from './control-plane.ts';

const kubernetes = {
  'etcd-tls': true,
  'apiserver-args': '--bind-address=127.0.0.1',
  'controller-manager-args': '--controllers=ttl --leader-elect=false',
  'scheduler-args': '--leader-elect=false',
};
const FILLED_MS_MAX = 400_000;

test('Kubernetes returns from S3 when every member is lost while the archive is packed and pruned', async (context) => {
  skipWithoutKubernetes(context);
  const program = s3ServerProgram();
  skipUnless(context, program !== null, 'versitygw');
  const { front, environment, directory, close } = await startS3Server(program ?? '');
  context.onTestFinished(close);
  const trial = await startRecoveryTrial(context, { environment });
  const secrets = makeSecrets(trial.directory, 'secrets');
  addProxyToken(trial, 'kubernetes', readFileSync(join(secrets, 'etcd.token'), 'utf8'));
  const place = (prefix: string): string[] => [
    '--archive=s3://bucket/etcd',
    `${prefix}s3-endpoint=${front.endpoint}`,
    `${prefix}s3-path-style`,
  ];
  const backup = (...words: string[]) =>
    runCli(['backup', ...words, ...place('--')], environment, null, FILLED_MS_MAX);
  const epoch = join(directory, 'bucket/etcd/epochs/00000001');
  const packs = (): string[] => readdirSync(join(epoch, 'packs/0000000'));
  // Half an hour's segments are written in fast motion.
  front.latencyMs = 2;
  trial.start(...place('--archive-'), '--archive-segment-interval=1ms');
  const { seats } = (await trial.inStage('closed')).record;
  const app = renderKubernetes({ kubernetes, mesos: { master: trial.mesos.masterAddress } });
  const dnsServer = (await startMesosNames(context, trial.mesos)).address;
  const plane = await startControlPlane(context, app, { directory: trial.directory, secrets, dnsServer });
  const maps = await startConfigMaps(context, () => plane.api, 1);
  // The backup must fall into the second pack. Packing yields to clients, so the first pack may come too late for that.
  await until('a log for one pack', FILLED_MS_MAX, () =>
    existsSync(join(epoch, 'log/000000000/000000000510')),
  );
  await trial.command('backup', 'now');
  // The recovery will need the second pack, and the segments of the third, which is due now.
  await until('a log for three packs', FILLED_MS_MAX, () =>
    existsSync(join(epoch, 'log/000000001/000000001532')),
  );
  front.latencyMs = 20;
  await until('the third pack', FILLED_MS_MAX, () => packs().length >= 3);
  const pruning = backup('prune', '--keep-fulls=1', '--keep=1s', '--yes');
  await trial.hosts.powerOff(...seats);
  const held = await trial.heldRevision();
  await trial.hosts.markGone(...seats);
  await trial.hosts.reinstall(...seats);

  const report = await trial.recovered(2);
  expect(await pruning).toMatchObject({ code: 0, stdout: expect.stringContaining('log segments 1 to 499') });
  const { lost } = await maps.check();
  expect(resultOf(report).loss).toEqual({ kind: 'possible', boundMs: expect.any(Number) });
  expect(lost.filter((ack) => ack.version <= held || !isReported(ack, report))).toEqual([]);
  expect(await backup('verify')).toMatchObject({ code: 0 });
});
