import { spawn } from 'node:child_process';
import { existsSync, globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import { hunt } from '../../scripts/checks/hunt.ts';
import { summaryOf } from '../../scripts/checks/results.ts';
import { ROOT } from '../../scripts/checks/run-stage.ts';
import { listStages, runStages } from '../../scripts/checks/run-stages.ts';
import type { Stage } from '../../scripts/checks/stages.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { until } from '../wait.ts';

const shell = (name: string, script: string): Stage => ({ name, command: ['sh', '-c', script], limitMin: 1 });
const byFile = (stage: Stage): Stage => ({ ...stage, exclusive: () => undefined });

const USUAL = { resume: false, expectedSkips: null, minutes: 5, jobs: 2 };
const PASSES = "test('passes', () => {});";
const FAILS = "test('fails', () => expect(1).toBe(2));";

/** A runner for a small project of the real vitest, whose files note that they have begun. */
function newRunner(context: TestContext) {
  const directory = temporaryDirectory(context);
  const begunFile = join(directory, 'begun');
  const printed: string[] = [];
  const surroundings = {
    directory,
    print: (text: string) => void printed.push(text),
    signal: context.signal,
  };
  writeFileSync(
    join(directory, 'vitest.config.mjs'),
    `import { savingResults } from '${ROOT}/scripts/checks/saved-results.ts';
    export default { plugins: [savingResults()], test: { globals: true, maxWorkers: 1 } };`,
  );
  const begun = (): string[] =>
    (existsSync(begunFile) ? readFileSync(begunFile, 'utf8').split(/\s/) : []).filter(Boolean);

  return {
    directory,
    surroundings,
    output: (): string => printed.join(''),
    /** @param bodies the code of each file, by its name */
    suite(name: string, bodies: Readonly<Record<string, string>>): Stage {
      for (const [file, body] of Object.entries(bodies)) {
        const note = `import fs from 'node:fs'; fs.appendFileSync('${begunFile}', '${file} ');`;
        writeFileSync(join(directory, `${file}.test.ts`), `${note}\n${body}`);
      }
      const files = Object.keys(bodies).map((file) => `${file}.test.ts`);
      return { name, command: ['vitest', 'run', '--root', directory], files, limitMin: 2 };
    },
    async run(stages: readonly Stage[], options: Partial<Parameters<typeof runStages>[1]> = {}) {
      printed.length = 0;
      rmSync(begunFile, { force: true });
      const results = await runStages(stages, { ...USUAL, ...options }, surroundings);
      return { begun: begun().toSorted(), summary: summaryOf(results, []) };
    },
  };
}

test('a resumed run repeats the static checks and the files that failed, and a plain run repeats all', async (context) => {
  const { run, suite, output, directory } = newRunner(context);
  const stages = [shell('lint', 'true'), suite('one', { a: PASSES, b: PASSES + FAILS })];
  expect((await run(stages)).summary).toContain(
    'FAILED: b.test.ts: fails (line 2: expected 1 to be 2 // Object.is equality - 2 + 1)\n2 passed, 1 failed, 0 skipped\n',
  );
  expect(listStages(stages, { ...USUAL, resume: true }, directory)).toMatch(/one +1 file, without 1 that/);

  suite('one', { b: PASSES });
  const { begun, summary } = await run(stages, { resume: true });
  expect(begun).toEqual(['b']);
  expect(output()).toContain('== lint');
  expect(summary).toMatch(/^one .*1 file from an earlier run.*^2 passed, 0 failed, 0 skipped\n$/ms);

  expect((await run(stages)).begun).toEqual(['a', 'b']);
});

test('a runner that is killed takes its tests along, and the next one repeats no file that had passed', async (context) => {
  const { run, suite, directory } = newRunner(context);
  const pidFile = join(directory, 'pid');
  // The file that begins second hangs, whichever that is.
  const body = `test('passes', async () => {
    if (fs.readFileSync('${directory}/begun', 'utf8').length !== 4 || fs.existsSync('${pidFile}')) return;
    fs.writeFileSync('${pidFile}.new', String(process.pid));
    fs.renameSync('${pidFile}.new', '${pidFile}');
    await new Promise(() => {});
  }, 600_000);`;
  const stages = [suite('one', { a: body, b: body, c: body })];
  const script = `import { runStages } from '${ROOT}/scripts/checks/run-stages.ts';
    const surroundings = { directory: '${directory}', print() {}, signal: new AbortController().signal };
    await runStages(${JSON.stringify(stages)}, ${JSON.stringify(USUAL)}, surroundings);`;
  const runner = spawn(process.execPath, ['--input-type=module', '-e', script], { stdio: 'ignore' });
  context.onTestFinished(() => void runner.kill('SIGKILL'));

  await until('the second file hangs', 60_000, () => existsSync(pidFile));
  runner.kill('SIGKILL');
  await until('its process ends', 60_000, () => !existsSync(`/proc/${readFileSync(pidFile, 'utf8')}/cwd`));

  const [first] = readFileSync(join(directory, 'begun'), 'utf8');
  const { begun, summary } = await run(stages, { resume: true });
  expect(begun).toEqual(['a', 'b', 'c'].filter((file) => file !== first));
  expect(summary).toContain('\n3 passed, 0 failed');
});

test('when the time is over, the running file ends, and a resumed run does the rest', async (context) => {
  const { run, suite } = newRunner(context);
  const slow = "test('passes', () => new Promise((resolve) => setTimeout(resolve, 3_100)), 60_000);";
  const stages = [byFile(suite('one', { a: slow, b: PASSES }))];

  const first = await run(stages, { minutes: 0.05, jobs: 1 });
  expect(first.begun).toEqual(['a']);
  expect(first.summary).toMatch(/^one .*1 passed, 1 not begun$/m);
  expect((await run(stages, { resume: true })).begun).toEqual(['b']);
});

test('a run that was cut short does not resume from the results of the run before it', async (context) => {
  const { run, suite } = newRunner(context);
  const stages = [suite('one', { a: PASSES })];
  await run(stages);
  await run(stages, { minutes: 0 });
  expect((await run(stages, { resume: true })).begun).toEqual(['a']);
});

test('a result does not hold if it is damaged, or for another etcd', async (context) => {
  const { run, suite, directory } = newRunner(context);
  const stage = suite('one', { a: PASSES });
  await run([stage]);
  const [file = expect.unreachable()] = globSync(join(directory, 'results/*/*'));
  writeFileSync(file, readFileSync(file, 'utf8').replace('"passed":1', '"passed":2'));

  expect((await run([stage], { resume: true })).begun).toEqual(['a']);
  expect((await run([{ ...stage, environment: { TEST_ETCD: '3.0' } }], { resume: true })).begun).toEqual([
    'a',
  ]);
});

test('a file with an unhandled error, a failing hook or a syntax error has not passed', async (context) => {
  const { run, suite, output } = newRunner(context);
  const rejects = `test('passes', async () => {
    void Promise.reject(new Error('planted'));
    await new Promise((resolve) => setTimeout(resolve, 50));
  });`;
  const hook = `${PASSES} afterAll(() => { throw new Error('in a hook'); });`;
  const stages = [byFile(suite('one', { a: rejects, b: hook, c: `${PASSES} }`, d: PASSES }))];

  const { summary } = await run(stages);
  expect(summary.match(/(?<=^FAILED: )\w/gm)?.toSorted()).toEqual(['a', 'b', 'c']);
  expect(output()).toContain('in a hook');
  expect((await run(stages, { resume: true })).summary).toMatch(/3 FAILED, 1 file from an earlier run$/m);
});

test('every skip is named, and one that is not expected fails, also in a resumed run', async (context) => {
  const { run, suite } = newRunner(context);
  const skips = "test('skips', (context) => { context.task.meta.unmetRequirement = 'Go'; context.skip(); });";
  const stages = [
    suite('one', { a: PASSES + skips }),
    { ...suite('two', { b: PASSES }), obstacle: 'no Mesos' },
  ];
  expect((await run(stages)).summary).toContain(
    'skipped: a.test.ts: skips (unmet: Go)\nskipped: two: no Mesos\n1 passed, 0 failed',
  );
  const { summary } = await run(stages, { resume: true, expectedSkips: ['no Mesos'] });
  expect(summary).toContain(
    'FAILED: unexpected skip: a.test.ts: skips (unmet: Go)\n1 passed, 1 failed, 1 skipped\n',
  );
});

test.for<[string, Stage]>([
  ['exits with an error', shell('a', 'exit 1')],
  ['hangs', { ...shell('a', 'sleep 600'), limitMin: 0.001 }],
  ['cannot be started', { name: 'a', command: ['no-such-program'], limitMin: 1 }],
  ['leaves no results', { ...shell('a', 'true'), files: ['a.test.ts'] }],
])('a stage that %s fails, and the next one runs', async ([, stage], context) => {
  const { run, output } = newRunner(context);
  expect((await run([stage, shell('b', 'true')])).summary).toContain('\n0 passed, 1 failed');
  expect(output()).toContain('== b');
});

test('no test runs on the program of an earlier build', async (context) => {
  const { run, suite } = newRunner(context);
  expect((await run([shell('build', 'false'), suite('one', { a: PASSES })])).begun).toEqual([]);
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
