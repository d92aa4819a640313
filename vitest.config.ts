import path from 'node:path';
import { defineConfig } from 'vitest/config';
import { savingResults } from './scripts/checks/saved-results.ts';
import { filesOf, SUITES } from './test/suites.ts';

// Without credentials, the AWS SDK would ask the metadata service of the machine that runs the tests.
process.env['AWS_EC2_METADATA_DISABLED'] = 'true';

/** Enables the Node.js compile cache, because the tests start etcd-mesos hundreds of times. */
process.env['NODE_COMPILE_CACHE'] ??= path.join(import.meta.dirname, '.cache/compiled');

/** Unless projects are named, a file runs once, in the suite that it belongs to. */
const namesProjects = process.argv.some((argument) => argument.startsWith('--project'));
const suites = SUITES.filter(({ repeats }) => namesProjects || repeats === undefined);

export default defineConfig({
  plugins: [savingResults()],
  test: {
    maxWorkers: 2,
    globalSetup: ['test/built-program.ts', 'test/busy-host.ts'],
    // Load modules with Node.js directly, which takes about 25% less time than loading them through Vite.
    experimental: { viteModuleRunner: false, nodeLoader: false },
    projects: suites.map((suite) => ({
      test: {
        name: suite.name,
        include: [...filesOf(suite)],
        environment: 'node',
        env: { ...suite.env, ...(suite.mesos && { ETCD_MESOS_TEST_ON: suite.mesos }) },
        isolate: suite.runs === 'scenarios',
        maxConcurrency: suite.maxConcurrency ?? 5,
        testTimeout: suite.timeoutMin * 60_000,
        hookTimeout: suite.timeoutMin * 60_000,
        setupFiles: [
          'test/seeded-properties.ts',
          ...(suite.name === 'format-1' ? ['test/backup/first-format/setup.ts'] : []),
          ...(suite.name === 'unit' ? ['test/no-processes.ts'] : []),
          ...(suite.tools?.includes('etcd') === true ? ['test/scenario-etcd.ts'] : []),
        ],
      },
    })),
  },
});
