import { execFileSync } from 'node:child_process';
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { changedSince, findCovering, liesIn } from '../../scripts/checks/covering.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { SUITES } from '../suites.ts';
import { readProject } from '../tidy/project-files.ts';

const project = readProject();
const sources = project.map(({ path }) => path).filter((file) => file.startsWith('src/'));

/** Leaves out the suites that repeat others on Apache Mesos. */
function suitesCovering(file: string): readonly string[] {
  return [...findCovering([file], project).keys()].filter((name) => !name.includes('real-mesos'));
}

test('every source file is covered by a long suite', () => {
  const covered = new Set([...findCovering(sources, project).values()].flatMap(({ changes }) => changes));
  expect(sources.filter((file) => !covered.has(file))).toEqual([]);
});

test('everything that a suite covers exists', () => {
  const declared = SUITES.flatMap(({ covers = [] }) => covers);
  expect(declared.filter((name) => !sources.some((file) => liesIn(file, [name])))).toEqual([]);
});

test.for([
  ['src/undo/kubernetes/write-order.ts', ['kubernetes', 'archive']],
  ['test/start/boot-systemd.sh', ['manual', 'start', 'follow']],
  ['docs/migrate.md', ['manual']],
  ['docs/glossary.md', []],
] as const)('%s is covered by %s', ([file, suites]) => {
  expect(suitesCovering(file)).toEqual(suites);
});

test('a source file that no suite declares is covered where it is imported', () => {
  expect(suitesCovering('src/protocol/etcd-defects.ts')).toContain('operations');
});

test('a changed test runs without the rest of its suite, also where it is repeated', () => {
  const file = 'test/recovery/policy.test.ts';
  const only = { tests: [file], changes: [file] };
  expect(Object.fromEntries(findCovering([file], project))).toEqual({
    recovery: only,
    'recovery-real-mesos': only,
  });
});

test('the changes since a commit include what is renamed, uncommitted or new', (context) => {
  const root = temporaryDirectory(context);
  const identity = [
    '-c',
    'user.name=test',
    '-c',
    'user.email=test@example.com',
    '-c',
    'commit.gpgSign=false',
  ];
  const git = (...args: string[]): void =>
    void execFileSync('git', [...identity, ...args], { cwd: root, stdio: 'pipe' });
  const commit = (): void => {
    git('add', '.');
    git('commit', '-m', 'A change');
  };
  git('init');
  for (const name of ['kept', 'edited', 'old name']) writeFileSync(join(root, name), name);
  const release = (version: string, dependency: string): void => {
    writeFileSync(join(root, 'package.json'), JSON.stringify({ version }));
    writeFileSync(join(root, 'renumbered'), `ours ${version}\ntheirs 0.1.0\n`);
    writeFileSync(join(root, 'updated'), `ours ${version}\ntheirs ${dependency}\n`);
  };
  release('0.1.0', '0.1.0');
  commit();

  release('0.2.0', '0.1.1');
  renameSync(join(root, 'old name'), join(root, 'nöw'));
  commit();
  for (const name of ['edited', 'untracked']) writeFileSync(join(root, name), 'new text');

  expect(changedSince('HEAD~1', root)).toEqual(['edited', 'nöw', 'old name', 'updated', 'untracked']);
  expect(() => changedSince('--all', root)).toThrow("Git knows no commit '--all'");
});
