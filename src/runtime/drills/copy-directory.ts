import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { lstat, mkdir, mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { finished } from 'node:stream/promises';
import { killUntilGone, ownerOf, sendSignal, writeOwner } from '../../local/containers/process-table.ts';
import { markedProcesses } from '../../local/containers/reaper.ts';
import { createSystemClock } from '../machine/clock.ts';
import { notWritable } from '../machine/local-work-directory.ts';
import { thisProgram } from '../trial/start-local-cluster.ts';
import { isUsedInOtherScope, keepScope } from './copy-scope.ts';

/*
 * A copy holds the operator's data, so nothing of it may stay behind. The command removes it. If the command is killed,
 * a sweeper process does. If that is killed too, the next drill in the same place does.
 */

/** A directory that only this user can enter. */
export interface CopyDirectory {
  readonly path: string;
  /** All that the copy's processes inherit. It holds no option and no credential. */
  readonly environment: NodeJS.ProcessEnv;
  /** Kills every process that was started with {@link environment}, and removes the directory. */
  remove(): Promise<void>;
}

const PREFIX = 'etcd-mesos-drill-';
const NAME = new RegExp(`^${PREFIX}[A-Za-z0-9]{6}$`);
const OWNER_FILE = 'owner.json';
const PAUSE_MS = 10;

/** The copy's processes are recognized by their TMPDIR, which tasks inherit too. */
const temporaryIn = (directory: string): string => path.join(directory, 'tmp');

/** @param within the parent directory. Rejects with a `RestoreError` if it is not writable. */
export async function openCopyDirectory(within: string = tmpdir()): Promise<CopyDirectory> {
  for (const earlier of await copiesIn(within)) if (ownerIn(earlier) === null) await sweep(earlier);
  const directory = await mkdtemp(path.resolve(within, PREFIX)).catch((cause: unknown) => {
    throw notWritable(within, cause);
  });
  const { PATH } = process.env;
  const sweeper = startSweeper(directory);
  let releaseScope: (() => void) | undefined;
  const remove = async (): Promise<void> => {
    releaseScope?.();
    await sweep(directory);
    await stop(sweeper);
  };
  try {
    releaseScope = await keepScope(directory);
    writeOwner(path.join(directory, OWNER_FILE));
    await mkdir(temporaryIn(directory));
  } catch (cause) {
    await remove();
    throw notWritable(within, cause);
  }
  return { path: directory, environment: { PATH, HOME: directory, TMPDIR: temporaryIn(directory) }, remove };
}

/** Interrupts this user's drills on copies in that directory, as Ctrl-C would. Returns how many there were. */
export async function abortCopies(within: string = tmpdir()): Promise<number> {
  let count = 0;
  for (const directory of await copiesIn(within)) {
    const owner = ownerIn(directory);
    if (owner === null) await sweep(directory);
    else if (sendSignal(owner.pid, 'SIGINT')) count += 1;
  }
  return count;
}

/** Runs `etcd-mesos local sweeper`. Standard input ends when the command that started it exits. */
export async function runSweeper({ directory }: { readonly directory: string }): Promise<void> {
  await finished(process.stdin.resume()).catch(() => undefined);
  if (await isOwnCopy(directory)) await sweep(directory);
}

function startSweeper(directory: string): ChildProcess {
  const [command, ...first] = thisProgram();
  const child = spawn(command, [...first, 'local', 'sweeper', '--directory', directory], {
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
    env: {},
  });
  child.on('error', () => undefined);
  child.unref();
  return child;
}

async function stop(sweeper: ChildProcess): Promise<void> {
  sweeper.ref();
  if (sweeper.kill('SIGKILL')) await once(sweeper, 'exit');
}

async function sweep(directory: string): Promise<void> {
  const clock = createSystemClock();
  // The process table reads environments byte by byte.
  const mark = Buffer.from(temporaryIn(directory)).toString('latin1');
  await killUntilGone(
    (table) => markedProcesses(table, 'TMPDIR', mark),
    () => clock.sleep(PAUSE_MS),
  );
  // The owner file goes last, so that the next drill recognizes what an interrupted sweep has left.
  const names = (await readdir(directory).catch(() => [])).filter((name) => name !== OWNER_FILE);
  for (const target of [...names.map((name) => path.join(directory, name)), directory]) {
    await rm(target, { recursive: true, force: true, maxRetries: 5, retryDelay: 100 });
  }
}

const ownerIn = (directory: string) => ownerOf(path.join(directory, OWNER_FILE));

async function copiesIn(within: string): Promise<readonly string[]> {
  const found: string[] = [];
  for (const name of await readdir(within).catch(() => [])) {
    const directory = path.resolve(within, name);
    if (!(await isOwnCopy(directory))) continue;
    // A copy that is being made has no owner yet.
    const owner = await lstat(path.join(directory, OWNER_FILE)).catch(() => null);
    if (owner === null || owner.size === 0) continue;

    if (!(await isUsedInOtherScope(directory))) found.push(directory);
  }
  return found;
}

async function isOwnCopy(directory: string): Promise<boolean> {
  if (!NAME.test(path.basename(directory))) return false;
  const found = await lstat(directory).catch(() => null);
  return found?.isDirectory() === true && found.uid === process.geteuid?.();
}
