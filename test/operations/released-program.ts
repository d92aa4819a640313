import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';

const run = promisify(execFile);
const ROOT = resolve(import.meta.dirname, '../..');

/**
 * The last commit of the latest release: record schema 3, supervisor protocol 2, archive log 1. After a
 * release, set this to its last commit, and remove the code in `src/protocol/` that only older releases need.
 */
export const RELEASE = '8230d150861ea55675c4236ef5ea86d3b40b6e99';

/**
 * Builds the latest release from the Git history, caches the build in `.cache/`, and returns its entry script. Returns
 * `null` if the history does not contain the release, for example in a shallow clone.
 */
export async function releasedProgram(): Promise<string | null> {
  const directory = join(ROOT, `.cache/release-${RELEASE}`);
  if (!existsSync(directory) && !(await extractTo(directory))) return null;
  // The build script does nothing if its output is up to date.
  await run(process.execPath, [join(directory, 'scripts/build.ts')]);
  return join(directory, 'dist/etcd-mesos.js');
}

async function extractTo(directory: string): Promise<boolean> {
  const git = async (...args: readonly string[]) => await run('git', ['-C', ROOT, ...args]);
  const isKnown = await git('cat-file', '-e', `${RELEASE}^{commit}`).then(
    () => true,
    () => false,
  );
  if (!isKnown) return false;
  mkdirSync(join(ROOT, '.cache'), { recursive: true });
  // Extract under a temporary name, so that an interruption leaves no incomplete folder.
  const draft = mkdtempSync(`${directory}-`);
  try {
    const archive = join(draft, 'sources.tar');
    await git('archive', '--output', archive, RELEASE);
    await run('tar', ['-x', '-f', archive, '-C', draft]);
    rmSync(archive);
    symlinkSync(join(ROOT, 'node_modules'), join(draft, 'node_modules'));
    renameSync(draft, directory);
  } catch (error) {
    rmSync(draft, { recursive: true, force: true });
    throw error;
  }
  return true;
}
