import { execFile, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import {
  appendFile,
  chmod,
  copyFile,
  mkdir,
  mkdtemp,
  readdir,
  rm,
  symlink,
  truncate,
  writeFile,
} from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, describe, expect, type TestContext, test } from 'vitest';
import { quote } from '../../../src/base/shell-quote.ts';
import type { TarballArtifact, VolumeCopy } from '../../../src/framework/config.ts';
import {
  type MixedArtifact,
  mixedCommandOf,
  tarballCommandOf,
} from '../../../src/framework/tasks/tarball-command.ts';
import { writePin } from '../../../src/protocol/artifact-pin.ts';
import type { Seat } from '../../../src/protocol/record/seat.ts';
import { buildArtifact } from '../../../src/runtime/artifact/artifact.ts';
import { PROGRAM } from '../../built-program.ts';
import { findProgram, skipUnless } from '../../needs.ts';
import { fakeParts, writeScript } from '../../runtime/artifact/fake-parts.ts';
import { HAS_SECCOMP, UNDER_SECCOMP } from '../../seccomp.ts';
import { openSmallDisk, type SmallDisk } from '../../small-disk.ts';
import { until } from '../../wait.ts';
import { seat } from '../fixtures.ts';

type Tarball = TarballArtifact & { readonly filesSha256: string | undefined };

const run = promisify(execFile);
const NEW_SEAT: Seat = { ...seat(), data: null, resources: { cpus: 1, memMb: 2048, diskMb: 6656 } };
const USED_SEAT: Seat = {
  ...NEW_SEAT,
  data: { epoch: 1, attempt: 1, started: true, memberId: 'a', floor: null },
};
const REPORT_PLACE = 'if [ -L etcd-mesos ]; then echo volume; else echo sandbox; fi';

let top = '';
let volume = '';
let sandboxes = '';
let sandbox = '';
let disk: SmallDisk | null = null;
beforeEach(async () => {
  top = await mkdtemp(join(tmpdir(), 'etcd-mesos task-'));
  sandboxes = top;
  volume = join(top, 'volume');
  await mkdir(volume);
});
afterEach(async () => {
  await disk?.close();
  disk = null;
  await rm(top, { recursive: true, force: true, maxRetries: 5 });
});
const inProgram = (name: string): string => join(volume, 'etcd-mesos-program', name);

async function tarball({
  supervisor = REPORT_PLACE,
  chunk = 'one.js',
  isCompressed = false,
  etcd = '3.5.30',
} = {}): Promise<Tarball> {
  const parts = await fakeParts(await mkdtemp(join(top, 'parts-')), supervisor);
  await writeScript(parts.etcd, `echo 'etcd Version: ${etcd}'`);
  await writeFile(join(parts.code, 'chunks', chunk), randomBytes(2 ** 20));
  const { path, sha256, filesSha256 } = await buildArtifact({
    cacheDirectory: join(top, 'cache'),
    ...parts,
    isCompressed,
  });
  return { kind: 'uri', uri: path, sha256, filesSha256 };
}

/** Prepares a new sandbox as an agent does, and returns the task's script. */
async function prepare(artifact: Tarball | VolumeCopy | MixedArtifact, on: Seat): Promise<string> {
  const pin = writePin({
    id: 'tarball',
    etcd: null,
    source: { from: 'scheduler' },
    filesSha256: artifact.kind === 'mixed' ? undefined : artifact.filesSha256,
  });
  const { uris = [], value = '' } =
    artifact.kind === 'mixed'
      ? mixedCommandOf(artifact, '--option')
      : tarballCommandOf(artifact, { ...on, pinned: { ...on.pinned, artifact: pin } }, '--option');
  sandbox = await mkdtemp(join(sandboxes, 'sandbox-'));
  await symlink(volume, join(sandbox, 'etcd-volume'));
  for (const uri of uris) await copyFile(uri.value, join(sandbox, uri.output_file ?? ''));
  return value;
}

async function launch(
  artifact: Tarball | VolumeCopy | MixedArtifact,
  on = NEW_SEAT,
  shell = 'sh',
): Promise<string> {
  const script = await prepare(artifact, on);
  const env = { PATH: `${top}:${process.env['PATH']}`, LANG: 'C.UTF-8' };
  return (await run(shell, ['-c', script], { cwd: sandbox, env })).stdout.trim();
}
const relaunch = ({ filesSha256 = '' }: Tarball, shell = 'sh') =>
  launch({ kind: 'volume', filesSha256 }, USED_SEAT, shell);

async function installed(): Promise<Tarball> {
  const artifact = await tarball();
  await launch(artifact);
  await writeFile(join(volume, 'volume.json'), '{}');
  return artifact;
}

async function mount({ skip }: TestContext, size: Parameters<typeof openSmallDisk>[1]): Promise<string> {
  disk = (await openSmallDisk(top, size)) ?? skip('mounting needs root');
  return disk.path;
}

describe('the program on the volume', () => {
  test('starts the supervisor', async () => {
    expect(await launch(await tarball({ supervisor: 'echo "$@"' }))).toBe(
      '--option ./etcd-mesos/lib/etcd-mesos.js run-member',
    );
  });

  test.for([
    { shell: 'sh', hasOpenssl: true, isCompressed: false },
    { shell: 'sh', hasOpenssl: false, isCompressed: true },
    { shell: 'bash', hasOpenssl: true, isCompressed: true },
  ])('is relaunched without the tarball: %o', async ({ shell, hasOpenssl, isCompressed }, { skip }) => {
    if (findProgram(shell) === null) skip(`${shell} is not installed`);
    if (!hasOpenssl) await writeScript(join(top, 'openssl'), 'exit 127');
    const artifact = await tarball({ isCompressed });
    expect(await launch(artifact, NEW_SEAT, shell)).toBe('volume');
    await rm(artifact.uri);
    await mkdir(inProgram('lib/.compile-cache'));
    await writeFile(inProgram('lib/.compile-cache/entry'), 'code');
    expect(await relaunch(artifact, shell)).toBe('volume');
  });

  test.for<[string, () => Promise<unknown>]>([
    ['a changed binary', () => appendFile(inProgram('bin/node'), '#')],
    ['a truncated chunk', () => truncate(inProgram('lib/chunks/one.js'), 1000)],
    ['a changed manifest', () => appendFile(inProgram('MANIFEST.json'), ' ')],
    ['a missing file', () => rm(inProgram('bin/etcdctl'))],
    ['an added file', () => writeFile(inProgram('lib/chunks/package.json'), '{}')],
    ['a lost permission', () => chmod(inProgram('bin/etcd'), 0o644)],
    ['a missing directory', () => rm(inProgram(''), { recursive: true })],
    ['an empty directory', () => rm(inProgram(''), { recursive: true }).then(() => mkdir(inProgram('')))],
  ])('is not run, but downloaded again, after %s', async ([, damage]) => {
    const artifact = await installed();
    await damage();
    await expect(relaunch(artifact)).rejects.toMatchObject({ code: 11, stdout: '' });
    expect(await launch(artifact, USED_SEAT)).toBe('volume');
    expect(await relaunch(artifact)).toBe('volume');
  });

  test('is replaced by an update', async () => {
    await installed();
    expect(await launch(await tarball({ chunk: 'two.js' }), USED_SEAT)).toBe('volume');
    expect(await readdir(inProgram('lib/chunks'))).toEqual(['main.js', 'two.js']);
    expect(await readdir(volume)).toEqual(['etcd-mesos-program', 'volume.json']);
  });

  test('is removed by a rollback to a release that runs from the sandbox', async () => {
    await installed();
    expect(await launch({ ...(await tarball()), filesSha256: undefined }, USED_SEAT)).toBe('sandbox');
    expect(await readdir(volume)).toEqual(['volume.json']);
  });

  test('survives a download with the wrong checksum, which is not run', async () => {
    const artifact = await installed();
    await expect(launch({ ...artifact, sha256: 'a'.repeat(64) }, USED_SEAT)).rejects.toMatchObject({
      code: 9,
      stderr: expect.stringContaining('checksum mismatch'),
      stdout: '',
    });
    expect(await readdir(sandbox)).toEqual(['etcd-volume']);
    expect(await relaunch(artifact)).toBe('volume');
  });

  test('is used on a nearly full disk that also holds the sandbox', async (context) => {
    sandboxes = await mount(context, { sizeBytes: 2 ** 22 });
    volume = await mkdtemp(join(sandboxes, 'volume-'));
    expect(await launch(await tarball())).toBe('volume');
  });

  test('starts although the volume has filled up', async (context) => {
    volume = await mount(context, { sizeBytes: 2 ** 30 });
    const artifact = await installed();
    await run('mount', ['-o', 'remount,size=2m', volume]);
    await expect(writeFile(join(volume, 'filler'), Buffer.alloc(2 ** 21))).rejects.toThrow('ENOSPC');
    expect(await relaunch(artifact)).toBe('volume');
  });
});

describe('under the seccomp profile of DC/OS', () => {
  /** A shell's `test -x` succeeds only behind the shim. */
  const supervisor = `[ -x /bin/sh ] && ${REPORT_PLACE}`;
  const confined = (shell: string) =>
    writeScript(join(top, 'confined'), `exec ${UNDER_SECCOMP.map(quote).join(' ')} ${shell} "$@"`);
  beforeEach((context) => skipUnless(context, ...HAS_SECCOMP));

  test.for(['sh', 'bash'])('%s launches and relaunches the program from the volume', async (name) => {
    const [artifact, shell] = [await tarball({ supervisor }), await confined(name)];
    expect(await launch(artifact, NEW_SEAT, shell)).toBe('volume');
    expect(await relaunch(artifact, shell)).toBe('volume');
  });

  test('a checkout runs', async () => {
    const node = await writeScript(join(top, 'installed node'), supervisor);
    const checkout = { kind: 'checkout', node, entry: PROGRAM, etcdBinary: 'etcd' } as const;
    const mixed = { kind: 'mixed', supervisor: checkout, etcd: await tarball() } as const;
    expect(await launch(mixed, NEW_SEAT, await confined('sh'))).toBe('sandbox');
  });
});

test('the tarball of an earlier release, which has no seccomp shim, still runs', async () => {
  const uri = join(top, 'earlier.tar');
  await run('tar', ['-xf', (await tarball()).uri, '--exclude=seccomp-shim'], { cwd: top });
  await run('tar', ['-cf', uri, 'etcd-mesos'], { cwd: top });
  const sha256 = (await run('sha256sum', [uri])).stdout.slice(0, 64);
  expect(await launch({ kind: 'uri', uri, sha256, filesSha256: undefined })).toBe('sandbox');
});

describe('the program runs from the sandbox, and the volume stays empty,', () => {
  test.for([
    ['is nearly full', { sizeBytes: 2 ** 26 }, 'rw'],
    ['fills up while the tarball is unpacked', { sizeBytes: 2 ** 30, inodes: 5 }, 'rw'],
    ['is mounted with noexec', { sizeBytes: 2 ** 30 }, 'noexec'],
    ['is read-only', { sizeBytes: 2 ** 30 }, 'ro'],
  ] as const)('if the volume %s', async ([, size, option], context) => {
    volume = await mount(context, size);
    await run('mount', ['-o', `remount,${option}`, volume]);
    expect(await launch(await tarball())).toBe('sandbox');
    expect(await readdir(volume)).toEqual([]);
  });

  const smallQuota = { ...NEW_SEAT.pinned, etcd: { ...NEW_SEAT.pinned.etcd, quotaBytes: 16 * 2 ** 20 } };
  test.for<[string, Seat]>([
    ['the volume’s disk is not mounted', USED_SEAT],
    [
      'etcd may need the space',
      { ...NEW_SEAT, pinned: smallQuota, resources: { cpus: 1, memMb: 256, diskMb: 560 } },
    ],
    ['the data is in the sandbox too', { ...NEW_SEAT, storage: 'sandbox' }],
  ])('if %s', async ([, on]) => {
    expect(await launch(await tarball(), on)).toBe('sandbox');
    expect(await readdir(volume)).toEqual([]);
  });
});

describe('a supervisor with the etcd of another tarball', () => {
  const supervisor = 'echo new; etcd-mesos/bin/etcd';
  const old = () => tarball({ supervisor: 'echo old', etcd: '3.4.37', isCompressed: true });

  test('runs from its own tarball or from a checkout', async () => {
    const node = join(top, 'installed node');
    await writeScript(node, supervisor);
    const checkout = { kind: 'checkout', node, entry: 'main.js', etcdBinary: 'etcd' } as const;
    for (const current of [await tarball({ supervisor }), checkout]) {
      expect(await launch({ kind: 'mixed', supervisor: current, etcd: await old() })).toBe(
        'new\netcd Version: 3.4.37',
      );
      expect(await readdir(sandbox)).toEqual(['etcd-volume']);
    }
  });

  test.for(['supervisor', 'etcd'] as const)(
    'does not run if the checksum for the %s is wrong',
    async (part) => {
      const both = { supervisor: await tarball({ supervisor }), etcd: await old() };
      const damaged = { ...both[part], sha256: 'a'.repeat(64) };
      await expect(launch({ kind: 'mixed', ...both, [part]: damaged })).rejects.toMatchObject({
        code: 9,
        stdout: '',
      });
      expect(await readdir(sandbox)).toEqual(['etcd-volume']);
    },
  );
});

describe('the sandbox is cleaned up', () => {
  const isClean = async () => (await readdir(sandbox)).join() === 'etcd-volume';

  test.for(['SIGTERM', 'SIGKILL'] as const)('when the task ends by %s', async (signal) => {
    const script = await prepare(await tarball({ supervisor: 'exec sleep 60' }), USED_SEAT);
    const task = spawn('sh', ['-c', script], { cwd: sandbox, detached: true, stdio: 'ignore' });
    await until(
      'the program to run',
      10_000,
      async () => !(await readdir(sandbox)).includes('etcd-mesos.tar'),
    );
    expect(await readdir(sandbox)).toContain('etcd-mesos');
    // Like Mesos, send SIGTERM to every process in the task.
    process.kill(-(task.pid ?? Number.NaN), signal === 'SIGTERM' ? signal : 0);
    task.kill(signal);
    await until('the program to be removed', 10_000, isClean);
  });

  test('when the program cannot run', async () => {
    const artifact = await tarball({ supervisor: 'exec /no/such/interpreter' });
    await expect(launch(artifact, USED_SEAT)).rejects.toMatchObject({ code: 127 });
    await until('the program to be removed', 10_000, isClean);
  });

  test('when its disk is too full to unpack the tarball', async (context) => {
    sandboxes = await mount(context, { sizeBytes: 1.5 * 2 ** 20 });
    await expect(launch(await tarball(), USED_SEAT)).rejects.toMatchObject({ code: 12 });
    await until('the files to be removed', 10_000, isClean);
  });
});
