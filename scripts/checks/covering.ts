import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { filesOf, ownerOf, SUITES, type Suite } from '../../test/suites.ts';
import { type ProjectFile, projectRoot, readProject } from '../../test/tidy/project-files.ts';
import { importsOf } from '../../test/tidy/structure.ts';

/*
 * Finds the long tests that a change can affect. Scenarios start the built program, so their imports say little about
 * src/. There, each suite declares what it covers. Elsewhere, a test depends on what it imports or names.
 */

export interface Covering {
  /** The suite's test files that have to run. */
  readonly tests: readonly string[];
  /** The changed files that they cover. */
  readonly changes: readonly string[];
}

/** These decide what every test runs, or runs with. */
const FOUNDATIONS = ['package-lock.json', 'scripts/build.ts', 'test/scenario-etcd.ts', 'docker/etcd/go.mod'];
const LONG_SUITES = SUITES.filter(({ tier }) => tier === 'long');

/**
 * Returns the files that differ from the commit in more than the project's version, also those that are uncommitted or
 * new. Throws if it is no commit.
 */
export function changedSince(commit: string, root = projectRoot): readonly string[] {
  const git = (...args: readonly string[]): string =>
    execFileSync('git', args, {
      cwd: root,
      encoding: 'utf8',
      stdio: 'pipe',
      timeout: 60_000,
      maxBuffer: 2 ** 26,
    });

  let hash: string;
  try {
    hash = git('rev-parse', '--verify', '--end-of-options', `${commit}^{commit}`).trim();
  } catch (cause) {
    throw new Error(`--since: Git knows no commit '${commit}'`, { cause });
  }

  const listed = (...args: readonly string[]): readonly string[] =>
    git(...args)
      .split('\0')
      .slice(0, -1);
  const before = (file: string): string => git('show', `${hash}:${file}`);
  const now = (file: string): string => readFileSync(path.join(root, file), 'utf8');

  const versions = { before: versionIn(before('package.json')), now: versionIn(now('package.json')) };
  const candidates = listed('diff', '--name-only', '--diff-filter=M', `-G${versions.now}`, '-z', hash);
  const renumbered = candidates.filter((file) => isRenumbered(before(file), now(file), versions));

  const changed = listed('diff', '--name-only', '--no-renames', '-z', hash);
  const added = listed('ls-files', '--others', '--exclude-standard', '-z');
  return [...changed, ...added].filter((file) => !renumbered.includes(file));
}

const versionIn = (manifest: string): string => (JSON.parse(manifest) as { version: string }).version;

/** Goes by lines, because a dependency may happen to have our former version. */
function isRenumbered(before: string, now: string, versions: Record<'before' | 'now', string>): boolean {
  const formerLines = before.split('\n');
  const lines = now.split('\n');

  const isSame = (former: string, at: number): boolean =>
    lines[at] === former || lines[at] === former.replaceAll(versions.before, versions.now);
  return lines.length === formerLines.length && formerLines.every(isSame);
}

/** Returns, by the name of each long suite that covers one of these files, what it has to run. */
export function findCovering(
  changed: readonly string[],
  project: readonly ProjectFile[] = readProject(),
): ReadonlyMap<string, Covering> {
  const findUsers = indexUsers(project);
  const reached = changed.map((file) => ({ file, dependents: findDependents(file, findUsers) }));
  const covering = new Map<string, Covering>();

  for (const suite of LONG_SUITES) {
    const candidates = filesOf(suite).map((test) => ({ test, covered: coveredPaths(suite, test) }));
    const tests = new Set<string>();
    const changes = new Set<string>();

    for (const { file, dependents } of reached) {
      for (const { test, covered } of candidates) {
        const isCovered = dependents.some((one) => one === test || liesIn(one, covered));
        if (!isCovered && !FOUNDATIONS.includes(file)) continue;
        tests.add(test);
        changes.add(file);
      }
    }
    if (tests.size > 0) covering.set(suite.name, { tests: [...tests].toSorted(), changes: [...changes] });
  }
  return covering;
}

/** A file that is repeated covers what it covers in its own suite. */
function coveredPaths(suite: Suite, test: string): readonly string[] {
  const ownerName = ownerOf(test);
  const owner = SUITES.find(({ name }) => name === ownerName);
  return suite.covers ?? owner?.covers ?? [];
}

export function liesIn(file: string, covered: readonly string[]): boolean {
  return covered.some((name) => file === `src/${name}.ts` || file.startsWith(`src/${name}/`));
}

/** Returns the file and whatever depends on it. In src/, the search ends at a file that a suite covers. */
function findDependents(start: string, findUsers: (file: string) => readonly string[]): readonly string[] {
  const declared = LONG_SUITES.flatMap(({ covers = [] }) => covers);
  const found = new Set([start]);

  for (const file of found) {
    if (liesIn(file, declared)) continue;
    for (const user of findUsers(file)) {
      if (!file.startsWith('src/') || user.startsWith('src/')) found.add(user);
    }
  }
  return [...found];
}

/** Returns a function that finds the code that imports a file, or that reads or starts it by its name. */
function indexUsers(project: readonly ProjectFile[]): (file: string) => readonly string[] {
  const code = project.filter((file) => file.path.endsWith('.ts'));
  const imports = code.flatMap((file) => importsOf(file).map((target) => ({ user: file.path, target })));
  const importers = Map.groupBy(imports, ({ target }) => target);
  const testCode = code.filter((file) => file.path.startsWith('test/'));

  return (file) => {
    const known = importers.get(file);
    if (known !== undefined) return known.map(({ user }) => user);
    if (file.endsWith('.test.ts')) return [];

    const name = path.basename(file);
    const spellings = [`'${name}'`, `/${name}'`, `/${name}\``];
    const users = testCode.filter(({ text }) => spellings.some((spelling) => text.includes(spelling)));
    return users.map((user) => user.path);
  };
}
