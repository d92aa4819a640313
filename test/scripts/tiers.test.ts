import { spawnSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { roundOf, USUAL_TARGETS } from '../../scripts/checks/hunt-rounds.ts';
import { parseRequest } from '../../scripts/checks/request.ts';
import { stagesOf } from '../../scripts/checks/stages.ts';
import { parseSimArguments } from '../sim/arguments.ts';
import { clustersFor, filesOf, ownerOf, SUITES, type Suite } from '../suites.ts';
import { projectRoot } from '../tidy/project-files.ts';

function suitesOf(...args: readonly string[]): readonly Suite[] {
  const request = parseRequest(args);
  return request.kind === 'check' ? request.suites : expect.unreachable();
}

test('--all has every test file in exactly one suite, except for the soak and conformance tests', () => {
  const files = globSync('{test,bench}/**/*.test.ts', { cwd: projectRoot, exclude: ['bench/soak/**'] });
  const owners = suitesOf('--all').filter(({ repeats }) => repeats === undefined);
  expect([...owners.flatMap(filesOf), 'test/conformance/conformance.test.ts'].sort()).toEqual(files.sort());
});

test.for(SUITES)('$name has files for each of its paths, and a row in the manual', (suite) => {
  expect(filesOf(suite).length).toBeGreaterThanOrEqual(suite.paths?.length ?? 1);
  const page = readFileSync(join(projectRoot, 'docs/contributing/tests.md'), 'utf8');
  expect(page).toMatch(new RegExp(`^\\|[^|]*\`(npm run (test:)?)?${suite.name}\``, 'm'));
});

test.for([
  ['test/proxy/new.test.ts', 'unit'],
  ['test/proxy/new.slow.test.ts', 'slow'],
  ['test/proxy/cluster/new.test.ts', 'proxy/cluster'],
  ['test/e2e/proxy.test.ts', 'smoke'],
  ['test/e2e/proxy-new.test.ts', 'e2e'],
] as const)('%s belongs to %s', ([file, suite]) => {
  expect(ownerOf(file)).toBe(suite);
});

test('the first tier installs only etcd, and shares no suite with the integration tier', () => {
  expect(new Set(suitesOf().flatMap(({ tools = [] }) => tools))).toEqual(new Set(['etcd']));
  expect(suitesOf('integration').filter((suite) => suitesOf().includes(suite))).toEqual([]);
});

test.for([
  [1, 24, 1],
  [2, 24, 3],
  [6, 32, 9],
  [6, 8, 2],
  [2, 1, 1],
] as const)('%i cores and %i GiB carry %i clusters', ([cores, gibibytes, clusters]) => {
  expect(clustersFor(cores, gibibytes * 2 ** 30)).toBe(clusters);
});

test('a file that needs the machine alone also gets it in a suite that repeats it', () => {
  const options = { cores: 2, all: true, changed: false, versions: [] };
  const [stage] = suitesOf('kubernetes-real-mesos').flatMap((suite) => stagesOf(suite, options));
  const alone = stage?.files?.filter((file) => stage.exclusive?.(file) === 'machine');
  expect(alone).toEqual(['test/kubernetes/move-in.test.ts']);
});

test.for([
  ['unti', 'unknown stage: unti'],
  ['--minutes 0', "not '0'"],
  ['--jobs 1.5', "not '1.5'"],
  ['--since HEAD --all', 'neither --all'],
  ['--since HEAD unit', 'unknown long suite: unit'],
  ['--may-skip=', 'needs a text'],
  ['hunt --minutes soon', "not 'soon'"],
  ['hunt unit', 'unknown target: unit'],
] as const)('%s is refused', ([line, message]) => {
  expect(() => parseRequest(line.split(' '))).toThrow(message);
});

test.for(USUAL_TARGETS)('a round of %s passes its seed on', (target) => {
  const { command, environment, files } = roundOf(target, 77, { cores: 2, versions: ['3.5'] });
  if (command.includes('vitest')) {
    expect(environment).toMatchObject({ SEED: '77' });
    expect(files?.at(-1)).toMatch(/\.test\.ts$/);
  } else expect(parseSimArguments(command.slice(4))).toMatchObject({ scenario: target, from: 77 });
});

test('a property gets the same inputs in every run', () => {
  expect(fc.sample(fc.integer(), 20)).toEqual(fc.sample(fc.integer(), 20));
});

test('a unit test cannot start a process', () => {
  expect(() => spawnSync('true')).toThrow('*.slow.test.ts');
});
