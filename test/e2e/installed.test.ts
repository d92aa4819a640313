import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, readFile, rm, symlink } from 'node:fs/promises';
import { tmpdir, userInfo } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { LocalCluster } from '../../src/local/cluster/local-cluster.ts';
import { createSchedulerClient } from '../../src/runtime/http/scheduler-client.ts';
import { withoutImage } from '../cli/install-page.ts';
import { startMesos } from '../mesos-under-test.ts';
import { findProgram, skipWithout } from '../needs.ts';
import { freePorts, until } from '../wait.ts';
import { smallAgents } from './small-agents.ts';

const run = promisify(execFile);
const ROOT = path.resolve(import.meta.dirname, '../..');
const HEALTHY_MS_MAX = 120_000;

let directory = '';
let cluster: LocalCluster | null = null;
let scheduler: ChildProcess | null = null;
beforeEach(async () => {
  directory = await mkdtemp(path.join(tmpdir(), 'etcd-mesos-e2e-'));
});
afterEach(async () => {
  if (scheduler !== null && scheduler.exitCode === null) {
    scheduler.kill('SIGTERM');
    await once(scheduler, 'exit');
  }
  await cluster?.close();
  await rm(directory, { recursive: true, force: true });
});

test('the npm package contains no extra files, and runs as the Marathon app in docs/install.md', async (context) => {
  skipWithout(context, 'npm', 'etcd', 'etcdctl');
  const packing = await run('npm', ['pack', '--silent', '--pack-destination', directory], { cwd: ROOT });
  const name = packing.stdout.trim();
  const sandbox = path.join(directory, 'sandbox');
  await mkdir(sandbox);
  const { stdout: fileList } = await run('tar', ['-xvzf', path.join(directory, name), '-C', sandbox]);
  const others = fileList
    .trim()
    .split('\n')
    .filter((file) => !/^package\/dist\/(chunks\/)?[\w.-]+$/.test(file) || file.endsWith('.map'));
  expect(others).toEqual(
    expect.arrayContaining(['package/docs/install.md', 'package/docs/reference/options.md']),
  );
  expect(others.filter((file) => !/^package\/(docs|examples)\//.test(file)).toSorted()).toEqual([
    'package/CHANGELOG.md',
    'package/LICENSE',
    'package/README.md',
    'package/monitoring/alerts.yml',
    'package/monitoring/dashboard.json',
    'package/monitoring/prometheus.yml',
    'package/package.json',
    'package/package/config.json',
    'package/package/marathon.json.mustache',
    'package/package/package.json',
  ]);

  const app = withoutImage();
  const [packageName, release] = app.fetch.map(({ uri }) => path.basename(uri));
  expect(packageName).toBe(name);
  // Create the directory that Mesos would create by unpacking the etcd release.
  const etcd = path.join(sandbox, (release ?? '').replace('.tar.gz', ''));
  await mkdir(etcd);
  for (const program of ['etcd', 'etcdctl']) {
    await symlink(findProgram(program) ?? '', path.join(etcd, program));
  }
  cluster = await startMesos({
    directory: path.join(directory, 'mesos'),
    agents: smallAgents(['a.example', 'b.example', 'c.example']),
    allocationIntervalMs: 100,
  });
  const kept = path.join(directory, 'kept');
  await run(path.join(sandbox, 'package/dist/etcd-mesos'), [
    'init',
    ...['--config', kept, '--run-with=marathon', '--no-check', '--master=zk://127.0.0.1:1/mesos'],
    ...['--archive', path.join(directory, 'archive'), '--artifact-image=registry.example/etcd-mesos'],
  ]);
  // The test has no ZooKeeper, its agents do not switch users, and they have the files where init wrote them.
  const text = await readFile(path.join(kept, 'marathon.json'), 'utf8');
  const {
    ETCD_MESOS_ZK_FRAMEWORK_PERSIST: _state,
    ETCD_MESOS_ZK_AUTH_FILE: _auth,
    ...environment
  } = (JSON.parse(text.replaceAll('/etc/etcd-mesos-etcd', kept)) as { env: Record<string, string> }).env;
  const token = (await readFile(path.join(kept, 'admin.token'), 'utf8')).trim();
  const [port = 0] = await freePorts(1);
  scheduler = spawn('/bin/sh', ['-c', app.cmd], {
    cwd: sandbox,
    stdio: 'ignore',
    env: {
      // Exclude the node, etcd and etcdctl of this machine.
      PATH: '/usr/bin:/bin',
      PORT0: String(port),
      ...environment,
      ...SMALL,
      ETCD_MESOS_MASTER: cluster.masterUrl,
      ETCD_MESOS_LISTEN: '127.0.0.1',
      ETCD_MESOS_USER: userInfo().username,
    },
  });
  // The local Mesos cannot run the app's image, so the members fall back to the tarball.
  const client = createSchedulerClient(`http://127.0.0.1:${port}`, { token });
  await until(
    'a healthy cluster',
    HEALTHY_MS_MAX,
    async () => (await client.view()).health.state === 'healthy',
  );
  expect((await client.view()).warnings.filter(({ code }) => code === 'image-not-used')).toHaveLength(3);
});

/** Resource settings that fit on the small test agents. */
const SMALL = {
  ETCD_MESOS_CPUS: '0.2',
  ETCD_MESOS_MEM: '256',
  ETCD_MESOS_DISK: '1024',
  ETCD_MESOS_QUOTA_BACKEND_BYTES: '100MiB',
};
