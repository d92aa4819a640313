import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import { hunt } from '../../scripts/checks/hunt.ts';
import { summaryOf } from '../../scripts/checks/results.ts';
import { runStages } from '../../scripts/checks/run-stages.ts';
import type { Stage } from '../../scripts/checks/stages.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';

const shell = (name: string, script: string): Stage => ({ name, command: ['sh', '-c', script], limitMin: 1 });

function newRunner(context: TestContext) {
  const directory = temporaryDirectory(context);
  const printed: string[] = [];
  const surroundings = {
    directory,
    print: (text: string) => void printed.push(text),
    signal: context.signal,
  };
  return {
    directory,
    surroundings,
    output: (): string => printed.join(''),
    /** A stage that reports one test for each status, as vitest does. Its command depends only on its name. */
    suite: (name: string, ...statuses: readonly string[]): Stage => {
      const assertionResults = statuses.map((status, at) => ({
        status,
        fullName: `${name} ${at}`,
        meta: {},
      }));
      const testResults = [{ name: 'a.test.ts', startTime: 0, endTime: 1, assertionResults }];
      writeFileSync(join(directory, name), JSON.stringify({ testResults }));
      return { ...shell(name, `cp '${directory}/${name}' "\${1#*=}"`), hasTests: true };
    },
    run: async (stages: readonly Stage[], options: Partial<Parameters<typeof runStages>[1]> = {}) => {
      printed.length = 0;
      const results = await runStages(
        stages,
        { resume: false, expectedSkips: null, ...options },
        surroundings,
      );
      return { started: printed.join('').match(/(?<=^== )\w+/gm), summary: summaryOf(results, []) };
    },
  };
}

test('a resumed run repeats the static checks and what failed, also after that was tried alone', async (context) => {
  const { run, suite } = newRunner(context);
  const stages = [
    shell('lint', 'true'),
    suite('a', 'passed'),
    suite('b', 'passed', 'failed'),
    suite('c', 'passed'),
  ];
  expect((await run(stages)).summary).toContain('FAILED: a.test.ts: b 1\n3 passed, 1 failed, 0 skipped\n');
  await run([suite('b', 'passed', 'passed')]);
  const { started, summary } = await run(stages, { resume: true });
  expect(started).toEqual(['lint', 'b']);
  expect(summary).toMatch(/^a .*in an earlier run.*^4 passed, 0 failed, 0 skipped\n$/ms);
  expect((await run(stages)).started).toEqual(['lint', 'a', 'b', 'c']);
});

test('damaged progress passes no stage', async (context) => {
  const { run, suite, directory, output } = newRunner(context);
  const stages = [suite('a', 'passed')];
  await run(stages);
  const file = readdirSync(directory).find((name) => name.startsWith('progress')) ?? expect.unreachable();
  writeFileSync(join(directory, file), '[{"name":"a","passed":1}]');
  expect((await run(stages, { resume: true })).started).toEqual(['a']);
  expect(output()).toContain('so all of them run');
});

test('every skip is named, and one that is not expected fails, also in a resumed run', async (context) => {
  const { run, suite } = newRunner(context);
  const stages = [suite('a', 'passed', 'skipped'), { ...suite('b'), obstacle: 'no Mesos' }];
  expect((await run(stages)).summary).toContain(
    'skipped: a.test.ts: a 1\nskipped: b: no Mesos\n1 passed, 0 failed',
  );
  const { summary } = await run(stages, { resume: true, expectedSkips: ['no Mesos'] });
  expect(summary).toContain('FAILED: unexpected skip: a.test.ts: a 1\n1 passed, 1 failed, 1 skipped\n');
});

test.for<[string, Stage]>([
  ['exits with an error', shell('a', 'exit 1')],
  ['hangs', { ...shell('a', 'sleep 600'), limitMin: 0.001 }],
  ['cannot be started', { name: 'a', command: ['no-such-program'], limitMin: 1 }],
  ['leaves no results', { ...shell('a', 'true'), hasTests: true }],
])('a stage that %s fails, and the next one runs', async ([, stage], context) => {
  const { run, suite } = newRunner(context);
  expect((await run([stage, suite('b', 'passed')])).summary).toContain('\n1 passed, 1 failed');
});

test('no test runs on the program of an earlier build', async (context) => {
  const { run, suite } = newRunner(context);
  expect((await run([shell('build', 'false'), suite('a', 'passed')])).started).toEqual(['build']);
});

test('a hunt draws new seeds, keeps the log of each find, and prints how to replay it', async (context) => {
  const { surroundings, output } = newRunner(context);
  const roundOf = (target: string, seed: number): Stage => ({
    name: `${target}-${seed}`,
    command: ['printenv', 'SEED', ...(target === 'faulty' ? ['UNSET'] : [])],
    environment: { SEED: String(seed) },
    limitMin: 1,
  });
  expect(await hunt({ minutes: 0.001, targets: ['sound'] }, roundOf, surroundings)).toBe(0);
  expect(await hunt({ minutes: 5, targets: ['sound', 'faulty'] }, roundOf, surroundings)).toBe(10);
  const finds = [...output().matchAll(/log: (.*)\n {2}replay: SEED=(\d+) printenv SEED UNSET\n/g)];
  expect(new Set(finds.map(([, , seed]) => seed)).size).toBe(10);
  for (const [, log = '', seed] of finds) expect(readFileSync(log, 'utf8')).toContain(`\n${seed}\n`);
});
