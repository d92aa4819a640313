import { execFile } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { VERSION } from '../../src/base/build.ts';
import { type BuiltArtifact, buildArtifact } from '../../src/runtime/artifact/artifact.ts';
import { lacks } from '../needs.ts';

const run = promisify(execFile);
/** No environment variables, as in an empty sandbox. */
const NO_ENVIRONMENT = { env: {} };

describe.skipIf(lacks('etcd', 'etcdctl'))('a tarball of this build in an empty directory', () => {
  let directory = '';
  let top = '';
  let artifact: BuiltArtifact;
  beforeAll(async () => {
    directory = await mkdtemp(path.join(tmpdir(), 'artifact-real-'));
    artifact = await buildArtifact({ cacheDirectory: directory });
    await run('tar', ['-xf', artifact.path, '-C', directory]);
    top = path.join(directory, 'etcd-mesos');
  });
  afterAll(() => rm(directory, { recursive: true, force: true }));

  it('runs etcd-mesos with its own node', async () => {
    const entry = path.join(top, 'lib/etcd-mesos.js');
    const { stdout, stderr } = await run(path.join(top, 'bin/node'), [entry, '--version'], NO_ENVIRONMENT);
    expect(stdout).toContain(VERSION);
    expect(stdout).toContain(artifact.build);
    expect(stdout).toContain(artifact.nodeVersion);
    expect(stderr).toBe('');
  });

  it('runs its own etcd and etcdctl', async () => {
    const etcd = await run(path.join(top, 'bin/etcd'), ['--version'], NO_ENVIRONMENT);
    expect(etcd.stdout).toContain(`etcd Version: ${artifact.etcdVersion}`);
    const etcdctl = await run(path.join(top, 'bin/etcdctl'), ['version'], NO_ENVIRONMENT);
    expect(etcdctl.stdout).toContain('etcdctl version: ');
  });
});
