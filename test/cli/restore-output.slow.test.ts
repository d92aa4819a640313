import { type ExecFileException, execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmod, chown, mkdir, mkdtemp, readdir, rm, stat, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { takeFull } from '../../src/backup/log/full.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { createFakeMember } from '../backup/fake-member.ts';
import { never, sampleArchive } from '../backup/sample-log.ts';
import { PROGRAM } from '../built-program.ts';
import { clock, until } from '../wait.ts';
import { atFirstRename } from './at-rename.ts';
import { runCli } from './run-cli.ts';

const IS_ROOT = process.geteuid?.() === 0;
/** An arbitrary non-root UID. The user does not need to exist. */
const ETCD_USER = 4711;
const ENDS_MS_MAX = 60_000;
const CAN_MOUNT = canMount();

function canMount(): boolean {
  try {
    execFileSync('unshare', ['-m', 'sh', '-c', 'mount -t tmpfs none /mnt'], { stdio: 'ignore' });
    return true;
  } catch {
    return false;
  }
}

describe('restore writes its result', { timeout: ENDS_MS_MAX }, () => {
  let shared = '';
  let archive = '';
  let directory = '';
  beforeAll(async () => {
    shared = await mkdtemp(path.join(tmpdir(), 'etcd-mesos-output-'));
    await chmod(shared, 0o755);
    archive = path.join(shared, 'archive');
    const place = await sampleArchive(await openDirectoryArchiveStore(archive));
    const member = createFakeMember();
    for (const [index, version] of ['3.4.23', '3.5.30'].entries()) {
      member.write(10);
      const client = member.connect('http://m0');
      const status = async () => ({ ...(await client.status(never)), version });
      const then = { ...clock, wallMs: () => 1000 * (index + 1) };
      const from = { ...client, status };
      await takeFull({ ...place, generation: 1, client: from, clock: then, reason: 'test' }, never);
    }
    // Some tests read the archive as another user.
    await promisify(execFile)('chmod', ['-R', 'a+rX', archive]);
    for (const version of ['3.4.23', '3.3.27']) {
      const script = `#!/bin/sh\necho 'etcdutl version: ${version}'\n`;
      await writeFile(path.join(shared, version), script, { mode: 0o755 });
    }
  });
  afterAll(async () => await rm(shared, { recursive: true }));
  beforeEach(async () => {
    directory = await mkdtemp(path.join(shared, 'test-'));
    await chmod(directory, 0o755);
  });
  afterEach(async () => await rm(directory, { recursive: true }));

  const argumentsFor = (target: string): string[] => ['restore', '--archive', archive, '--data-dir', target];
  const restore = async (target: string, ...more: readonly string[]) =>
    await runCli([...argumentsFor(target), ...more], {}, null, ENDS_MS_MAX);
  const namesIn = async (name: string): Promise<string[]> =>
    (await readdir(path.join(directory, name))).toSorted();

  /** Starts a restore and waits until it has written its data. Returns a function that kills the restore. */
  const startSlow = async (target: string): Promise<() => Promise<void>> => {
    const ready = path.join(shared, 'slow.ready');
    await rm(ready, { force: true });
    const hang = `fs.writeFileSync(${JSON.stringify(ready)}, ''); await new Promise(() => setInterval(() => {}, 1000));`;
    const env = { ...process.env, ...atFirstRename(hang) };
    const child = spawn(process.execPath, [PROGRAM, ...argumentsFor(target)], { stdio: 'ignore', env });
    await until('the data to be written', ENDS_MS_MAX, async () => await stat(ready).catch(() => null));
    return async () => {
      child.kill('SIGKILL');
      await once(child, 'exit');
    };
  };

  /** Runs a shell script in its own mount namespace, so that the mounts disappear when the script exits. */
  const runWithMount = async (script: string): Promise<{ code: unknown; output: string }> =>
    await new Promise((resolve) => {
      const environment = { ...process.env, NODE: process.execPath, PROGRAM };
      execFile('unshare', ['-m', 'sh', '-c', script], { cwd: directory, env: environment }, (...result) => {
        const [error, stdout, stderr]: [ExecFileException | null, string, string] = result;
        resolve({ code: error?.code ?? 0, output: stdout + stderr });
      });
    });

  test.runIf(CAN_MOUNT)('into a mounted volume that has lost+found, through a link', async () => {
    await mkdir(path.join(directory, 'volume'));
    await symlink('volume', path.join(directory, 'link'));
    const command = argumentsFor('link').join(' ');
    const { code, output } = await runWithMount(
      `mount -t tmpfs -o size=100m none volume && mkdir volume/lost+found &&
      "$NODE" "$PROGRAM" ${command} && ls -A volume volume/member`,
    );
    expect(output).toContain('volume:\nlost+found\nmember\n\nvolume/member:\nsnap\nwal\n');
    expect(code).toBe(0);
    expect(await namesIn('.')).toEqual(['link', 'volume']);
  });

  test.runIf(CAN_MOUNT)('only if the disk has enough space, which is checked first', async () => {
    await mkdir(path.join(directory, 'volume'));
    const command = argumentsFor('volume').join(' ');
    const { code, output } = await runWithMount(
      `mount -t tmpfs -o size=20m none volume && ls -A volume &&
      "$NODE" "$PROGRAM" ${command}; code=$?; ls -A volume; exit $code`,
    );
    expect(output).toMatch(/volume has 20 MiB free, but the restore may need 6\d MiB\n.*--work-dir/);
    expect(output).not.toContain('reading the full backup');
    expect(code).toBe(1);
  });

  test.runIf(IS_ROOT)('with the owner of an existing directory', async () => {
    const target = path.join(directory, 'data');
    await mkdir(target, { mode: 0o750 });
    await chown(target, ETCD_USER, ETCD_USER);
    expect(await restore(target)).toMatchObject({ code: 0 });
    for (const name of ['.', 'member', 'member/snap', 'member/snap/db']) {
      expect(await stat(path.join(target, name)), name).toMatchObject({ uid: ETCD_USER, gid: ETCD_USER });
    }
    expect((await stat(target)).mode & 0o777).toBe(0o750);
  });

  test.runIf(IS_ROOT)('with the owner of the parent directory, if the directory is new', async () => {
    const home = path.join(directory, 'home');
    await mkdir(home);
    await chown(home, ETCD_USER, ETCD_USER);
    const target = path.join(home, 'default.etcd');
    const { code, stdout } = await restore(target);
    expect([code, stdout]).toEqual([
      0,
      expect.stringContaining(
        `inherits its owner (user ${ETCD_USER}, group ${ETCD_USER}) from the parent directory`,
      ),
    ]);
    for (const name of ['.', 'member', 'member/snap/db']) {
      expect(await stat(path.join(target, name)), name).toMatchObject({ uid: ETCD_USER, gid: ETCD_USER });
    }
  });

  test.runIf(IS_ROOT)('with the owner that --owner sets', async () => {
    const target = path.join(directory, 'data');
    expect(await restore(target, '--owner', `${ETCD_USER}:${ETCD_USER + 1}`)).toMatchObject({ code: 0 });
    for (const name of ['.', 'member/snap/db']) {
      expect(await stat(path.join(target, name)), name).toMatchObject({
        uid: ETCD_USER,
        gid: ETCD_USER + 1,
      });
    }
    for (const [owner, problem] of [
      ['nobody-of-this-name', 'there is no user "nobody-of-this-name"'],
      [':root', 'no user is specified'],
    ] as const) {
      const { code, stderr } = await restore(path.join(directory, 'other'), '--owner', owner);
      expect([code, stderr]).toEqual([2, expect.stringContaining(problem)]);
    }
    expect(await namesIn('.')).toEqual(['data']);
  });

  test.runIf(IS_ROOT)('into a directory whose parent is not writable', async () => {
    const target = path.join(directory, 'data');
    await mkdir(target);
    await chown(target, ETCD_USER, ETCD_USER);
    const child = spawn(process.execPath, [PROGRAM, ...argumentsFor(target)], {
      uid: ETCD_USER,
      gid: ETCD_USER,
      env: { PATH: process.env['PATH'], HOME: '/' },
      stdio: 'ignore',
    });
    expect(await once(child, 'exit')).toEqual([0, null]);
    expect(await namesIn('data')).toEqual(['member']);
  });

  test('never into a directory with data', async () => {
    await mkdir(path.join(directory, 'data/member/wal'), { recursive: true });
    const { code, stderr } = await restore(path.join(directory, 'data'));
    expect([code, stderr]).toEqual([2, expect.stringContaining('data/member already exists')]);
    await symlink('nowhere', path.join(directory, 'link'));
    const dangling = await restore(path.join(directory, 'link'));
    expect([dangling.code, dangling.stderr]).toEqual([
      2,
      expect.stringContaining('link is a link to a missing file'),
    ]);
  });

  test('atomically: a killed restore leaves no data for etcd, and the next restore succeeds', async () => {
    const target = path.join(directory, 'data');
    const end = await startSlow(target);
    // A second restore must not remove the temporary files of the running restore.
    const second = await restore(target);
    expect([second.code, second.stderr]).toEqual([
      2,
      expect.stringContaining('another restore is running in'),
    ]);
    await end();
    expect(await namesIn('data')).toEqual(['.etcd-mesos-restore']);
    expect(await restore(target)).toMatchObject({ code: 0 });
    expect(await namesIn('data')).toEqual(['member']);
    expect(await namesIn('.')).toEqual(['data']);
  });

  test.runIf(IS_ROOT)('with the correct owner even after an earlier restore was killed', async () => {
    await chown(directory, ETCD_USER, ETCD_USER);
    const target = path.join(directory, 'data');
    const end = await startSlow(target);
    await end();
    expect(await restore(target)).toMatchObject({ code: 0 });
    for (const name of ['.', 'member/snap/db']) {
      expect(await stat(path.join(target, name)), name).toMatchObject({ uid: ETCD_USER, gid: ETCD_USER });
    }
  });

  test('next to hidden files, which it keeps', async () => {
    await mkdir(path.join(directory, 'data/.snapshot'), { recursive: true });
    await writeFile(path.join(directory, 'data/.touch'), '');
    expect(await restore(path.join(directory, 'data'))).toMatchObject({ code: 0 });
    expect(await namesIn('data')).toEqual(['.snapshot', '.touch', 'member']);
  });

  test('with its temporary files in --work-dir', async () => {
    const work = path.join(directory, 'work');
    await mkdir(work);
    const target = path.join(directory, 'data');
    expect(await restore(target, '--work-dir', work)).toMatchObject({ code: 0 });
    expect([await namesIn('work'), await namesIn('data')]).toEqual([[], ['member']]);
    const file = path.join(directory, 'etcd.db');
    const snapshot = ['restore', '--archive', archive, '--snapshot-file', file, '--work-dir', work];
    expect(await runCli(snapshot)).toMatchObject({ code: 0 });
    expect(await namesIn('.')).toEqual(['data', 'etcd.db', 'work']);
    const beside = ['--snapshot-file', path.join(work, 'etcd.db'), '--work-dir', `${work}/.`];
    expect(await runCli(['restore', '--archive', archive, ...beside])).toMatchObject({ code: 0 });
    expect(await namesIn('work')).toEqual(['etcd.db']);
  });

  test('from the newest full backup that the etcdutl can read, or reports which etcdutl is needed', async () => {
    const target = path.join(directory, 'data');
    const old = await restore(target, '--etcdutl', path.join(shared, '3.4.23'), '--to', '11');
    expect([old.code, old.stdout]).toEqual([
      0,
      expect.stringContaining('full backup  000000000001000-00000001 at revision 11'),
    ]);
    const older = await restore(
      path.join(directory, 'other'),
      '--etcdutl',
      path.join(shared, '3.3.27'),
      '--to',
      '11',
    );
    expect([older.code, older.stderr]).toEqual([
      7,
      expect.stringMatching(
        /is version 3\.3\.27, but the backup is from etcd 3\.4\.23\n {2}Specify etcdutl 3\.4 or newer/,
      ),
    ]);
  });
});
