import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { hostname, tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { fileSystemWarning } from '../../../src/runtime/state/state-file-system.ts';
import { takeStateLock } from '../../../src/runtime/state/state-lock.ts';

let directory = '';
let lock = '';
let started: ChildProcess[] = [];
beforeEach(async () => {
  directory = await mkdtemp(path.join(tmpdir(), 'etcd-mesos-lock-'));
  lock = path.join(directory, 'lock');
});
afterEach(async () => {
  for (const child of started) child.kill('SIGKILL');
  started = [];
  await rm(directory, { recursive: true });
});

const SOURCE = path.resolve(import.meta.dirname, '../../../src/runtime/state/state-lock.ts');
/** This script takes the lock, starts a child process that outlives the script, and prints the result. */
const SCHEDULER = `
  import { spawn } from 'node:child_process';
  import { takeStateLock } from ${JSON.stringify(SOURCE)};
  try {
    await takeStateLock(process.argv[1]);
    const child = spawn('sleep', ['30'], { stdio: 'ignore' });
    await new Promise((resolve) => child.once('spawn', resolve));
    console.log('taken ' + process.pid + ' ' + child.pid);
    setInterval(() => {}, 1000);
  } catch (error) {
    console.log('refused: ' + error.message);
  }`;

/** Starts another scheduler. If `unshare` arguments are given, it runs in new namespaces, like a container. */
async function scheduler(unshare: readonly string[] = []): Promise<{ child: ChildProcess; answer: string }> {
  const node = [process.execPath, '--input-type=module', '-e', SCHEDULER, lock];
  const [program = '', ...args] = unshare.length === 0 ? node : ['unshare', ...unshare, ...node];
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  started.push(child);
  const [answer] = (await once(child.stdout, 'data')) as [Buffer];
  return { child, answer: answer.toString().trim() };
}

function canUnshare(): boolean {
  try {
    execFileSync('unshare', ['--pid', '--fork', '--mount-proc', '--uts', 'true'], { stdio: 'ignore' });
    return true;
  } catch {
    return false;
  }
}

describe('the lock of a state directory', () => {
  it('works between containers', async (context) => {
    if (!canUnshare()) context.skip('creating a PID namespace requires root');
    const held = await takeStateLock(lock);
    const other = await scheduler(['--pid', '--fork', '--mount-proc', '--uts', '--net', '--ipc', '--mount']);
    expect(other.answer).toBe(
      `refused: the state directory is in use by process ${process.pid} on ${hostname()} (lock ${lock})`,
    );
    await held.release();
  });

  it('is released when its scheduler is killed in a container with another host name', async (context) => {
    if (!canUnshare()) context.skip('changing the host name requires root');
    const node = [process.execPath, '--input-type=module', '-e', SCHEDULER, lock];
    const script = 'hostname container-1; exec "$@"';
    const child = spawn('unshare', ['--uts', 'sh', '-c', script, 'sh', ...node], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    started.push(child);
    expect(String((await once(child.stdout, 'data'))[0])).toMatch(/^taken/);
    expect(await readFile(lock, 'utf8')).toContain('container-1');
    child.kill('SIGKILL');
    await once(child, 'exit');
    await (await takeStateLock(lock)).release();
  });

  it('is released when its scheduler is killed, even if a child process still runs', async () => {
    const { child, answer } = await scheduler();
    const program = Number(answer.split(' ')[2]);
    await expect(takeStateLock(lock)).rejects.toThrow(`process ${child.pid} on`);
    child.kill('SIGKILL');
    await once(child, 'exit');
    await (await takeStateLock(lock)).release();
    expect(process.kill(program, 'SIGKILL')).toBe(true);
  });

  it('allows only one of several schedulers that start together', async () => {
    const tries = await Promise.allSettled(Array.from({ length: 8 }, async () => await takeStateLock(lock)));
    const taken = tries.filter((one) => one.status === 'fulfilled');
    expect(taken).toHaveLength(1);
    await taken[0]?.value.release();
  });

  it('can be taken if its file has invalid content', async () => {
    await writeFile(lock, 'garbage');
    await (await takeStateLock(lock)).release();
  });
});

describe('a file system', () => {
  it.each([
    [0x6969, 'is on NFS'],
    [0xff534d42, 'is on CIFS'],
    [0x794c7630, 'writable layer of a container'],
  ])('of type %i causes a warning', (type, text) => {
    expect(fileSystemWarning(type, '/state')).toContain(text);
  });

  it('of a local disk causes no warning', () => {
    for (const type of [0xef53, 0x58465342, 0x9123683e, 0x01021994])
      expect(fileSystemWarning(type, '/')).toBeNull();
  });
});
