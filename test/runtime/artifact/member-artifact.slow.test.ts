import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdir, mkdtemp, readdir, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { artifactOf } from '../../../src/framework/tasks/member-task.ts';
import { readPin, tarballId, writePin } from '../../../src/protocol/artifact-pin.ts';
import { resolveOptions } from '../../../src/protocol/options/option-sources.ts';
import { findEtcdFor, prepareMemberArtifact } from '../../../src/runtime/artifact/member-artifact.ts';
import { CONFIG } from '../../framework/fixtures.ts';

const optionsOf = (...argv: readonly string[]) =>
  resolveOptions({
    argv: ['--master', 'm', '--state-dir', path.join(directory, 'state'), ...argv],
    environment: {},
    file: null,
  }).options;
const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');
const BASE = 'http://10.0.0.1:23400';

let directory = '';
let tarball = '';
beforeEach(async () => {
  directory = await mkdtemp(path.join(tmpdir(), 'etcd-mesos-artifact-'));
  tarball = path.join(directory, 'a tarball.tar.gz');
  await writeFile(tarball, 'bytes');
});
afterEach(() => rm(directory, { recursive: true, force: true }));

test('a tarball at a URI is identified by its hash, and needs no local etcd', async () => {
  const sum = 'ab'.repeat(32);
  const options = optionsOf('--artifact-uri', 'https://x/a.tar.gz', '--artifact-sha256', sum);
  expect(await findEtcdFor(options)).toBeNull();
  const { artifact, name, served } = await prepareMemberArtifact(options, null, BASE);
  expect(artifact).toEqual({ kind: 'uri', uri: 'https://x/a.tar.gz', sha256: sum });
  expect(readPin(name)).toEqual({
    id: `sha256:${sum}`,
    etcd: null,
    source: { from: 'uri', uri: 'https://x/a.tar.gz' },
  });
  expect(served).toEqual([]);
});

describe('a URI with a password', () => {
  const OLD = 'https://ann:hunter2@x/old.tar.gz';
  /** Starts a scheduler. `downloadOf` returns the URI that a member with the given pin is launched with. */
  async function start(uri: string) {
    const options = optionsOf('--artifact-uri', uri, '--artifact-sha256', sha256(uri));
    const member = await prepareMemberArtifact(options, null, BASE);
    const config = { ...member, spec: { ...CONFIG.spec, artifact: member.name, kept: member.kept } };
    const downloadOf = (pin: string): string | null => {
      const artifact = artifactOf(pin, config);
      return artifact.kind === 'uri' ? artifact.uri : null;
    };
    return { ...member, downloadOf };
  }

  test('reaches the agents, but not the cluster record', async () => {
    const { name, downloadOf } = await start(OLD);
    expect(readPin(name).source).toEqual({ from: 'uri', uri: 'https://x/old.tar.gz' });
    expect(downloadOf(name)).toBe(OLD);
  });

  test('is kept in a private file for members that still run it after the option has changed', async () => {
    const { name } = await start(OLD);
    const cache = path.join(directory, 'state/artifacts');
    const files = await Promise.all((await readdir(cache)).map((file) => stat(path.join(cache, file))));
    expect(files.map(({ mode }) => mode & 0o777)).toEqual([0o600]);
    expect((await start('https://bob:other@x/new.tar.gz')).downloadOf(name)).toBe(OLD);
    expect((await start('https://y/new.tar.gz')).downloadOf(name)).toBe(OLD);
  });

  test.for([
    ['https://bob:other@x/new.tar.gz', 'https://bob:other@x/old.tar.gz'],
    ['https://bob:other@y/new.tar.gz', 'https://x/old.tar.gz'],
    ['https://bob:other@x:8443/new.tar.gz', 'https://x/old.tar.gz'],
    ['http://bob:other@x/new.tar.gz', 'https://x/old.tar.gz'],
  ] as const)('is launched by a new scheduler with %s as %s', async ([current, expected]) => {
    const { name } = await start(OLD);
    await rm(path.join(directory, 'state'), { recursive: true, force: true });
    expect((await start(current)).downloadOf(name)).toBe(expected);
  });

  test('is used unchanged if an earlier release stored it in the cluster record', async () => {
    const pin = writePin({ id: tarballId(sha256(OLD)), etcd: null, source: { from: 'uri', uri: OLD } });
    expect((await start('https://bob:other@x/new.tar.gz')).downloadOf(pin)).toBe(OLD);
  });

  test('works with a warning if the state directory cannot keep it', async () => {
    await writeFile(path.join(directory, 'state'), '');
    const { name, downloadOf, warnings } = await start(OLD);
    expect(downloadOf(name)).toBe(OLD);
    expect(warnings).toEqual([expect.not.stringContaining('hunter2')]);
  });
});

test('a local tarball is served with its name and hash', async () => {
  const { artifact, served } = await prepareMemberArtifact(optionsOf('--artifact-file', tarball), null, BASE);
  const [own] = served;
  expect(artifact).toEqual({
    kind: 'uri',
    uri: `${BASE}/v1/artifacts/a%20tarball.tar.gz`,
    sha256: sha256('bytes'),
  });
  expect([own?.name, own?.sizeBytes, own?.sha256]).toEqual(['a tarball.tar.gz', 5, sha256('bytes')]);
  await writeFile(tarball, 'changed while the scheduler runs');
  expect(await new Response(own?.open()).text()).toBe('bytes');
});

test('an earlier tarball is still served after its file was removed', async () => {
  await prepareMemberArtifact(optionsOf('--artifact-file', tarball), null, BASE);
  const next = path.join(directory, 'next.tar.gz');
  await writeFile(next, 'other bytes');
  await rm(tarball);
  const { served, kept } = await prepareMemberArtifact(optionsOf('--artifact-file', next), null, BASE);
  const before = served.find((one) => one.sha256 === sha256('bytes'));
  expect(await new Response(before?.open()).text()).toBe('bytes');
  expect(kept.get(sha256('bytes'))).toBe(`${BASE}/v1/artifacts/${before?.name}`);
  expect(kept.get(sha256('other bytes'))).toBe(`${BASE}/v1/artifacts/next.tar.gz`);

  await writeFile(path.join(directory, 'state/artifacts', before?.name ?? ''), 'by');
  const damaged = await prepareMemberArtifact(optionsOf('--artifact-file', next), null, BASE);
  expect([...damaged.kept.keys()]).toEqual([sha256('other bytes')]);
});

test('the versions of etcd and etcd-mesos are read from the tarball’s manifest', async () => {
  await mkdir(path.join(directory, 'etcd-mesos'));
  await writeFile(path.join(directory, 'etcd-mesos/MANIFEST.json'), '{"version":"0.6.0","etcd":"3.6.12"}');
  const packed = path.join(directory, 'packed.tar.gz');
  await promisify(execFile)('tar', ['-czf', packed, '-C', directory, 'etcd-mesos']);
  const { name, release } = await prepareMemberArtifact(optionsOf('--artifact-file', packed), null, BASE);
  expect([readPin(name).etcd, release]).toEqual(['3.6.12', '0.6.0']);
  const withImage = optionsOf('--artifact-file', packed, '--artifact-image', 'registry.example/etcd-mesos:1');
  expect((await prepareMemberArtifact(withImage, null, BASE)).release).toBeUndefined();
  const options = optionsOf('--artifact-file', tarball, '--artifact-etcd-version', '3.5.30');
  expect(readPin((await prepareMemberArtifact(options, null, BASE)).name).etcd).toBe('3.5.30');
});

test('a tarball with the wrong hash is rejected', async () => {
  const options = optionsOf('--artifact-file', tarball, '--artifact-sha256', sha256('other'));
  await expect(prepareMemberArtifact(options, null, BASE)).rejects.toMatchObject({
    code: 'artifact-unusable',
  });
  const missing = optionsOf('--artifact-file', path.join(directory, 'nothing'));
  await expect(prepareMemberArtifact(missing, null, BASE)).rejects.toMatchObject({
    code: 'artifact-unusable',
  });
});

test('with --artifact=checkout members run the same program as this process', async () => {
  const { artifact, name, served } = await prepareMemberArtifact(
    optionsOf('--artifact', 'checkout'),
    { path: '/usr/bin/etcd', version: '3.5.21', warnings: [] },
    BASE,
  );
  expect(served).toEqual([]);
  expect(readPin(name)).toMatchObject({
    etcd: '3.5.21',
    source: { from: 'checkout', node: process.execPath, etcdBinary: '/usr/bin/etcd' },
  });
  expect(artifact).toMatchObject({ kind: 'checkout', node: process.execPath, etcdBinary: '/usr/bin/etcd' });
  expect(artifact.kind === 'checkout' && artifact.entry).toMatch(/src\/cli\/main\.ts$/);
});
