import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { chmod, mkdir, mkdtemp, readdir, readFile, rm, utimes, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { buffer } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { buildArtifact, streamedArtifact } from '../../../src/runtime/artifact/artifact.ts';
import { readContents } from '../../../src/runtime/artifact/artifact-contents.ts';
import { readManifest } from '../../../src/runtime/artifact/manifest.ts';
import { packPlain } from '../../../src/runtime/artifact/pack.ts';
import { openSmallDisk } from '../../small-disk.ts';
import { fakeParts, writeScript } from './fake-parts.ts';

const run = promisify(execFile);

let folder = '';
let parts = { node: '', etcd: '', etcdctl: '', code: '' };
beforeEach(async () => {
  folder = await mkdtemp(path.join(tmpdir(), 'artifact-test-'));
  parts = await fakeParts(folder);
});
afterEach(() => rm(folder, { recursive: true, force: true }));

const program = (name: string, body: string) => writeScript(path.join(folder, name), body);
const cache = (name: string): string => path.join(folder, name);

it('a tarball without a file has the name and the bytes of a packed one, at each download', async () => {
  await writeFile(path.join(parts.code, 'chunks/large.js'), randomBytes(3 * 2 ** 20));
  const packed = await buildArtifact({ cacheDirectory: cache('a'), ...parts });
  const { open, ...streamed } = await streamedArtifact(parts);
  expect(streamed).toEqual({ ...packed, path: path.basename(packed.path) });
  const downloads = await Promise.all([open(), open()].map((body) => buffer(body)));
  const bytes = await readFile(packed.path);
  expect(downloads.map((download) => bytes.equals(download))).toEqual([true, true]);
});

describe('buildArtifact', () => {
  it('reports a directory that cannot be used', async () => {
    await writeFile(cache('taken'), '');
    await expect(buildArtifact({ cacheDirectory: cache('taken/artifacts'), ...parts })).rejects.toMatchObject(
      {
        code: 'pack-failed',
        hint: expect.stringContaining('--state-dir') as string,
      },
    );
  });

  it('packs programs, code and a manifest into one folder', async () => {
    const artifact = await buildArtifact({ cacheDirectory: cache('a'), ...parts });
    expect(path.basename(artifact.path)).toBe(`etcd-mesos-1.2.3-${artifact.sha256.slice(0, 16)}.tar`);
    expect(artifact).toMatchObject({ etcdVersion: '3.6.12', nodeVersion: 'v24.21.0', build: 'abc' });
    const { stdout: sum } = await run('sha256sum', [artifact.path]);
    expect(sum.slice(0, 64)).toBe(artifact.sha256);
    const { stdout: names } = await run('tar', ['-tf', artifact.path]);
    expect(names.trim().split('\n')).toEqual([
      'etcd-mesos/',
      'etcd-mesos/bin/',
      'etcd-mesos/bin/etcd',
      'etcd-mesos/bin/etcdctl',
      'etcd-mesos/bin/node',
      'etcd-mesos/bin/seccomp-shim',
      'etcd-mesos/lib/',
      'etcd-mesos/lib/chunks/',
      'etcd-mesos/lib/chunks/main.js',
      'etcd-mesos/lib/etcd-mesos.js',
      'etcd-mesos/lib/package.json',
      'etcd-mesos/MANIFEST.json',
    ]);
  });

  it('writes the hash of each file to the manifest', async () => {
    const artifact = await buildArtifact({ cacheDirectory: cache('a'), ...parts });
    await run('tar', ['-xf', artifact.path, '-C', folder]);
    const top = path.join(folder, 'etcd-mesos');
    const manifest = JSON.parse(await readFile(path.join(top, 'MANIFEST.json'), 'utf8'));
    expect(manifest.files).toHaveLength(7);
    for (const file of manifest.files) {
      const { stdout: sum } = await run('sha256sum', [path.join(top, file.path)]);
      expect(sum.slice(0, 64)).toBe(file.sha256);
    }
  });

  it('packs the same files with and without compression', async () => {
    await writeFile(path.join(parts.code, 'chunks/main.js'), randomBytes(5 * 2 ** 20 + 1));
    const plain = await buildArtifact({ cacheDirectory: cache('a'), ...parts });
    const small = await buildArtifact({ cacheDirectory: cache('a'), ...parts, isCompressed: true });
    await run('tar', ['-xf', plain.path, '-C', folder]);
    await run('tar', ['-xzf', small.path, '-C', cache('a')]);
    await run('diff', ['-r', cache('etcd-mesos'), cache('a/etcd-mesos')]);
    await run('cmp', [cache('etcd-mesos/lib/chunks/main.js'), path.join(parts.code, 'chunks/main.js')]);
    for (const tarball of [plain, small]) {
      expect(await readManifest(tarball.path)).toEqual({
        version: '1.2.3',
        etcdVersion: '3.6.12',
        filesSha256: plain.filesSha256,
      });
    }
  });

  it.for([false, true])(
    'reports a full disk and leaves no files (compressed: %s)',
    async (isCompressed, { skip }) => {
      const disk = (await openSmallDisk(folder, { sizeBytes: 2 ** 20 })) ?? skip('mounting needs root');
      try {
        await writeFile(path.join(parts.code, 'chunks/main.js'), randomBytes(8 * 2 ** 20));
        await expect(
          buildArtifact({ cacheDirectory: disk.path, ...parts, isCompressed }),
        ).rejects.toMatchObject({
          code: 'pack-failed',
          cause: { code: 'ENOSPC' },
        });
        expect(await readdir(disk.path)).toEqual([]);
      } finally {
        await disk.close();
      }
    },
  );

  it('notices a binary that is replaced after its version was read', async () => {
    const contents = await readContents(parts);
    await program('etcd', 'echo "etcd Version: 3.7.0"');
    await expect(packPlain(contents, cache('out'))).rejects.toMatchObject({ code: 'changed' });
  });

  it('produces identical tarballs for identical contents', async () => {
    const first = await buildArtifact({ cacheDirectory: cache('a'), ...parts });
    await chmod(path.join(parts.code, 'chunks/main.js'), 0o600);
    await rm(path.join(parts.code, 'etcd-mesos.js'));
    await writeFile(path.join(parts.code, 'etcd-mesos.js'), 'entry', { mode: 0o755 });
    const second = await buildArtifact({ cacheDirectory: cache('b'), ...parts });
    expect(second.sha256).toBe(first.sha256);
    expect(await readFile(second.path)).toEqual(await readFile(first.path));
  });

  it('reuses a tarball with the same contents', async () => {
    const first = await buildArtifact({ cacheDirectory: cache('a'), ...parts });
    const before = await readdir(cache('a'));
    expect(await buildArtifact({ cacheDirectory: cache('a'), ...parts })).toEqual(first);
    expect(await readdir(cache('a'))).toEqual(before);
    expect(before).toHaveLength(2);
  });

  it('leaves no files when it is aborted', async () => {
    const signal = AbortSignal.abort();
    await expect(buildArtifact({ cacheDirectory: cache('a'), ...parts, signal })).rejects.toThrow();
    expect(await readdir(cache('a'))).toEqual([]);
  });

  it('removes temporary files of killed processes, but not of running ones', async () => {
    await mkdir(path.join(cache('a'), 'staging-old'), { recursive: true });
    await mkdir(path.join(cache('a'), 'staging-new'));
    await utimes(path.join(cache('a'), 'staging-old'), 1, 1);
    await buildArtifact({ cacheDirectory: cache('a'), ...parts });
    const staged = (await readdir(cache('a'))).filter((name) => name.startsWith('staging-'));
    expect(staged).toEqual(['staging-new']);
  });

  it('keeps the old tarball when the contents change', async () => {
    const first = await buildArtifact({ cacheDirectory: cache('a'), ...parts });
    await writeFile(path.join(parts.code, 'chunks/main.js'), 'another chunk');
    const second = await buildArtifact({ cacheDirectory: cache('a'), ...parts });
    expect(second.sha256).not.toBe(first.sha256);
    expect(await readdir(cache('a'))).toContain(path.basename(first.path));
  });

  it('packs again if the cached tarball is damaged', async () => {
    const first = await buildArtifact({ cacheDirectory: cache('a'), ...parts });
    await writeFile(first.path, 'damaged');
    const second = await buildArtifact({ cacheDirectory: cache('a'), ...parts });
    expect(second).toEqual(first);
    const { stdout: sum } = await run('sha256sum', [second.path]);
    expect(sum.slice(0, 64)).toBe(first.sha256);
  });
});

describe('buildArtifact rejects', () => {
  it.for([
    {
      what: 'a folder without a build',
      change: () => rm(parts.code, { recursive: true }),
      code: 'code-missing',
    },
    { what: 'a missing program', change: () => rm(parts.etcd), code: 'program-missing' },
    {
      what: 'a program that fails',
      change: () => program('etcdctl', 'exit 3'),
      code: 'program-unsuitable',
    },
    {
      what: 'a Node.js binary that needs a shared library',
      change: () => program('node', `echo '["v24.21.0",true]'`),
      code: 'program-unsuitable',
    },
    {
      what: 'a Node.js version that is too old',
      change: () => program('node', `echo '["v20.20.2",false]'`),
      code: 'program-unsuitable',
    },
    {
      what: 'an etcd that is not supported',
      change: () => program('etcd', 'echo "etcd Version: 3.3.27"'),
      code: 'program-unsuitable',
    },
    {
      what: 'a program that is not etcd',
      change: () => program('etcd', 'echo hello'),
      code: 'unparsable',
    },
  ])('$what', async ({ change, code }) => {
    await change();
    await expect(buildArtifact({ cacheDirectory: cache('a'), ...parts })).rejects.toMatchObject({
      code,
      hint: expect.stringMatching(/\w/),
    });
    expect(await readdir(cache('a'))).toEqual([]);
  });
});
