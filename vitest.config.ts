import path from 'node:path';
import { defineConfig } from 'vitest/config';

interface Project {
  readonly include: string[];
  readonly exclude?: string[];
  /** For a test and for a hook. */
  readonly timeoutMs: number;
  readonly env?: Record<string, string>;
  /** Tests of one file at the same time, where they are `concurrent`. */
  readonly maxConcurrency?: number;
  /** `false`: files share what they import, which spares half of the time of many small files. Default `true`. */
  readonly isolate?: boolean;
}

/** Tests that need more than node: each folder is a project of its own. */
const APART = [
  'contract',
  'replay',
  'sim',
  'real-etcd',
  'e2e',
  'production',
  'operations',
  'containers',
  'archive',
  'real-mesos',
];
const below = (folder: string): string => `test/${folder}/**/*.test.ts`;

/** Some forty deaths of a scheduler, each with what follows: too long for every change. */
const CRASH = 'test/e2e/crash.test.ts';

/** Dozens of simulations, each with a bug in the sources; two processes at a time. */
const MUTANTS = 'test/sim/mutants.test.ts';

/** Simulated clusters of one kind each, dozens of every kind: too long for every change. */
const LIVES = ['crashes', 'interrupted-move', 'scaling', 'users'].map((name) => `test/sim/${name}.test.ts`);

/** The local Mesos has no quotas. */
const QUOTA = 'test/production/quota.test.ts';

/** Tests that run on the local Mesos, and here on an Apache Mesos. */
const ON_REAL_MESOS: Project = {
  include: [below('e2e'), below('production'), below('operations')],
  exclude: [
    CRASH,
    // What `etcd-mesos local` itself does.
    'test/e2e/local-up.test.ts',
    // The previous release cannot subscribe to an Apache Mesos.
    'test/operations/compatibility.test.ts',
  ],
  timeoutMs: 600_000,
};

const PROJECTS: Readonly<Record<string, Project>> = {
  unit: { include: ['test/**/*.test.ts'], exclude: APART.map(below), timeoutMs: 60_000, isolate: false },
  contract: { include: [below('contract')], timeoutMs: 120_000, isolate: false },
  replay: { include: [below('replay')], timeoutMs: 60_000, isolate: false },
  // Ten runs a test need half a minute of a processor that others may use as well.
  sim: { include: [below('sim')], exclude: [MUTANTS, ...LIVES], timeoutMs: 600_000, isolate: false },
  lives: { include: LIVES, timeoutMs: 600_000, isolate: false },
  mutants: { include: [MUTANTS], timeoutMs: 600_000, maxConcurrency: 2 },
  etcd: { include: [below('real-etcd')], timeoutMs: 120_000 },
  e2e: { include: [below('e2e')], exclude: [CRASH], timeoutMs: 300_000 },
  crash: { include: [CRASH], timeoutMs: 900_000 },
  mesos: { include: [below('production')], exclude: [QUOTA], timeoutMs: 300_000 },
  operations: { include: [below('operations')], timeoutMs: 600_000 },
  containers: { include: [below('containers')], timeoutMs: 300_000 },
  archive: { include: [below('archive')], timeoutMs: 300_000 },
  'real-mesos': {
    include: ['test/real-mesos/main-job.test.ts'],
    timeoutMs: 300_000,
    env: { ETCD_MESOS_TEST_ON: 'posix' },
  },
  'real-mesos-posix': { ...ON_REAL_MESOS, env: { ETCD_MESOS_TEST_ON: 'posix' } },
  'real-mesos-linux': { ...ON_REAL_MESOS, env: { ETCD_MESOS_TEST_ON: 'linux' } },
};

/** Where node keeps what it has compiled: tests start our command line some hundred times, from its sources. */
process.env['NODE_COMPILE_CACHE'] ??= path.join(import.meta.dirname, '.cache/compiled');

export default defineConfig({
  test: {
    maxWorkers: 2,
    globalSetup: 'test/built-program.ts',
    // Sources and tests run as node itself runs them, which takes a quarter less than through vite.
    experimental: { viteModuleRunner: false, nodeLoader: false },
    projects: Object.entries(PROJECTS).map(([name, { timeoutMs, ...files }]) => ({
      test: { name, environment: 'node', testTimeout: timeoutMs, hookTimeout: timeoutMs, ...files },
    })),
  },
});
