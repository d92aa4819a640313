import { hasControlGroups } from '../../test/real-mesos/agent-leftovers.ts';
import { filesOf, ownerOf, SUITES, type Suite, type Tier, USUAL_ETCD } from '../../test/suites.ts';

export interface Stage {
  readonly name: string;
  readonly command: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  /** Minutes after which the stage is stopped and counts as failed. */
  readonly limitMin: number;
  /** For a run of vitest: the test files, which are appended to the command. Each of them has to leave a result. */
  readonly files?: readonly string[];
  /** With this, vitest chooses among the files, so some of them may leave no result. */
  readonly isSelective?: boolean;
  /** With this, each file is a job of its own, and shares the machine as this function says. */
  readonly exclusive?: ((file: string) => Suite['exclusive']) | undefined;
  /** The reason to skip the stage on this machine. */
  readonly obstacle?: string | undefined;
}

/** Tests with real processes run the built program. */
export const BUILD: Stage = { name: 'build', command: ['node', 'scripts/build.ts'], limitMin: 5 };

export const STATIC_CHECKS: readonly Stage[] = [
  { name: 'biome', command: ['biome', 'ci', '--error-on-warnings', '.'], limitMin: 5 },
  { name: 'oxlint', command: ['oxlint', '--deny-warnings'], limitMin: 5 },
  { name: 'types', command: ['tsc', '--noEmit'], limitMin: 5 },
];

/**
 * The limits only end a job that hangs. `verbose` reports each test at once, so that a long suite that is stopped has
 * told its errors.
 */
const TIERS: Readonly<Record<Tier, { readonly limitMin: number; readonly reporter: string }>> = {
  first: { limitMin: 30, reporter: 'dot' },
  integration: { limitMin: 60, reporter: 'default' },
  long: { limitMin: 90, reporter: 'verbose' },
  named: { limitMin: 360, reporter: 'verbose' },
};

export interface StageOptions {
  readonly cores: number;
  readonly all: boolean;
  readonly changed: boolean;
  /** The etcd versions with which each scenario runs. If there are none, it runs once. */
  readonly versions: readonly string[];
}

export function stagesOf(suite: Suite, options: StageOptions, files = filesOf(suite)): readonly Stage[] {
  const { cores, all, changed, versions } = options;
  const isLong = suite.tier === 'long' || suite.tier === 'named';
  const runsByFile = isLong && suite.runs === 'scenarios';
  // With one version, what a change must pass does not depend on what else the machine has installed.
  const hasOneEtcd = !isLong && !all && versions.length === 0;
  const { limitMin, reporter } = TIERS[suite.tier];
  const stage: Stage = {
    name: suite.name,
    command: [
      ...['vitest', 'run', '--project', suite.name, `--maxWorkers=${cores}`],
      `--reporter=${reporter}`,
      ...(changed ? ['--changed', '--passWithNoTests'] : []),
    ],
    environment: hasOneEtcd ? { TEST_ETCD: process.env['TEST_ETCD'] || USUAL_ETCD } : {},
    limitMin,
    files,
    isSelective: changed,
    exclusive: runsByFile ? exclusiveNeed : undefined,
    obstacle: obstacleOf(suite),
  };
  if (suite.runs !== 'scenarios' || versions.length === 0) return [stage];
  return versions.map((etcd) => ({
    ...stage,
    name: `${suite.name}-${etcd}`,
    environment: { TEST_ETCD: etcd },
  }));
}

/** A file has its own suite's needs, also where another suite repeats it. */
function exclusiveNeed(file: string): Suite['exclusive'] {
  const owner = ownerOf(file);
  return SUITES.find(({ name }) => name === owner)?.exclusive;
}

function obstacleOf({ mesos }: Suite): string | undefined {
  if (mesos === undefined) return undefined;
  if (!process.env['MESOS_DIR']) return 'MESOS_DIR is not set';
  if (mesos === 'posix' || (process.getuid?.() === 0 && hasControlGroups())) return undefined;
  return 'linux isolation needs root and control groups of version 1';
}
