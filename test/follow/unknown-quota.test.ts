import { join } from 'node:path';
import { expect, test } from 'vitest';
import { runCli } from '../cli/run-cli.ts';
import { skipUnless } from '../needs.ts';
import { installedEtcds } from '../real-etcd/binaries.ts';
import { ACCIDENT, BEFORE, ONLY_MISSING_BACK, startExternalCluster } from '../real-etcd/external-cluster.ts';
import { freePorts } from '../wait.ts';

test('an undo assumes etcd’s default quota if neither status nor metrics have it', async (context) => {
  // From 3.6 on, the status has the quota.
  const release = installedEtcds().find(({ version }) => version.minor === 5);
  skipUnless(context, release !== undefined, 'etcd 3.5');

  const flags = [`--listen-client-http-urls=http://127.0.0.1:${await freePorts(1)}`];
  const cluster = await startExternalCluster(context, release ?? expect.unreachable(), { flags });
  const snapshot = join(cluster.directory, 'before.db');
  await cluster.run(...BEFORE, `snapshot save ${snapshot}`, ...ACCIDENT);

  const options = [`--snapshot=${snapshot}`, `--endpoints=${cluster.url}`, '--prefix=/app/', '--yes'];
  expect(await runCli(['backup', 'undo', ...options])).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('2.0 GiB is assumed'),
  });
  expect(await cluster.content()).toBe(ONLY_MISSING_BACK);
});
