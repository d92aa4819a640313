import { spawn } from 'node:child_process';
import { mkdir, open, readFile, rm } from 'node:fs/promises';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { hasControlGroups } from '../test/real-mesos/agent-leftovers.ts';
import { commitOf, commitSeeds, rotated } from '../test/sim/commit.ts';
import { SET_UP_REPEATED } from '../test/wait.ts';

/*
 * ./scripts/check [--all | --changed] [--matrix] [--require] [STAGE...]
 *
 *     STAGE       names of stages below; default: all except those marked `onlyNamed`. A suite's name is its path in test/
 *     --all       every stage but `conformance`. Unless stages are named, the commit chooses among slow scenarios that overlap
 *     --changed   only lint, types, and the unit tests that uncommitted changes affect
 *     --matrix    leaves nothing to the commit's choice: every scenario runs with every etcd version
 *     --require   skipped tests count as failed
 *
 * MESOS_DIR is an Apache Mesos installation with sbin/, libexec/mesos and lib/. Separate several installations with
 * colons. All real-Mesos tests run on the first installation, and one short test runs on the others. Without
 * MESOS_DIR, those tests are skipped.
 *
 * Three stages run at a time. A stage's output is printed when it ends, and can be followed in .cache/check/.
 *
 * A failed test is never repeated. Only a Mesos that does not start in time is started once more.
 *
 * The last line is `N passed, N failed, N skipped`. It counts tests; a failed static check counts as one failure.
 * If a start was repeated, `, N set-ups repeated` follows.
 * Exit codes: 0 if nothing failed, 1 if something failed or the named stages ran no test, 2 for an unknown stage.
 */

const root = path.resolve(import.meta.dirname, '..');
const resultsDirectory = path.join(root, '.cache/check');

interface Stage {
  readonly name: string;
  readonly command: readonly string[];
  /** Minutes after which the stage is stopped and counts as failed. */
  readonly limitMin: number;
  /** Marks a run of vitest, whose results are counted. */
  readonly hasTests?: true;
  /** Whether its tests choose one etcd version. */
  readonly hasScenarios?: boolean;
  readonly environment?: Readonly<Record<string, string>>;
  /** Returns the reason to skip the stage on this machine, or `null` to run it. */
  readonly obstacle?: () => string | null;
  /** Marks a slow stage that runs only if it is named on the command line, or with `--all`. */
  readonly onlyNamed?: true;
  /**
   * The `computing` stages use the time that the `waiting` ones leave. Two `exclusive` stages
   * never run together, because they use fixed ports, control groups or Docker. Those that are `alone` end before any
   * other begins.
   */
  readonly kind: 'alone' | 'computing' | 'exclusive' | 'waiting';
}

interface Counts {
  readonly passed: number;
  readonly failed: number;
  /** Full names of the tests that were skipped. */
  readonly skipped: readonly string[];
  readonly repeatedSetUps: number;
  readonly files: readonly { readonly name: string; readonly seconds: number }[];
}
const NOTHING: Counts = { passed: 0, failed: 0, skipped: [], repeatedSetUps: 0, files: [] };
const SLOWEST_SHOWN = 10;

/** The part of vitest's JSON results that is used here. */
interface VitestResults {
  readonly numPassedTests: number;
  readonly numFailedTests: number;
  readonly testResults: readonly {
    readonly name: string;
    readonly status: string;
    readonly startTime: number;
    readonly endTime: number;
    readonly assertionResults: readonly {
      readonly status: string;
      readonly fullName: string;
    }[];
  }[];
}

/** Kubernetes gives a leader 10 seconds, and beside two other stages the pause of a move takes three times as long. */
const KUBERNETES_MOVE = 'test/kubernetes/move-in.test.ts';
/** It fills every core itself. Beside two other stages it is left a tenth of one, and its limits no longer fit. */
const BUSY_HOST = 'test/archive/busy-host.test.ts';

/** Only ends a long suite that hangs: each test has its own timeout, and on a busy machine a suite can take an hour. */
const LONG_MIN = 120;

/** Stages start in this order: the basics, the exclusive ones, and then the longest, so that none runs alone at the end. */
const STAGES: readonly Stage[] = [
  // Tests with real processes run the built program.
  { name: 'build', command: ['node', 'scripts/build.ts'], limitMin: 2, kind: 'alone' },
  { ...long('kubernetes', KUBERNETES_MOVE), name: 'kubernetes/move-in', kind: 'alone' },
  { ...long('archive', BUSY_HOST), name: 'archive/busy-host', kind: 'alone' },
  { name: 'biome', command: ['biome', 'ci', '--error-on-warnings', '.'], limitMin: 5, kind: 'computing' },
  { name: 'oxlint', command: ['oxlint', '--deny-warnings'], limitMin: 5, kind: 'computing' },
  { name: 'types', command: ['tsc', '--noEmit'], limitMin: 5, kind: 'computing' },
  tests('unit', 90),
  tests('sim', 35),
  { ...tests('sim/mutants', LONG_MIN), onlyNamed: true },
  { ...tests('sim/lives', LONG_MIN), onlyNamed: true },
  tests('format-1', 10),
  tests('package', 10),
  tests('replay', 10),
  { ...tests('fuzz', LONG_MIN), onlyNamed: true },
  onMesos(withProcesses('real-mesos', 10)),
  { ...onMesos(long('real-mesos-posix')), limitMin: 240 },
  { ...onMesos(long('real-mesos-linux')), limitMin: 240, obstacle: whyNoLinuxIsolation },
  onMesos(long('recovery-real-mesos')),
  onMesos(long('proxy-real-mesos')),
  onMesos(long('kubernetes-real-mesos')),
  { ...long('docker'), kind: 'exclusive', hasScenarios: false },
  { ...long('manual'), kind: 'exclusive' },
  { ...long('package/start'), kind: 'exclusive' },
  withProcesses('e2e', 25),
  withProcesses('compatibility', 20),
  long('recovery'),
  long('kubernetes', `--exclude=${KUBERNETES_MOVE}`),
  long('production'),
  long('operations'),
  long('drills/cluster'),
  long('tls'),
  long('proxy/cluster'),
  long('archive', `--exclude=${BUSY_HOST}`),
  long('monitoring/cluster'),
  withProcesses('real-etcd', 20),
  long('e2e/crash'),
  { ...withProcesses('contract', 15), hasScenarios: false },
  long('page'),
  { ...long('conformance'), limitMin: 300, kind: 'exclusive' },
];

/**
 * Slow files that take much the same way through the product. `--all` runs one of each line. This has no effect in a
 * suite with its own `exclude`, where vitest ignores `--exclude`.
 */
const OVERLAPPING: readonly (readonly string[])[] = [
  ['kubernetes/failures', 'kubernetes/serving', 'tls/kubernetes'],
  ['kubernetes/undo', 'kubernetes/random-undo', 'archive/undo-cluster', 'tls/undo'],
  ['kubernetes/nodes', 'kubernetes/readme', 'kubernetes/up'],
  ['kubernetes/lost-site', 'recovery/second-place'],
  ['tls/switch', 'tls/proxy-switch'],
  ['recovery/released-members', 'recovery/readable-first'],
  ['operations/downgrade', 'operations/broken-etcd'],
  ['tls/sick-scheduler', 'tls/lost-ca-key', 'recovery/lost-state'],
  ['tls/secrets', 'monitoring/cluster/secrets'],
  ['drills/cluster/copy', 'drills/cluster/copy-drills'],
  ['drills/cluster/closed', 'drills/cluster/planted-faults'],
];

/** Functions that kill a running stage with all its processes. */
const running = new Set<() => void>();
for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  process.once(signal, () => {
    for (const end of running) end();
    process.exit(130);
  });
}
process.exitCode = await main();

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    options: {
      all: { type: 'boolean', default: false },
      changed: { type: 'boolean', default: false },
      matrix: { type: 'boolean', default: false },
      require: { type: 'boolean', default: false },
    },
    allowPositionals: true,
  });
  const unknown = positionals.filter((name) => STAGES.every((stage) => stage.name !== name));
  if (unknown.length > 0) {
    process.stderr.write(
      `unknown stage: ${unknown.join(', ')}; the stages are ${STAGES.map((stage) => stage.name).join(', ')}\n`,
    );
    return 2;
  }
  const isChosen = ({ name, onlyNamed }: Stage): boolean => {
    if (positionals.length > 0) return name === 'build' || positionals.includes(name);
    return values.all ? name !== 'conformance' : onlyNamed !== true;
  };
  const chosen = values.changed ? stagesOfChanges() : STAGES.filter(isChosen);
  await mkdir(resultsDirectory, { recursive: true });
  const isSample = !values.matrix && (values.all || (positionals.length === 0 && !values.changed));
  const once = isSample ? sampled(chosen, values.all) : chosen;
  const results = await runStages(values.matrix ? await forEveryEtcd(chosen) : once);
  const total = results.map(({ counts }) => counts).reduce(add, NOTHING);
  const isEmpty =
    !values.changed && chosen.some(({ hasTests }) => hasTests) && total.passed + total.failed === 0;
  if (isEmpty) process.stdout.write('\nFAILED: no test has run\n');
  report(results, total, values.require);
  return total.failed === 0 && !isEmpty && !(values.require && total.skipped.length > 0) ? 0 : 1;
}

interface Result {
  readonly stage: Stage;
  readonly counts: Counts;
  readonly seconds: number;
}

async function runStages(stages: readonly Stage[]): Promise<readonly Result[]> {
  const pending = new Set(stages);
  const results: Result[] = [];
  const withTests = stages.filter(({ hasTests, obstacle }) => hasTests && (obstacle?.() ?? null) === null);
  const workers = withTests.length === 1 ? 2 : 1;
  const take = async (stage: Stage): Promise<void> => {
    pending.delete(stage);
    const startedMs = performance.now();
    process.stdout.write(`${stage.name} starts\n`);
    const counts = await runStage(stage, workers);
    results.push({ stage, counts, seconds: (performance.now() - startedMs) / 1000 });
  };
  const runLane = async (...turns: readonly (readonly Stage['kind'][])[]): Promise<void> => {
    for (const kinds of turns) for (const stage of pending) if (kinds.includes(stage.kind)) await take(stage);
  };
  await runLane(['alone']);
  // Three clusters fill two processors.
  await Promise.all([
    runLane(['computing'], ['waiting']),
    runLane(['exclusive', 'waiting'], ['computing']),
    runLane(['waiting'], ['computing']),
  ]);
  return results;
}

function stagesOfChanges(): readonly Stage[] {
  const unit = tests('unit', 5);
  return [
    ...STAGES.filter(({ name }) => ['biome', 'oxlint', 'types'].includes(name)),
    { ...unit, command: [...unit.command, '--changed'] },
  ];
}

function tests(project: string, limitMin: number): Stage {
  const reporters = ['--reporter=default', '--reporter=json'];
  return {
    name: project,
    command: ['vitest', 'run', '--project', project, '--passWithNoTests', ...reporters],
    limitMin,
    hasTests: true,
    kind: 'computing',
  };
}

/** Creates a stage for tests with real processes. */
function withProcesses(project: string, limitMin: number): Stage {
  return { ...tests(project, limitMin), kind: 'waiting', hasScenarios: true };
}

/** Lets the commit choose among the overlapping files, and among the variants within a file (test/sample.ts). */
function sampled(stages: readonly Stage[], hasLongSuites: boolean): readonly Stage[] {
  const { seeds } = commitSeeds(commitOf(root), OVERLAPPING.length);
  const others = OVERLAPPING.flatMap((files, at) => rotated(files, seeds[at] ?? 0).slice(1));
  if (hasLongSuites) process.stdout.write(`left to other commits: ${others.join(', ')}\n`);
  const exclusions = others.map((name) => `--exclude=test/${name}.test.ts`);
  return stages.map((stage) =>
    stage.hasTests === true
      ? { ...stage, command: [...stage.command, ...exclusions], environment: { TEST_SAMPLE: 'true' } }
      : stage,
  );
}

/** Returns one stage for each installed etcd version, in place of each stage that has scenarios. */
async function forEveryEtcd(stages: readonly Stage[]): Promise<readonly Stage[]> {
  const { acceptedEtcds } = await import('../test/real-etcd/binaries.ts');
  const versions = acceptedEtcds().map(({ version }) => `3.${version.minor}`);
  return stages.flatMap((stage) =>
    stage.hasScenarios === true
      ? versions.map((etcd) => ({
          ...stage,
          name: `${stage.name}-${etcd}`,
          environment: { TEST_ETCD: etcd },
        }))
      : [stage],
  );
}

/** Creates a long suite. It reports each test and its error at once, so that a stage that is stopped has told them. */
function long(project: string, ...filters: readonly string[]): Stage {
  const stage = withProcesses(project, LONG_MIN);
  const command = stage.command.map((word) => (word === '--reporter=default' ? '--reporter=verbose' : word));
  return { ...stage, command: [...command, ...filters], onlyNamed: true };
}

function onMesos(stage: Stage): Stage {
  return { ...stage, obstacle: whyNoMesos, kind: 'exclusive' };
}

function whyNoMesos(): string | null {
  return (process.env['MESOS_DIR'] ?? '') === '' ? 'MESOS_DIR is not set' : null;
}

function whyNoLinuxIsolation(): string | null {
  const isPossible = process.getuid?.() === 0 && hasControlGroups();
  return whyNoMesos() ?? (isPossible ? null : 'linux isolation needs root and control groups of version 1');
}

/** @param workers how many test files run at once */
async function runStage(stage: Stage, workers: number): Promise<Counts> {
  const obstacle = stage.obstacle?.() ?? null;
  if (obstacle !== null) return { ...NOTHING, skipped: [`${stage.name}: ${obstacle}`] };
  if (stage.hasTests !== true) return { ...NOTHING, failed: (await run(stage)) ? 0 : 1 };
  const resultsFile = fileOf(stage, 'json');
  await rm(resultsFile, { force: true });
  const succeeded = await run({
    ...stage,
    command: [...stage.command, `--maxWorkers=${workers}`, `--outputFile.json=${resultsFile}`],
  });
  const counts = await readCounts(resultsFile);
  const repeatedSetUps =
    (await readFile(fileOf(stage, 'log'), 'utf8')).split(`\n${SET_UP_REPEATED}`).length - 1;
  // Count one failure if vitest failed even though no individual test did.
  return { ...counts, repeatedSetUps, failed: Math.max(counts.failed, succeeded ? 0 : 1) };
}

function fileOf({ name }: Stage, ending: 'json' | 'log'): string {
  return path.join(resultsDirectory, `${name.replace('/', '-')}.${ending}`);
}

/** Runs the stage and returns whether it exited with code 0 within its time limit. */
async function run(stage: Stage): Promise<boolean> {
  const [program = '', ...args] = stage.command;
  const logFile = fileOf(stage, 'log');
  const log = await open(logFile, 'w');
  let remark = '';
  const child = spawn(program, args, {
    cwd: root,
    stdio: ['ignore', log.fd, log.fd],
    env: {
      ...process.env,
      ...stage.environment,
      PATH: `${path.join(root, 'node_modules/.bin')}:${process.env['PATH'] ?? ''}`,
    },
    // Use a separate process group, so that a timeout can kill all of the stage's processes.
    detached: true,
  });
  const endGroup = (): void => {
    if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
  };
  const timer = setTimeout(() => {
    remark = `\n${stage.name} was stopped after its limit of ${stage.limitMin} minutes\n`;
    endGroup();
  }, stage.limitMin * 60_000);
  running.add(endGroup);
  const succeeded = await new Promise<boolean>((resolve) => {
    child.once('error', (error) => {
      remark = `${stage.name} could not be started: ${error.message}\n`;
      resolve(false);
    });
    child.once('close', (code) => resolve(code === 0));
  });
  clearTimeout(timer);
  running.delete(endGroup);
  await log.close();
  const output = await readFile(logFile, 'utf8');
  process.stdout.write(`\n== ${stage.name}: ${stage.command.join(' ')}\n${output}${remark}`);
  return succeeded;
}

async function readCounts(resultsFile: string): Promise<Counts> {
  let results: VitestResults;
  try {
    results = JSON.parse(await readFile(resultsFile, 'utf8')) as VitestResults;
  } catch {
    return NOTHING;
  }
  const all = results.testResults.flatMap((file) => file.assertionResults);
  const namesOf = (tests: typeof all): readonly string[] => tests.map((test) => test.fullName);
  const filesWithErrors = results.testResults.filter(
    (file) => file.status === 'failed' && file.assertionResults.every((test) => test.status !== 'failed'),
  );
  return {
    passed: results.numPassedTests,
    failed: results.numFailedTests + filesWithErrors.length,
    skipped: namesOf(all.filter(({ status }) => status !== 'passed' && status !== 'failed')),
    repeatedSetUps: 0,
    files: results.testResults.map(({ name, startTime, endTime }) => ({
      name: path.relative(root, name),
      seconds: (endTime - startTime) / 1000,
    })),
  };
}

function add(left: Counts, right: Counts): Counts {
  return {
    passed: left.passed + right.passed,
    failed: left.failed + right.failed,
    skipped: [...left.skipped, ...right.skipped],
    repeatedSetUps: left.repeatedSetUps + right.repeatedSetUps,
    files: [...left.files, ...right.files],
  };
}

function describe(stage: Stage, counts: Counts): string {
  if (stage.hasTests !== true) return counts.failed === 0 ? 'ok' : 'FAILED';
  const parts = [`${counts.passed} passed`];
  if (counts.failed > 0) parts.push(`${counts.failed} FAILED`);
  if (counts.skipped.length > 0) parts.push(`${counts.skipped.length} skipped`);
  return parts.join(', ');
}

function report(results: readonly Result[], total: Counts, isSkipFailure: boolean): void {
  const skipped = isSkipFailure ? 0 : total.skipped.length;
  const failed = total.failed + (isSkipFailure ? total.skipped.length : 0);
  const lines = results.map(({ stage, counts, seconds }) => {
    return `${stage.name.padEnd(22)}${seconds.toFixed(1).padStart(7)} s   ${describe(stage, counts)}`;
  });
  const slowest = total.files.toSorted((left, right) => right.seconds - left.seconds).slice(0, SLOWEST_SHOWN);
  if (slowest.length > 0) process.stdout.write('\nthe slowest test files:\n');
  for (const { name, seconds } of slowest)
    process.stdout.write(`${seconds.toFixed(1).padStart(7)} s   ${name}\n`);
  process.stdout.write(`\n${lines.join('\n')}\n\n`);
  for (const name of total.skipped) process.stdout.write(`skipped: ${name}\n`);
  const repeats = total.repeatedSetUps === 0 ? '' : `, ${total.repeatedSetUps} set-ups repeated`;
  process.stdout.write(`${total.passed} passed, ${failed} failed, ${skipped} skipped${repeats}\n`);
}
