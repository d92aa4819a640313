import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import type { TestContext } from 'vitest';
import { skipUnless, skipWithout } from '../needs.ts';

const run = promisify(execFile);
const ROOT = resolve(import.meta.dirname, '../..');

export interface Release {
  /** The number in CHANGELOG.md. */
  readonly name: string;
  readonly commit: string;
}

/** The last release whose scheduler creates an open cluster by default. */
export const OPEN_BY_DEFAULT: Release = {
  name: '0.9',
  commit: '5ad17f0c',
};
/** The last release whose `init` runs the members as `nobody`. */
export const SHARED_USER_BY_DEFAULT: Release = { name: '0.10', commit: 'df28e3f3' };
/** The release that an upgrade comes from. */
export const LAST_RELEASE: Release = { name: '0.9', commit: '5ad17f0c' };

/** Builds a release and returns its entry script. */
export async function releasedProgram(context: TestContext, release: Release): Promise<string> {
  const directory = await releasedSources(context, release);
  // The build script does nothing if its output is up to date. Another test file may be building it now.
  await run('flock', [directory, process.execPath, join(directory, 'scripts/build.ts')]);
  return join(directory, 'dist/etcd-mesos.js');
}

/** Extracts a release from the Git history into `.cache/`. Skips the test without it, as in a shallow clone. */
export async function releasedSources(context: TestContext, { name, commit }: Release): Promise<string> {
  const directory = join(ROOT, `.cache/release-${commit}`);
  if (existsSync(directory)) return directory;
  skipWithout(context, 'git', 'tar');
  const git = async (...args: readonly string[]) => await run('git', ['-C', ROOT, ...args]);
  const isKnown = await git('cat-file', '-e', `${commit}^{commit}`).then(
    () => true,
    () => false,
  );
  skipUnless(context, isKnown, `release ${name} is not in the Git history; run git fetch --unshallow`);
  mkdirSync(join(ROOT, '.cache'), { recursive: true });
  // Extract under a temporary name, so that an interruption leaves no incomplete folder.
  const draft = mkdtempSync(`${directory}-`);
  try {
    const archive = join(draft, 'sources.tar');
    await git('archive', '--output', archive, commit);
    await run('tar', ['-x', '-f', archive, '-C', draft]);
    rmSync(archive);
    symlinkSync(join(ROOT, 'node_modules'), join(draft, 'node_modules'));
    renameSync(draft, directory);
  } catch (error) {
    rmSync(draft, { recursive: true, force: true });
    // Another test file may have been faster.
    if (!existsSync(directory)) throw error;
  }
  return directory;
}
