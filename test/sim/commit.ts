import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';

/** Seeds that are derived from a commit, so that each commit tries new ones. */
export interface CommitSeeds {
  /** The commit ID, or {@link NO_COMMIT}. */
  readonly commit: string;
  readonly seeds: readonly number[];
}

/** Used instead of a commit ID if there is no git or no repository. */
export const NO_COMMIT = 'no commit';

export function commitSeeds(commit: string, count: number): CommitSeeds {
  const seeds = Array.from({ length: count }, (_, index) =>
    createHash('sha256').update(`${commit} ${index}`).digest().readUInt32BE(0),
  );
  return { commit, seeds };
}

/** The ID of the commit that is checked out in this directory. */
export function commitOf(directory: string): string {
  try {
    const answer = execFileSync('git', ['rev-parse', 'HEAD'], {
      cwd: directory,
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    return answer.trim();
  } catch {
    return NO_COMMIT;
  }
}

/** Returns the items in their cyclic order, beginning with the one that the seed chooses. */
export function rotated<T>(items: readonly T[], seed: number): readonly T[] {
  const first = seed % items.length;
  return [...items.slice(first), ...items.slice(0, first)];
}
