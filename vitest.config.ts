import path from 'node:path';
import { defineConfig } from 'vitest/config';

// Without credentials, the AWS SDK would ask the metadata service of the machine that runs the tests.
process.env['AWS_EC2_METADATA_DISABLED'] = 'true';

interface Project {
  readonly include: string[];
  readonly exclude?: string[];
  /** The timeout for each test and each hook. */
  readonly timeoutMs: number;
  readonly env?: Record<string, string>;
  /** The maximum number of `concurrent` tests that run at once within a file. */
  readonly maxConcurrency?: number;
  /** If `false`, test files share imported modules, so small files run about twice as fast. Defaults to `true`. */
  readonly isolate?: boolean;
}

const below = (folder: string): string => `test/${folder}/**/*.test.ts`;

/** The test file that kills a scheduler about forty times. It is too slow to run on every change. */
const CRASH = 'test/e2e/crash.test.ts';

/** The test file that injects dozens of bugs, one per simulation, and checks that each bug is detected. */
const MUTANTS = 'test/sim/mutants.test.ts';

/** The quota tests. They need Apache Mesos, because the local Mesos does not support quotas. */
const QUOTA = 'test/production/quota.test.ts';

const POSIX = { ETCD_MESOS_TEST_ON: 'posix' };

/** The project settings for running the end-to-end tests on Apache Mesos instead of the local Mesos. */
const ON_REAL_MESOS: Project = {
  include: [below('e2e'), below('production'), below('operations')],
  exclude: [
    CRASH,
    // This file tests `etcd-mesos local` itself.
    'test/e2e/local-up.test.ts',
  ],
  timeoutMs: 600_000,
};

/** The folders of test/ that are not part of `unit`. Each is the project of that name. */
const SUITES: Readonly<Record<string, Omit<Project, 'include'>>> = {
  contract: { timeoutMs: 120_000, isolate: false },
  replay: { timeoutMs: 60_000, isolate: false },
  // The timeout allows for a busy machine. A test with ten simulations needs about 30 s of CPU time.
  sim: { exclude: [MUTANTS, below('sim/lives')], timeoutMs: 600_000, isolate: false },
  'sim/lives': { timeoutMs: 600_000, isolate: false },
  'real-etcd': { timeoutMs: 300_000 },
  e2e: { exclude: [CRASH], timeoutMs: 300_000 },
  production: { exclude: [QUOTA], timeoutMs: 300_000 },
  operations: { timeoutMs: 600_000 },
  compatibility: { timeoutMs: 600_000 },
  manual: { timeoutMs: 1_800_000 },
  docker: { timeoutMs: 600_000 },
  package: { exclude: [below('package/start')], timeoutMs: 120_000, isolate: false },
  'package/start': { timeoutMs: 300_000 },
  archive: { timeoutMs: 300_000 },
  recovery: { timeoutMs: 900_000 },
  'proxy/cluster': { timeoutMs: 600_000 },
  tls: { timeoutMs: 900_000 },
  'drills/cluster': { timeoutMs: 900_000 },
  page: { timeoutMs: 900_000 },
  'monitoring/cluster': { timeoutMs: 900_000 },
  kubernetes: { timeoutMs: 900_000 },
  conformance: { timeoutMs: 5 * 3_600_000 },
  'real-mesos': { timeoutMs: 300_000, env: POSIX },
};

const PROJECTS: Readonly<Record<string, Project>> = {
  unit: {
    include: ['test/**/*.test.ts'],
    exclude: Object.keys(SUITES).map(below),
    timeoutMs: 300_000,
    isolate: false,
  },
  ...Object.fromEntries(
    Object.entries(SUITES).map(([name, suite]) => [name, { ...suite, include: [below(name)] }]),
  ),
  'sim/mutants': { include: [MUTANTS], timeoutMs: 600_000, maxConcurrency: 2 },
  'e2e/crash': { include: [CRASH], timeoutMs: 900_000 },
  soak: { include: ['bench/soak/*.test.ts'], timeoutMs: 3_600_000 },
  // The others run some of these tests once more, in other surroundings.
  'format-1': {
    include: ['test/backup/{log,restore}/*.test.ts', 'test/backup/**/{altered,archivers}-*-fuzz.test.ts'],
    timeoutMs: 300_000,
    isolate: false,
    env: { ETCD_MESOS_TEST_ARCHIVE_FORMAT: '1' },
  },
  fuzz: { include: ['test/**/*fuzz.test.ts'], timeoutMs: 600_000, env: { FUZZ_S: '10' } },
  'recovery-real-mesos': {
    include: ['test/recovery/{disasters,old-epoch,policy,restoring,sources}.test.ts'],
    timeoutMs: 900_000,
    env: POSIX,
  },
  'proxy-real-mesos': { include: [below('proxy/cluster')], timeoutMs: 600_000, env: POSIX },
  'kubernetes-real-mesos': { include: [below('kubernetes')], timeoutMs: 900_000, env: POSIX },
  'real-mesos-posix': { ...ON_REAL_MESOS, env: POSIX },
  'real-mesos-linux': { ...ON_REAL_MESOS, env: { ETCD_MESOS_TEST_ON: 'linux' } },
};

/** The projects without scenarios. The others give each test file one etcd version, see test/scenario-etcd.ts. */
const WITHOUT_SCENARIOS = [
  'unit',
  'format-1',
  'contract',
  'replay',
  'sim',
  'sim/lives',
  'sim/mutants',
  'package',
  'fuzz',
  'docker',
];

/** Enables the Node.js compile cache, because the tests start etcd-mesos hundreds of times. */
process.env['NODE_COMPILE_CACHE'] ??= path.join(import.meta.dirname, '.cache/compiled');

export default defineConfig({
  test: {
    maxWorkers: 2,
    globalSetup: 'test/built-program.ts',
    // Load modules with Node.js directly, which takes about 25% less time than loading them through Vite.
    experimental: { viteModuleRunner: false, nodeLoader: false },
    projects: Object.entries(PROJECTS).map(([name, { timeoutMs, ...files }]) => ({
      test: {
        name,
        environment: 'node',
        testTimeout: timeoutMs,
        hookTimeout: timeoutMs,
        setupFiles: WITHOUT_SCENARIOS.includes(name) ? [] : ['test/scenario-etcd.ts'],
        ...files,
      },
    })),
  },
});
